import { hostPort } from '../../base/address.ts';
import type { LamportTime } from '../../base/lamport-time.ts';
import type { Millis } from '../../base/machine.ts';
import { shuffle } from '../../base/random.ts';
import type { SerfContext } from '../context.ts';

/** Further members receive the clock with the next event or with their periodic push/pulls. */
const MAX_CLOCK_SYNCS = 32;

/**
 * Sends this node's event clock to the live members, if the first peer after a graceful stop has an earlier time. Serf
 * and reeve 0.3.0 reset their clocks at a leave. After all members have rebooted, this node would therefore mistake
 * their new events for events that it has handled.
 */
export function spreadEventClock(now: Millis, context: SerfContext, peerTime: LamportTime): void {
  const { config, swim, self, operations, random, isStaying } = context;
  if (!isStaying || peerTime >= config.eventMinTime) return;
  const others = [...swim.members.values()].filter(
    ({ facts, status }) => status === 'alive' && facts.name !== self,
  );
  // The peer itself has just received the clock.
  if (others.length <= 1) return;
  shuffle(others, random);
  const targets = others
    .slice(0, MAX_CLOCK_SYNCS)
    .map(({ facts: { name, address } }) => ({ name, address, label: `${name}/${hostPort(address)}` }));
  swim.join(
    now,
    operations.begin(() => {}),
    targets,
  );
}
