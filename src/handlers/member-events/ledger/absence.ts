// Infers the departure events that this host missed while it was down, for the members that it has not seen since its start.

import type { Millis } from '../../../base/machine.ts';
import type { ClusterView, Row } from './types.ts';

export type DepartureType = 'member-failed' | 'member-leave' | 'member-reap';

/** How long to wait for a real reap once a member has left the member table. It exceeds the coalescing period of member events. */
export const REAL_REAP_WAIT_MS: Millis = 5_000;

/** Returns until when a real reap of the member may still arrive, or undefined if the wait for it is over. */
export function realReapDeadline(
  now: Millis,
  { member, realReapUntil = now }: Row,
  view: ClusterView,
): Millis | undefined {
  if (view.isInTable(member.name)) return Number.POSITIVE_INFINITY;
  // The wait is limited, because a member that the snapshot has restored may leave the member table without any event.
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
  // Use the saved status too, because the roster has no record of a Serf agent's leave from before the start.
  const hadLeft = member.status === 'left' && !isExpected;
  // `hasLeft` alone does not prove a leave, because the roster also sets it when a failed member is reaped.
  const isOnlyReaped =
    realReapUntil !== undefined && !view.isInTable(member.name) && !view.hasTombstone(member.name);
  const isLeaveKnown = (hasLeft && !isOnlyReaped) || hadLeft || state === 'left';
  return isLeaveKnown ? 'member-leave' : 'member-failed';
}

/** Returns the next departure for which there is evidence. */
export function nextDeparture(row: Row, view: ClusterView, isGraceOver: boolean): DepartureType | undefined {
  const { name, status } = row.member;
  if (view.liveMember(name) !== undefined) return undefined;
  const { isConfirmed, isExpected } = view.evidenceOf(name);
  const removal = missedRemoval(row, view);
  if (row.state === 'unconfirmed') {
    const isFailureInferred = removal === 'member-failed' && status !== 'failed';
    // A host without a cluster cannot observe a failure.
    if (isFailureInferred && view.isStandalone()) return undefined;
    return isConfirmed || isGraceOver ? removal : undefined;
  }
  if (view.isInTable(name)) return undefined;
  if (row.state === 'failed' && removal === 'member-leave') return removal;
  if (row.realReapUntil !== undefined) return undefined;
  const isReapDue = row.hasFailed && !row.isReaped && !isExpected && !view.hasTombstone(name);
  return isReapDue ? 'member-reap' : undefined;
}
