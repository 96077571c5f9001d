import { messageOf } from '../../base/errors.ts';
import { describeEvent, type QueryEvent } from '../../events/event.ts';
import { codeOf } from '../../system/errors.ts';
import type { RunOutcome } from '../../system/scripts/outcome.ts';

/** Describes a response that the agent has refused to send, for the log and for the record of the run. */

export function unsentText(query: QueryEvent, error: unknown): string {
  return `Failed to respond to query '${describeEvent(query)}': ${messageOf(error)}`;
}

/** An oversized response fails the run. A late one does not, because a query may also be sent for its effect. */
export function unsentOutcome(outcome: RunOutcome, error: unknown): RunOutcome {
  const unsent = `${messageOf(error)}, so it was not sent`;
  switch (codeOf(error)) {
    case 'ERR_RESPONSE_SIZE':
      return { ...outcome, ok: false, isFinal: true, exit: `${unsent}; print less` };
    case 'ERR_QUERY_OVER':
      return { ...outcome, exit: `${outcome.exit}; ${unsent}; raise -timeout` };
    default:
      return outcome;
  }
}
