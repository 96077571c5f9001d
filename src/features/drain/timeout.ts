import type { Millis } from '../../base/machine.ts';
import type { Cancel, Clock } from '../../system/platform/clock.ts';

/** A timer that is later than this follows a stall of the agent. */
const MAX_ON_TIME_MS: Millis = 250;
/** The time for asking the balancers or probing the checks once more after a stall. */
const MAX_STALL_GRACE_MS: Millis = 5_000;

/**
 * Calls `expire` after `ms`. A wait that polls learns nothing while the agent is stalled, so a timeout that passes during a
 * stall is extended once.
 */
export function startPollTimeout(clock: Clock, ms: Millis, expire: () => void): Cancel {
  const dueAt = clock.now() + ms;
  let cancel = clock.after(ms, () => {
    if (clock.now() - dueAt <= MAX_ON_TIME_MS) expire();
    else cancel = clock.after(Math.min(ms, MAX_STALL_GRACE_MS), expire);
  });
  return () => cancel();
}
