import { RELOAD_DURING_RESTART, type ReloadRecord, STOP_AND_START } from '../../../api/reload.ts';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { isForPerson, layOut, partsOf, WARNING_LABEL, warningLine } from '../../../base/message.ts';
import { briefConfigError } from '../../../servers/rpc/client/advice.ts';
import { ifSupported } from '../../../servers/rpc/client/if-supported.ts';
import { sleep, within } from '../../../system/timers.ts';
import { type CommandContext, explained, failure, withAgent } from '../../command.ts';
import type { FlagValues, RPC_FLAGS } from '../../flags.ts';

const MAX_RELOAD_MS = 60_000;
/** How long to wait for an agent that nothing has announced. During a restart, RPC is closed for about a second. */
const MAX_ABSENT_MS = 3_000;
const RETRY_MS = 100;

export interface ReloadTarget {
  /** Called before each attempt, because a restart may change the address and the key. */
  readonly flags: () => FlagValues<typeof RPC_FLAGS>;
  /** True if an agent that cannot be reached is about to listen. */
  readonly isStarting?: () => Promise<boolean>;
}

/**
 * Asks an agent to reload, and waits for the result. Repeats the request if the agent restarts in the meantime.
 * @returns undefined if the agent is too old for the request
 */
export async function requestReload(
  context: CommandContext,
  { flags, isStarting }: ReloadTarget,
): Promise<ReloadRecord | undefined> {
  const began = performance.now();
  const elapsed = (): number => performance.now() - began;
  let isRestarting = false;
  for (;;) {
    try {
      return await withAgent(context, flags(), async (client) => {
        const reply = explained('Error reloading', ifSupported(client.call('reload')));
        const answer = await within(MAX_RELOAD_MS, Promise.all([reply]));
        if (answer !== undefined) return answer[0];
        throw failure(
          `Error reloading: the agent has not finished within ${MAX_RELOAD_MS / 1_000}s, so the configuration may not be in effect. It may be waiting for its disk or for 'start_join'; check the agent log.`,
        );
      });
    } catch (error) {
      const cause = error instanceof CodedError ? error.cause : undefined;
      const code = cause instanceof CodedError ? cause.code : '';
      const isAnnounced = messageOf(cause) === RELOAD_DURING_RESTART;
      isRestarting ||= isAnnounced;
      const isAway = isAnnounced || code === 'ERR_RPC_CONNECT' || code === 'ERR_RPC_CLOSED';
      if (!isAway || elapsed() > MAX_RELOAD_MS)
        throw briefConfigError(error, 'the agent keeps its previous configuration');
      if (!isRestarting && elapsed() > MAX_ABSENT_MS && (await isStarting?.()) !== true) throw error;
    }
    await sleep(RETRY_MS);
  }
}

export function showReload(record: ReloadRecord, context: CommandContext): void {
  for (const warning of warningsOf(record)) context.out.error(layOut(partsOf(warning), isForPerson(context)));
  for (const line of reloadLines(record, context.program)) context.out.line(line);
}

/** The agent labels the warnings of its configuration check, but not its remarks. */
export function warningsOf({ warnings }: ReloadRecord): string[] {
  return warnings.map((warning) => (warning.startsWith(WARNING_LABEL) ? warning : warningLine(warning)));
}

export function reloadLines(record: ReloadRecord, program: string): string[] {
  const { applied, needs_restart: keys, needs_stop: needsStop, notes = [] } = record;
  const lines = [
    `Configuration reloaded: ${applied.length === 0 ? 'no key' : applied.join(', ')} changed`,
    ...notes,
  ];
  if (keys.length === 0) return lines;
  const how = needsStop ? '' : ` ('${program} restart')`;
  lines.push(`These keys take effect only after a restart${how}: ${keys.join(', ')}`);
  if (needsStop) lines.push(`The member's name or address changes, so ${STOP_AND_START}`);
  return lines;
}
