import { bytesOfText } from '../../base/bytes.ts';
import { messageOf } from '../../base/errors.ts';
import { inOwnWords } from '../../base/message.ts';
import type { TraceLevel } from '../../base/trace.ts';
import { type ClusterEvent, describeEvent, type QueryEvent } from '../../events/event.ts';
import type { Feature } from '../../feature-api/feature.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import { oneLine } from '../../system/log/log-rate-limit.ts';

/**
 * Capacity of the buffer between the node and the handler queues. The buffer stays nearly empty, because dispatching
 * never blocks.
 */
const EVENT_CAPACITY = 4_096;

/** Passes every event of the cluster to the features, until the cluster shuts down. */
export async function dispatchEvents(host: FeatureHost, features: readonly Feature[]): Promise<void> {
  const { cluster, log, history } = host;
  const queries = new Map(features.flatMap((feature) => Object.entries(feature.queries ?? {})));
  const logEvent = (level: TraceLevel, what: string, event: ClusterEvent): void =>
    log.note({ level, source: 'agent', message: `${what}: ${describeEvent(event)}` });
  const events = cluster.subscribe({
    capacity: EVENT_CAPACITY,
    overflow: 'drop-oldest',
    onDrop: (event) => logEvent('WARN', 'Dropped event', event),
  });
  for await (const event of events) {
    logEvent('INFO', 'Received event', event);
    history.event(event);
    const answer = event.type === 'query' && queries.get(event.name);
    if (answer) void respond(host, event, answer(event));
    else for (const feature of features) feature.onEvent?.(event);
    if (event.type === 'user' || event.type === 'query') continue;
    for (const feature of features) feature.onMembersChanged?.();
  }
}

async function respond({ cluster, log }: FeatureHost, query: QueryEvent, answer: object): Promise<void> {
  try {
    cluster.respond(query.id, bytesOfText(JSON.stringify(await answer)));
  } catch (error) {
    const reason = messageOf(inOwnWords(error));
    log.write('WARN', 'agent', oneLine(`Cannot respond to the query from ${query.sourceNode}: ${reason}`));
  }
}
