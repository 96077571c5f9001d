import type { Millis } from '../../../base/machine.ts';
import type { ClusterView, Row } from './types.ts';

/** Infers from the roster which departure events a host that kept running would have had about an unseen member. */

export type DepartureType = 'member-failed' | 'member-leave' | 'member-reap';

/** Longer than the coalescing period of member events. */
export const REAL_REAP_WAIT_MS: Millis = 5_000;

/** A member that the snapshot has restored leaves the member table either with a real reap, or without any event. */
export function realReapDeadline(
  now: Millis,
  { member, realReapUntil = now }: Row,
  view: ClusterView,
): Millis | undefined {
  if (view.isInTable(member.name)) return Number.POSITIVE_INFINITY;
  return now < realReapUntil ? Math.min(realReapUntil, now + REAL_REAP_WAIT_MS) : undefined;
}

/** Applies a real or an inferred departure. */
export function depart(row: Row, type: DepartureType): void {
  if (type === 'member-reap') {
    row.isReaped = true;
    return;
  }
  row.state = type === 'member-leave' ? 'left' : 'failed';
  row.hasFailed ||= row.state === 'failed';
  if (row.member.status !== row.state) row.member = { ...row.member, status: row.state };
}

export function missedRemoval({ member, state, realReapUntil }: Row, view: ClusterView): DepartureType {
  const { hasLeft, isExpected } = view.evidenceOf(member.name);
  // The roster has no record of a Serf agent's leave from before the start.
  const hadLeft = member.status === 'left' && !isExpected;
  // The roster also counts the reap of a failed member as a leave.
  const isOnlyReaped =
    realReapUntil !== undefined && !view.isInTable(member.name) && !view.hasTombstone(member.name);
  return (hasLeft && !isOnlyReaped) || hadLeft || state === 'left' ? 'member-leave' : 'member-failed';
}

/** Returns the next departure for which there is evidence. */
export function nextDeparture(row: Row, view: ClusterView, isGraceOver: boolean): DepartureType | undefined {
  const { name, status } = row.member;
  if (view.liveMember(name) !== undefined) return undefined;
  const { isConfirmed, isExpected } = view.evidenceOf(name);
  const removal = missedRemoval(row, view);
  if (row.state === 'unconfirmed') {
    // A host without a cluster cannot observe a failure.
    if (removal === 'member-failed' && status !== 'failed' && view.isStandalone()) return undefined;
    return isConfirmed || isGraceOver ? removal : undefined;
  }
  if (view.isInTable(name)) return undefined;
  if (row.state === 'failed' && removal === 'member-leave') return removal;
  if (row.realReapUntil !== undefined) return undefined;
  return row.hasFailed && !row.isReaped && !isExpected && !view.hasTombstone(name)
    ? 'member-reap'
    : undefined;
}
