import type { AbsenceEvidence } from '../../../../../src/events/absence.ts';
import type { MemberInfo } from '../../../../../src/events/event.ts';

/** Creates a fake cluster view for the ledger. A test sets its fields directly. */
export function fakeView() {
  const view = {
    table: new Map<string, MemberInfo>(),
    evidence: new Map<string, Partial<AbsenceEvidence & { hasTombstone: boolean }>>(),
    /** The failed and left members in the member table. */
    departed: new Set<string>(),
    hasCluster: true,
    hasSynced: true,
    hasHalf: true,
    syncRequests: 0,
    liveMember: (name: string) => view.table.get(name),
    liveMembers: () => [...view.table.values()],
    isInTable: (name: string) => view.table.has(name) || view.departed.has(name),
    isStandalone: () => !view.hasCluster,
    hasTombstone: (name: string) => view.evidence.get(name)?.hasTombstone === true,
    evidenceOf: (name: string) => ({
      hasLeft: false,
      isConfirmed: false,
      isExpected: true,
      ...view.evidence.get(name),
    }),
    isSynced: () => view.hasSynced,
    seesHalfOfRoster: () => view.hasHalf,
    requestSync() {
      view.syncRequests += 1;
    },
  };
  return view;
}
