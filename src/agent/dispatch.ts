import { DUTY_QUERY } from '../api/duties.ts';
import type { TraceLevel } from '../base/trace.ts';
import type { DutyManager } from '../duties/feature.ts';
import { type ClusterEvent, describeEvent } from '../events/event.ts';
import type { AgentContext } from '../feature/host.ts';
import type { HandlerRunner } from '../handlers/runner.ts';
import { answerMaint, maintQuery } from '../maintenance/feature.ts';
import type { Maintenance } from '../maintenance/maintenance.ts';
import type { Renderers } from '../render/feature.ts';

/** Events between the node and the handlers' own queues; handing over never waits, so few are ever held. */
const EVENT_CAPACITY = 4_096;

/** Who hears of events, or is woken by them. */
interface EventConsumers {
  readonly handlers: HandlerRunner;
  readonly renderers: Renderers;
  readonly maintenance: Maintenance;
  readonly duties: DutyManager;
}

/** Hands every event of the cluster to the handlers, and wakes the renderers, until the cluster ends. */
export async function dispatchEvents(
  context: AgentContext,
  { handlers, renderers, maintenance, duties }: EventConsumers,
): Promise<void> {
  const { cluster, log, history } = context;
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
    const asked = maintQuery(event);
    if (asked !== undefined) void answerMaint(context, maintenance, asked);
    else if (event.type === 'query' && event.name === DUTY_QUERY) duties.answer(event);
    else handlers.dispatch(event);
    if (event.type === 'user' || event.type === 'query') continue;
    renderers.wake();
    duties.evaluate();
  }
}
