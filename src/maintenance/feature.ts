import { join } from 'node:path';
import { MAINT_QUERY, type MaintAnswer, type MaintRequest } from '../api/maintenance.ts';
import { bytesOfText, textOfBytes } from '../base/bytes.ts';
import { messageOf } from '../base/errors.ts';
import { jsonIn } from '../base/text.ts';
import type { AgentSettings } from '../config/settings.ts';
import type { ClusterEvent, QueryEvent } from '../events/event.ts';
import type { AgentTags } from '../feature/agent-tags.ts';
import type { AgentContext } from '../feature/host.ts';
import { oneLine } from '../log/log-rate-limit.ts';
import { withoutRefusalPrefix } from '../serf/queries/answer.ts';
import { Maintenance } from './maintenance.ts';

/** In the state directory. */
const FILE = 'maintenance.json';

/** The maintenance of this node, made before the node so that its first word says it. */
export function maintenanceOf(
  settings: AgentSettings,
  { world, log, history }: Pick<AgentContext, 'world' | 'log' | 'history'>,
  tags: AgentTags,
): Maintenance {
  const { state_dir: directory } = settings.config.values;
  return new Maintenance({
    node: settings.nodeName,
    path: directory === '' ? '' : join(directory, FILE),
    now: world.now,
    tags: {
      get current() {
        return tags.current;
      },
      keep: (kept) => tags.keep('maint', kept),
      flush: () => tags.flush(),
    },
    notify(text, by) {
      log.write('INFO', 'agent', oneLine(`Maintenance ${text}`));
      history.maint(text, by);
    },
    warn: (text) => log.write('WARN', 'agent', oneLine(text)),
  });
}

/** The query by which another member asks for maintenance. It is answered here, and is no business of handlers. */
export function maintQuery(event: ClusterEvent): QueryEvent | undefined {
  return event.type === 'query' && event.name === MAINT_QUERY ? event : undefined;
}

/** Does what another member asks, where `remote_maint` allows it, and answers. Never rejects. */
export async function answerMaint(
  { cluster, settings, log }: Pick<AgentContext, 'cluster' | 'settings' | 'log'>,
  maintenance: Maintenance,
  { id, payload, sourceNode }: QueryEvent,
): Promise<void> {
  const execute = async (): Promise<MaintAnswer> => {
    if (!settings().config.values.remote_maint) {
      return {
        error:
          'it lets no other member do that; write "remote_maint": true into its configuration and reload it, or do it there',
      };
    }
    const request = requestIn(payload);
    if (request === undefined) return { error: 'it does not understand the question' };
    return { record: await maintenance.set({ ...request, by: `${request.by} at ${sourceNode}` }) };
  };
  const answer = await execute().catch((error: unknown): MaintAnswer => ({ error: messageOf(error) }));
  const outcome = 'error' in answer ? `refused: ${answer.error}` : 'done';
  log.write('INFO', 'agent', oneLine(`Maintenance asked for by ${sourceNode}: ${outcome}`));
  try {
    cluster.respond(id, bytesOfText(JSON.stringify(answer)));
  } catch (error) {
    log.write(
      'WARN',
      'agent',
      oneLine(`No answer to ${sourceNode}: ${messageOf(withoutRefusalPrefix(error))}`),
    );
  }
}

function requestIn(payload: Uint8Array | null): MaintRequest | undefined {
  const { on, reason, by, forMs } = (jsonIn(textOfBytes(payload ?? new Uint8Array())) ?? {}) as Readonly<
    Record<string, unknown>
  >;
  const isRight =
    typeof on === 'boolean' &&
    typeof reason === 'string' &&
    typeof by === 'string' &&
    typeof forMs === 'number' &&
    forMs >= 0;
  return isRight ? { on, reason, by, forMs } : undefined;
}
