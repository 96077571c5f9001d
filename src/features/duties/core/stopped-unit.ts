// Decides whether a virtual IP has a better place than this node, on which the program of a renderer is not running.

import { addressDigestOf, dutyStatusesOf, ownedBy } from '../../../api/duties.ts';
import type { MemberInfo } from '../../../events/event.ts';
import { type ClusterState, type DutyRule, fitFor } from './ownership.ts';

export interface StoppedUnit {
  readonly name: string;
  /** True during the first seconds in which the unit starts or stops. */
  readonly mayBeRestarting: boolean;
}

/** What this node knows about the units of its renderers. Undefined if all of them run. */
export type UnitReport = StoppedUnit | 'unknown' | undefined;

export interface StoppedUnitFacts extends StoppedUnit {
  /** True if a candidate without a stopped unit can take this node's place. */
  readonly hasAlternative: boolean;
}

/** Returns undefined if no unit is stopped, or if the duty has no virtual IP. */
export function stoppedUnitOf(
  { name: duty, virtualIp, sticky, count }: DutyRule,
  { self, members }: Pick<ClusterState, 'self' | 'members'>,
  unit: UnitReport,
): StoppedUnitFacts | undefined {
  if (unit === undefined || unit === 'unknown' || virtualIp === undefined) return undefined;
  const fit = new Set(fitFor(duty, members).map(({ name }) => name));
  const isServing = (member: MemberInfo): boolean => {
    const status = dutyStatusesOf(member).get(duty);
    // A member omits both the digest and the flag if its tags are full, or if it has not checked its units yet.
    return status?.addressDigest === addressDigestOf(virtualIp) && status.hasStoppedUnit !== true;
  };
  const serving = members.filter(
    (member) => member.name !== self && fit.has(member.name) && isServing(member),
  );
  // The owner does not count, so that the only standby stays ready for a failover: its duty script may start the unit.
  // Without `sticky`, such a standby would take the duty back.
  const hasAlternative = sticky
    ? serving.some((member) => !ownedBy(member).has(duty))
    : serving.length >= count;
  return { ...unit, hasAlternative };
}
