import { dutyStatusesOf, type OwnerReport, ownedBy } from '../../../api/duties.ts';
import { compareText } from '../../../base/text.ts';
import type { MemberInfo } from '../../../events/event.ts';

/** The claims on one duty, as read from the members' tags. */
export interface DutyClaims {
  hasManyOwners: boolean;
  /** The epoch of each member that claims the duty. */
  readonly epochs: Map<string, number>;
}

/** Returns the ownership claims for each duty. A duty is included if any of these members offers or owns it. */
export function claimsOf(members: readonly MemberInfo[]): ReadonlyMap<string, DutyClaims> {
  const duties = new Map<string, DutyClaims>();
  const claims = (name: string): DutyClaims => {
    return duties.getOrInsert(name, { hasManyOwners: false, epochs: new Map() });
  };
  for (const member of members) {
    for (const [name, status] of dutyStatusesOf(member))
      claims(name).hasManyOwners ||= status.hasManyOwners === true;
    for (const [name, epoch] of ownedBy(member)) claims(name).epochs.set(member.name, epoch);
  }
  return duties;
}

/**
 * Returns the owners of a duty. The tag of a partitioned owner remains after its lease has ended. An entry in `reports`
 * therefore overrides the member's tag, unless the tag has a later epoch. If several members claim a single-owner duty,
 * the member with the latest epoch is returned.
 */
export function ownersOf(
  { hasManyOwners, epochs }: DutyClaims,
  reports: readonly OwnerReport[],
): readonly string[] {
  const owners = new Map(epochs);
  for (const { node, epoch, isOwning } of reports) {
    if (epoch < (owners.get(node) ?? 0)) continue;
    if (isOwning) owners.set(node, epoch);
    else owners.delete(node);
  }
  const names = [...owners].sort(([a, x], [b, y]) => y - x || compareText(a, b)).map(([name]) => name);
  return hasManyOwners ? names : names.slice(0, 1);
}
