// A crash can come between the end of a run and the journal's next save. The run history then has the result.

import type { RunRecord } from '../../api/handlers.ts';
import type { UserEvent } from '../../events/event.ts';
import { eventOfRecord } from '../input/event-json.ts';
import { MAX_FAILURE_AGE_MS } from '../member-events/ledger/marks.ts';
import { isLossOf, type Loss } from './lost.ts';
import type { LostList } from './lost-list.ts';

/** Takes a handler's runs from before this start, newest first. */
export function applyLastRuns(list: LostList, runs: readonly RunRecord[], now: number): void {
  const failure = lastFailure(runs, now);
  if (failure !== undefined) addFailure(list, failure);
  for (const run of runs) {
    const event = completedEvent(run);
    const endedAt = Date.parse(run.started) + (run.duration_ms ?? 0);
    if (event !== undefined && (list.find(event) ?? list.newest(event.name)) !== undefined)
      list.succeeded(event, false, endedAt);
  }
}

function addFailure(list: LostList, failure: Loss): void {
  const newest = list.newest(failure.event.name);
  // If the loss of a later event is saved, this run is already listed or counted.
  const isCovered = newest !== undefined && newest.event.ltime >= failure.event.ltime;
  if (!isCovered || isLossOf(newest, failure.event)) list.add(failure);
}

/** Returns the loss of the last run, unless it is dismissed, a day old, or a retry that followed a newer success. */
function lastFailure([run, ...earlier]: readonly RunRecord[], now: number): Loss | undefined {
  if (run?.cause !== 'event' || (run.state !== 'failed' && run.state !== 'interrupted')) return undefined;
  const event = eventOfRecord(run);
  const at = Date.parse(run.started);
  if (event?.type !== 'user' || event.stale || run.dismissed || now - at >= MAX_FAILURE_AGE_MS)
    return undefined;
  const isOvertaken = earlier
    .map(completedEvent)
    .some((other) => other?.name === event.name && other.ltime > event.ltime);
  return isOvertaken ? undefined : { event, cause: run.state, at, isOvertaken };
}

function completedEvent(run: RunRecord): UserEvent | undefined {
  const event = run.state === 'ok' && run.cause !== 'test' ? eventOfRecord(run) : undefined;
  return event?.type === 'user' ? event : undefined;
}
