import type { Millis } from '../../base/machine.ts';
import type { AbsenceEvidence } from '../../events/absence.ts';
import type { MemberEvent, MemberEventType, MemberInfo } from '../../events/event.ts';

/** What the ledger knows about a handler that takes member events. */
export interface Subscriber {
  /** Identifies the handler across reloads and starts. */
  readonly key: string;
  readonly types: ReadonlySet<MemberEventType>;
  readonly selects: (member: MemberInfo) => boolean;
  /** Limits both how long the handler waits for another one, and how long it makes another one wait. */
  readonly timeoutMs: Millis;
  /** True if the handler's own queue does not keep its runs in order. */
  readonly isConcurrent: boolean;
}

/** The node's current knowledge, which may be ahead of the events because they are coalesced. */
export interface ClusterView {
  /** Returns the member unless it has failed, has left or is unknown. */
  liveMember(name: string): MemberInfo | undefined;
  evidenceOf(name: string): AbsenceEvidence;
  /** True after the first state sync, or if no member is expected with which to sync. */
  isSynced(): boolean;
  seesHalfOfRoster(): boolean;
  requestSync(): void;
}

/** One event about one member, on its way to one handler. `M` is another type only in serialized state. */
export interface Notice<M = MemberInfo> {
  /** Increases in the order of the events. */
  readonly id: number;
  readonly key: string;
  readonly type: MemberEventType;
  readonly member: M;
  readonly isCatchUp: boolean;
  readonly at: Millis;
  /** True while the notice waits for an earlier one. */
  isHeld: boolean;
  /** The handlers that received a later notice about the member, because they could not wait any longer. */
  overtakenBy: readonly string[];
}

/** An event for a handler's queue. Its result must be reported to `MemberLedger.settle`, even if it is dropped. */
export interface Delivery {
  readonly key: string;
  readonly event: MemberEvent;
  readonly notices: readonly number[];
}

/**
 * What a handler was last sent about a member. In every state but `removed`, the handler is owed the member's departure.
 *
 * - `known`: no join since the agent started, or the handler takes none
 * - `joined`: a join
 * - `exited`: an update, because the member exited the selection
 * - `stranded`: nothing, although the member exited the selection, because the handler takes no updates
 * - `removed`: the departure
 */
export const MARK_STATES = ['known', 'joined', 'exited', 'stranded', 'removed'] as const;

export interface Mark {
  state: (typeof MARK_STATES)[number];
  /** The latest notice that has a result. */
  settledId: number;
  /** The latest join that has succeeded. */
  joinedId?: number | undefined;
  /** An expired failure is no longer reported, but a sync still repairs it. */
  failure?: (Pick<Notice, 'id' | 'type' | 'at'> & { readonly isExpired?: boolean }) | undefined;
}

/** What a start needs to know about a member. A record without handlers deletes the member. */
export interface MemberRecord {
  readonly id: number;
  readonly member: MemberInfo;
  readonly handlers: readonly string[];
}

/** The whole ledger, as `reeve restart` passes it on. */
export interface LedgerState<M = MemberInfo> {
  readonly lastId: number;
  readonly live: readonly string[];
  readonly unseen: readonly string[];
  readonly entries: readonly {
    readonly id: number;
    readonly member: M;
    readonly marks: Readonly<Record<string, Mark>>;
  }[];
  readonly notices: readonly Notice<M>[];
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

export type Removal = 'member-leave' | 'member-failed';

export function isRemoval(type: string): type is Removal {
  return type === 'member-leave' || type === 'member-failed';
}

/** True if an event of this type is about a live member. */
export function isPresence(type: MemberEventType): boolean {
  return type === 'member-join' || type === 'member-update';
}
