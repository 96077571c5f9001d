import type { Millis } from '../../../base/machine.ts';
import type { AbsenceEvidence } from '../../../events/absence.ts';
import type { MemberEvent, MemberEventType, MemberInfo } from '../../../events/event.ts';

/** What the ledger knows about a handler that takes member events. */
export interface Subscriber {
  /** Identifies the handler across reloads and starts. */
  readonly key: string;
  readonly types: ReadonlySet<MemberEventType>;
  readonly selects: (member: MemberInfo) => boolean;
  /** True if another handler with the same command selects the member, and so may keep it in the same list. */
  readonly twinSelects: (member: MemberInfo) => boolean;
  /** Limits both how long the handler waits for another one, and how long it makes another one wait. */
  readonly timeoutMs: Millis;
  /** True if the handler's own queue does not keep its runs in order. */
  readonly isConcurrent: boolean;
  /** True if `serial_event_handlers` applies, so that the handler runs one at a time with all other serial handlers. */
  readonly isSerial: boolean;
}

/** The node's current knowledge, which may be ahead of the events because they are coalesced. */
export interface ClusterView {
  /** Returns the member unless it has failed, has left or is unknown. */
  liveMember(name: string): MemberInfo | undefined;
  /** Returns all live members. It copies and sorts the member table, so do not call it for each member. */
  liveMembers(): readonly MemberInfo[];
  /** True if the member is in the member table, whatever its status. Its next change then causes a real event. */
  isInTable(name: string): boolean;
  /** True if this host has left its cluster or has never had one, and has not joined a cluster since. */
  isStandalone(): boolean;
  /** True if the member has left, and its reap is not due yet. */
  hasTombstone(name: string): boolean;
  evidenceOf(name: string): AbsenceEvidence;
  /** True after the first state sync, or if the node expects no other member with which it could sync. */
  isSynced(): boolean;
  seesHalfOfRoster(): boolean;
  requestSync(): void;
}

/** One event about one member, on its way to one handler. */
export interface Notice {
  /** Increases in the order of the events. */
  readonly id: number;
  /** The key of the receiving handler. It changes if a reload edits the handler's `event_handlers` entry. */
  key: string;
  readonly type: MemberEventType;
  readonly member: MemberInfo;
  readonly isCatchUp: boolean;
  readonly at: Millis;
  /** True while the notice waits for an earlier one. */
  isWaiting: boolean;
  /** The members that have taken over this member's address. Their events wait for this notice too. */
  successors?: readonly string[] | undefined;
}

/** An event for a handler's queue. Its result must be reported to `MemberLedger.settle`, even if it is dropped. */
export interface Delivery {
  readonly key: string;
  readonly event: MemberEvent;
  readonly notices: readonly number[];
}

/** A failed member that was replaced at its address, and whose leave the removal script `key` will never get. */
export interface MissedLeave {
  readonly key: string;
  readonly name: string;
  readonly successor: string;
}

/** An event about one member that a script has been told. `id` is that of the notice. */
export interface Run extends Pick<Notice, 'id' | 'key' | 'type' | 'member'> {
  /** False if the run is unfinished, has failed or was dropped. */
  readonly isOk: boolean;
}

/** What one handler has been sent about one member. A mark without runs means that the handler may list the member. */
export interface Mark {
  /** True while the member is live and the handler selects it. */
  isSelected: boolean;
  /** The last notice id before `isSelected` changed. Only runs with a higher id describe the member as it is now. */
  since: number;
  /** The latest run of each event type, in finishing order. Includes the runs of partners: handlers that edit the same list. */
  runs: readonly Run[];
  /** The handler's latest failed event. Once it has expired, it is no longer reported, but `handlers sync` still repairs it. */
  failure?: (Pick<Notice, 'id' | 'type' | 'at'> & { readonly isExpired?: boolean }) | undefined;
  /** When the handler's removal of the member first failed, if that was before the agent started. */
  failingSince?: Millis | undefined;
  /** Until when a power cut may undo the script's removal. */
  unsyncedUntil?: Millis | undefined;
  /** Until when a mark without runs is kept after another member took the address, in case the member's leave becomes known. */
  keptUntil?: Millis | undefined;
}

/** A member's state according to the events so far. After a start, a saved member is `unconfirmed` until there is evidence. */
export const MEMBER_STATES = ['live', 'unconfirmed', 'failed', 'left'] as const;

/** All that the ledger knows about one member. */
export interface Row {
  readonly id: number;
  /** The member as of its latest event. */
  member: MemberInfo;
  state: (typeof MEMBER_STATES)[number];
  isReaped: boolean;
  /** True if the member has failed since it was last live, so that the handlers are owed its leave and its reap. */
  hasFailed: boolean;
  /** True if the member has had no real join or reap since the start, so that no real event about it may ever arrive. */
  isUnseen: boolean;
  /** Until when the cluster may still report the reap of an unseen member. Infinite while it is in the member table. */
  realReapUntil?: Millis | undefined;
  /** By the key of the handler. */
  readonly marks: Map<string, Mark>;
}

/** The part of a row that is saved for the next start. A record with no handler in `handlers` or `told` deletes the member. */
export interface LedgerRecord {
  readonly id: number;
  readonly member: MemberInfo;
  /** The handlers that may list the member. */
  readonly handlers: readonly string[];
  /** The last departure event of each handler that has finished one. */
  readonly told?: Readonly<Record<string, MemberEventType>>;
  /** The handlers in `told` that may list the member after a power cut. */
  readonly unsynced?: readonly string[];
  /** True if the agent has stopped cleanly, so that a new boot does not indicate a power cut. */
  readonly isStopped?: boolean;
  readonly failingSince?: Readonly<Record<string, Millis>>;
  readonly hasFailed?: boolean;
}

/** The whole ledger, as `reeve restart` passes it on. */
export interface LedgerState {
  readonly lastId: number;
  readonly rows: readonly Row[];
  readonly notices: readonly Notice[];
}

/** The members for which a handler's list may be wrong, by cause. */
export interface Outstanding {
  /** The latest event failed, timed out or was dropped. */
  readonly failed: readonly string[];
  /** An event has been unfinished for a minute. */
  readonly late: readonly string[];
  /** The member has been absent since the start, and its removal waits for evidence. */
  readonly unconfirmed: readonly string[];
  readonly stranded: readonly string[];
}

export interface MemberReport extends Outstanding {
  /** False for a handler such as an alert script, whose failure leaves no list wrong. */
  readonly keepsList: boolean;
}

export function isRemoval(type: string): boolean {
  return type === 'member-leave' || type === 'member-failed';
}

/** True if an event of this type is about a live member. */
export function isPresence(type: MemberEventType): type is 'member-join' | 'member-update' {
  return type === 'member-join' || type === 'member-update';
}
