// A proxy keeps running without its agent, and then keeps sending requests to a drained host.

import { CodedError } from '../../base/errors.ts';
import { listed } from '../../base/format.ts';
import { nameWord } from '../../base/text.ts';
import { isEphemeral } from '../../events/ephemeral.ts';
import type { MemberInfo } from '../../events/event.ts';
import { askBriefly } from '../../system/platform/ask.ts';
import type { Clock } from '../../system/platform/clock.ts';
import { isInMaintenance } from '../../view-policy/balancer.ts';
import type { SendDrainRequest } from './messages.ts';

interface Parts {
  readonly clock: Clock;
  readonly send: SendDrainRequest;
  readonly members: () => readonly MemberInfo[];
  readonly expectedBack: () => readonly MemberInfo[];
}

/**
 * True if a balancer no longer has to confirm the drain, because the balancer went down in maintenance mode, for
 * example during a rolling reboot. A balancer that failed or left outside maintenance mode must still confirm, because
 * its proxy may keep running without the agent. An ephemeral host is taken to be terminated.
 */
export function isExcused(member: MemberInfo): boolean {
  return member.status !== 'alive' && (isInMaintenance(member) || isEphemeral(member));
}

/** Returns the members whose agent is stopping, has stopped or has failed, and that have no excuse. */
export function unexcusedAbsentees({ members, expectedBack }: Omit<Parts, 'clock' | 'send'>): string[] {
  const leaving = members().filter(({ status }) => status === 'leaving');
  const absent = [...leaving, ...expectedBack()].filter((member) => !isExcused(member));
  return [...new Set(absent.map(({ name }) => name))].sort();
}

/** Throws `ERR_JOB_TARGETS` if the agent is down on a balancer that lists one of the targets. */
export async function requireBalancers(parts: Parts, targets: readonly string[]): Promise<void> {
  const absent = unexcusedAbsentees(parts);
  if (absent.length === 0) return;
  const alive = new Set(parts.members().flatMap(({ name, status }) => (status === 'alive' ? [name] : [])));
  const asked = targets.filter((name) => alive.has(name));
  const replies = await askBriefly(parts, asked, 'drain-balancers', {});
  const reported = new Set([...replies.values()].flatMap(({ balancers }) => balancers));
  const names = absent.filter((name) => reported.has(name));
  if (names[0] === undefined) return;
  throw new CodedError(
    'ERR_JOB_TARGETS',
    `Nothing was started, because the agent is stopped or has failed on ${listed(names)}, whose load balancer would keep sending requests to drained hosts; start the agent, or if that balancer gets no requests, run: reeve force-leave ${nameWord(names[0])}`,
  );
}
