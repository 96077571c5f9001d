import { keepNewest } from '../../base/newest.ts';
import { isQueryProblem, QUERY_RESULTS } from '../../base/requests.ts';
import type { QueryEvent } from '../../events/event.ts';
import { matchesAny } from '../../events/filter.ts';
import { MAX_OPEN_QUERIES } from '../../serf/queries/answer.ts';
import type { RunOutcome } from '../../system/scripts/outcome.ts';
import { type QueuedHandler, UNCONFIRMED } from '../handler.ts';
import { resultOf } from '../user-events/delivery.ts';
import { incomplete, type QueryReport } from './report.ts';

const SEE_LOG = "see 'reeve handlers' and 'reeve handlers log HANDLER' there";
const NO_HANDLER: QueryReport = {
  result: 'no handler',
  reason:
    "no handler matches the query, and no RPC client has responded; check the name, and that a handler there has the filter 'query:NAME' and was loaded by 'reeve reload'",
};
const QUEUED = "the query is still queued for a busy handler; raise -timeout, or see 'reeve handlers' there";
const RUNNING = 'the handler is still running; raise -timeout';
const RETRYING = `the handler has failed, and is being retried; ${SEE_LOG}`;
const NO_OUTPUT = `the handler succeeded without output on stdout; ${SEE_LOG}`;
const NO_RESPONSE = `the handler got the query, but has not responded; ${SEE_LOG}`;
const NO_ANSWER = `the handler got the query, but has not responded; it must flush stdout after its answer; ${SEE_LOG}`;

/** Queues each query for the handlers that match it, and remembers how their runs ended. */
export class QueryDelivery {
  /** For each recent query, its handlers with their reports. A report is undefined until the run has ended. */
  readonly #reports = new Map<number, Map<QueuedHandler, QueryReport | undefined>>();

  event(event: QueryEvent, handlers: readonly QueuedHandler[]): void {
    const reports = new Map<QueuedHandler, QueryReport | undefined>();
    keepNewest(this.#reports, event.id, reports, MAX_OPEN_QUERIES);
    for (const handler of handlers.filter(({ spec }) => matchesAny(spec.filters, event))) {
      reports.set(handler, undefined);
      handler.enqueue({
        event,
        cause: 'event',
        settled: (outcome, why) => reports.set(handler, endedReport(handler, event, outcome, why)),
      });
    }
  }

  /** The worst result of the query's handlers. The reasons go to another host, so they have no output or command. */
  report(queryId: number): QueryReport | undefined {
    const reports = this.#reports.get(queryId);
    if (reports === undefined) return undefined;
    const all = [...reports].map(([handler, report]) => report ?? incomplete(progressText(handler, queryId)));
    const result = QUERY_RESULTS.find((worst) => all.some((report) => report.result === worst));
    if (result === undefined) return NO_HANDLER;
    // Silent successes are omitted if another handler has a problem, because they may come from a handler that only logs events.
    const problems = all.filter((report) => isQueryProblem(report.result));
    const reasons = new Set((problems.length > 0 ? problems : all).map(({ reason }) => reason));
    return { result, reason: [...reasons].join('\n') };
  }
}

function progressText(handler: QueuedHandler, queryId: number): string {
  if (handler.waitReason !== undefined)
    return `the handler has not answered: ${handler.waitReason}; raise -timeout, or ${SEE_LOG}`;
  if (handler.status.state === 'retrying') return RETRYING;
  return handler.isQueued(queryId) ? QUEUED : RUNNING;
}

function endedReport(
  { spec }: QueuedHandler,
  { name }: QueryEvent,
  outcome: RunOutcome | undefined,
  why: string | undefined,
): QueryReport {
  if (outcome === UNCONFIRMED) {
    // A persistent handler that takes every event may only log them.
    const isNamed = spec.filters.some((filter) => filter.type === 'query' && filter.name === name);
    return { result: isNamed ? 'incomplete' : 'unreported', reason: NO_ANSWER };
  }
  if (outcome?.ok) {
    const hasStdout = spec.kind === 'script' || spec.kind === 'classic';
    return { result: 'succeeded', reason: hasStdout ? NO_OUTPUT : NO_RESPONSE };
  }
  const what = outcome ? 'failed' : 'dropped the query';
  return { result: 'failed', reason: `the handler ${what} (${resultOf(outcome, why).reason}); ${SEE_LOG}` };
}
