import { keepNewest } from '../../base/newest.ts';
import type { QueryEvent } from '../../events/event.ts';
import { matchesAny } from '../../events/filter.ts';
import { MAX_OPEN_QUERIES } from '../../serf/queries/answer.ts';
import type { RunOutcome } from '../../system/scripts/outcome.ts';
import { type QueuedHandler, UNCONFIRMED } from '../handler.ts';
import { resultOf } from '../user-events/delivery.ts';

const SEE_LOG = "see 'reeve handlers' and 'reeve handlers log HANDLER' there";
const NO_HANDLER =
  "no handler matches the query, and no RPC client has responded; check the name, and that a handler there has the filter 'query:NAME' and was loaded by 'reeve reload'";
const QUEUED = "the query is still queued for a busy handler; raise -timeout, or see 'reeve handlers' there";
const RUNNING = 'the handler is still running; raise -timeout';
const RETRYING = `the handler has failed, and is being retried; ${SEE_LOG}`;
const NO_OUTPUT = `the handler succeeded without output on stdout; ${SEE_LOG}`;
const NO_RESPONSE = `the handler got the query, but has not responded; ${SEE_LOG}`;
const NO_ANSWER = `the handler got the query, but has not responded; it must flush stdout after its answer; ${SEE_LOG}`;

/** Queues each query for the handlers that match it, and remembers how their runs ended. */
export class QueryDelivery {
  /** For each recent query, its handlers with their results. A result is undefined until the run has ended. */
  readonly #results = new Map<number, Map<QueuedHandler, string | undefined>>();

  event(event: QueryEvent, handlers: readonly QueuedHandler[]): void {
    const results = new Map<QueuedHandler, string | undefined>();
    keepNewest(this.#results, event.id, results, MAX_OPEN_QUERIES);
    for (const handler of handlers.filter(({ spec }) => matchesAny(spec.filters, event))) {
      results.set(handler, undefined);
      handler.enqueue({
        event,
        cause: 'event',
        settled: (outcome, why) => results.set(handler, resultText(handler, outcome, why)),
      });
    }
  }

  /** Why no handler has responded to the query. The reasons go to another host, so they have no output or command. */
  reasons(queryId: number): readonly string[] | undefined {
    const results = this.#results.get(queryId);
    if (results === undefined) return undefined;
    if (results.size === 0) return [NO_HANDLER];
    const all = [...results].map(([handler, result]) => result ?? progressText(handler, queryId));
    // Silent successes are omitted if another handler has a problem, because they may come from a handler that only logs events.
    const problems = all.filter((reason) => ![NO_OUTPUT, NO_RESPONSE, NO_ANSWER].includes(reason));
    return [...new Set(problems.length > 0 ? problems : all)];
  }
}

function progressText(handler: QueuedHandler, queryId: number): string {
  if (handler.waitReason !== undefined)
    return `the handler has not answered: ${handler.waitReason}; raise -timeout, or ${SEE_LOG}`;
  if (handler.status.state === 'retrying') return RETRYING;
  return handler.isQueued(queryId) ? QUEUED : RUNNING;
}

function resultText(
  { spec }: QueuedHandler,
  outcome: RunOutcome | undefined,
  why: string | undefined,
): string {
  if (outcome === UNCONFIRMED) return NO_ANSWER;
  if (outcome?.ok) return spec.kind === 'script' || spec.kind === 'classic' ? NO_OUTPUT : NO_RESPONSE;
  return `the handler ${outcome ? 'failed' : 'dropped the query'} (${resultOf(outcome, why).reason}); ${SEE_LOG}`;
}
