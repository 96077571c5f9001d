import { HANDLER_RESULT } from '../../../api/event-results.ts';
import * as s from '../../../api/schema.ts';
import { lamportTime } from '../../../base/lamport-time.ts';
import { eventJson } from '../../../events/json.ts';
import type { FeatureHost } from '../../../feature-api/feature-host.ts';
import { eventOfJson } from '../../input/event-json.ts';
import { Audiences, SAVED_AUDIENCES } from './audiences.ts';
import { Outcomes, type TrackedEvent } from './outcomes.ts';

/** The format in which `reeve restart` passes on the outcomes. Times are on the host's monotonic clock. */
const CARRIED = s.object({
  since: s.number,
  evictedUntil: s.where(s.text, (text) => /^-?\d+$/.test(text)),
  audiences: SAVED_AUDIENCES,
  outcomes: s.list(
    s.object({
      event: s.unknown,
      audience: s.count,
      receivedAt: s.number,
      changedAt: s.number,
      handlers: s.list(HANDLER_RESULT),
    }),
  ),
});

/** Returns the outcomes of the previous process, if there was one, and passes them on to the next. */
export function carriedOutcomes(
  host: Pick<FeatureHost, 'clock' | 'cluster' | 'history' | 'stores'>,
): Outcomes {
  // `now` has a different origin in each process.
  const origin = host.clock.hostNow() - host.clock.now();
  const save = (): s.Infer<typeof CARRIED> => ({
    since: outcomes.since + origin,
    evictedUntil: String(outcomes.evictedUntil()),
    audiences: audiences.save(),
    outcomes: outcomes
      .all()
      .map((tracked) => ({ ...shifted(tracked, origin), event: eventJson(tracked.event) })),
  });
  const saved = s.parse(CARRIED, host.stores.carry('event-outcomes', save));
  const audiences = new Audiences(host, saved?.audiences);
  const evictedUntil = saved && lamportTime(BigInt(saved.evictedUntil));
  const outcomes = new Outcomes(saved ? saved.since - origin : host.clock.now(), audiences, evictedUntil);
  for (const tracked of saved?.outcomes ?? []) {
    const event = eventOfJson(tracked.event);
    if (event?.type === 'user')
      outcomes.keep({ ...shifted(tracked, -origin), event, handlers: [...tracked.handlers] });
  }
  return outcomes;
}

function shifted<T extends Pick<TrackedEvent, 'receivedAt' | 'changedAt'>>(tracked: T, ms: number): T {
  return { ...tracked, receivedAt: tracked.receivedAt + ms, changedAt: tracked.changedAt + ms };
}
