import { hostPort } from '../../../base/address.ts';
import type { LamportTime } from '../../../base/lamport-time.ts';
import type { Millis } from '../../../base/machine.ts';
import { keepNewest } from '../../../base/newest.ts';
import { byName } from '../../../base/text.ts';
import { isEphemeral } from '../../../events/ephemeral.ts';
import type { MemberEventType, MemberInfo } from '../../../events/event.ts';
import type { SerfContext } from '../../context.ts';
import type { SharedAbsence } from '../../messages.ts';
import type { LeaveKinds } from '../leave-kinds.ts';
import { infoOf, memberInfo, type SerfMemberView } from '../table.ts';
import { decodeTags } from '../tags.ts';
import type { Absence } from './entries.ts';

export const MAX_REMOVED = 2048;

export interface RosterParts {
  readonly context: SerfContext;
  readonly table: SerfMemberView;
  departures(): LeaveKinds;
  saveSoon(now: Millis): void;
  /** Erases a member of a previous cluster from the rest of the node. */
  discard(name: string): void;
}

interface Removal {
  readonly ltime: LamportTime;
  /** True if the member was reaped or replaced after a failure, and so has never left. */
  readonly isFailure: boolean;
}

/** Tracks which absent members are expected back, and which have been removed or replaced. */
export class ExpectedBack {
  readonly #parts: RosterParts;
  /** The members from the saved roster or a peer's roster that have not been seen since. */
  readonly #missing = new Map<string, Absence>();
  /** A removal outlasts the tombstone, because a partitioned peer may still list the member. */
  readonly #removed = new Map<string, Removal>();
  /** The members that the snapshot lists as failed, but that were removed while this node was down. */
  readonly #omitted = new Set<string>();
  /** The names of the missing and left members, by address. Several of them may have used one address in turn. */
  readonly #places = new Map<string, Set<string>>();
  /** The members whose kind of leave is saved. Ephemeral hosts are not among them. */
  readonly #leavers = new Set<string>();

  constructor(parts: RosterParts) {
    this.#parts = parts;
  }

  get missing(): ReadonlyMap<string, Absence> {
    return this.#missing;
  }

  get removed(): ReadonlyMap<string, Removal> {
    return this.#removed;
  }

  get omitted(): ReadonlySet<string> {
    return this.#omitted;
  }

  get leavers(): ReadonlySet<string> {
    return this.#leavers;
  }

  /** The absent members that are expected back, sorted by name. A stopped member has the status `left`. */
  expected(): MemberInfo[] {
    const unlisted = [...this.#missing.keys()].flatMap((name) => this.unlisted(name) ?? []);
    return [...[...this.#parts.table.failed, ...this.#parts.table.left].map(infoOf), ...unlisted]
      .filter((member) => this.isExpected(member))
      .sort(byName);
  }

  /** Returns a member that is known only from a roster. */
  unlisted(name: string): MemberInfo | undefined {
    const facts = this.#missing.get(name)?.facts;
    if (facts === undefined || this.#parts.table.get(name) !== undefined) return undefined;
    return memberInfo(
      facts,
      decodeTags(facts.meta),
      this.#parts.departures().willReturn(name) ? 'left' : 'failed',
    );
  }

  isExpected(member: Pick<MemberInfo, 'name' | 'status' | 'tags'>): boolean {
    const { name, status } = member;
    const departures = this.#parts.departures();
    if (name === this.#parts.context.self || isEphemeral(member) || this.#omitted.has(name)) return false;
    if (departures.willReturn(name)) return true;
    return status === 'alive' || (status === 'failed' && departures.of(name) === undefined);
  }

  add(absence: Absence): void {
    const { name, address } = absence.facts;
    this.#missing.set(name, absence);
    this.#parts.context.effects.memberChanged?.(name);
    this.#addPlace(hostPort(address), name);
    this.#omitted.delete(name);
    this.#removed.delete(name);
  }

  addLeaver(name: string): void {
    this.#leavers.add(name);
  }

  /** Applies an event to one of its members. Returns true if that member, or a member that it replaces, was absent. */
  see(type: MemberEventType, member: MemberInfo, place: string): boolean {
    const { name, status } = member;
    const wasMissing = this.#missing.delete(name);
    const hasReplaced = status === 'alive' && this.replace(place, name);
    this.#omitted.delete(name);
    if (status === 'alive') this.#removed.delete(name);
    else if (type === 'member-reap' && !isEphemeral(member)) this.#recordRemoval(name, status === 'failed');
    if (type === 'member-leave' && !isEphemeral(member)) {
      this.#addPlace(place, name);
      this.#leavers.add(name);
    }
    // A member that is pruned before its failure is detected has no leave event.
    if (type === 'member-reap' && status === 'leaving' && !isEphemeral(member)) this.#leavers.add(name);
    return wasMissing || hasReplaced;
  }

  /** Handles a leave intent that a member or an operator has sent. */
  leaveIntent(now: Millis, name: string): void {
    const removal = this.#removed.get(name);
    if (removal?.isFailure) this.#removed.set(name, { ...removal, isFailure: false });
    if (this.#missing.has(name) || this.#leavers.has(name)) this.#parts.saveSoon(now);
    if (this.#missing.has(name) && !this.#parts.departures().willReturn(name)) this.#remove(now, name);
  }

  /**
   * Forgets the members that are gone or have been absent for too long.
   *
   * @param left the members that a peer lists as left
   */
  review(now: Millis, left: readonly string[]): void {
    const departures = this.#parts.departures();
    const leftNames = new Set(left);
    for (const [name, { since }] of this.#missing) {
      const hasLeft = leftNames.has(name) || this.#leavers.has(name) || departures.of(name) !== undefined;
      if (departures.willReturn(name)) this.#leavers.add(name);
      else if (hasLeft) this.#remove(now, name);
      else if (now - since > this.#parts.context.config.reconnectTimeoutMs) this.forget(now, name);
    }
    for (const [place, names] of this.#places) {
      for (const name of names) if (!this.#isAbsentAt(name, place)) names.delete(name);
      if (names.size === 0) this.#places.delete(place);
    }
    for (const name of this.#leavers)
      if (departures.of(name) === undefined && this.#parts.table.get(name)?.status !== 'left')
        this.#leavers.delete(name);
  }

  /**
   * Merges a peer's report that a member has stopped or failed. A failure that is newer than the member's recorded leave
   * proves that the member has rejoined in between, so that leave is forgotten.
   * @returns false if the member is not expected back, in which case the caller ignores the report
   */
  mergeKind(now: Millis, { node, isStopped, ltime }: SharedAbsence): boolean {
    const departures = this.#parts.departures();
    if (isStopped || ltime <= (this.#removed.get(node)?.ltime ?? -1)) return departures.willReturn(node);
    departures.returned(now, node, ltime);
    if (departures.of(node) !== undefined) return departures.willReturn(node);
    if (this.#leavers.delete(node)) this.#parts.saveSoon(now);
    return true;
  }

  /** Stops expecting the members whose address has passed to `successor`. Returns true if there was such a member. */
  replace(place: string, successor: string): boolean {
    const names = [...(this.#places.get(place) ?? [])].filter(
      (name) => name !== successor && this.#isAbsentAt(name, place),
    );
    this.#places.delete(place);
    for (const name of names) {
      this.#missing.delete(name);
      const isFailure =
        this.#parts.departures().of(name) === undefined && this.#parts.table.get(name)?.status !== 'left';
      this.#parts.departures().replaced(name);
      this.#parts.context.effects.memberChanged?.(name);
      // Peers cannot learn that a failed member was replaced, so a record of that would make this node disagree indefinitely.
      if (this.#parts.departures().of(name) !== undefined) this.#recordRemoval(name, isFailure);
    }
    return names.length > 0;
  }

  /** Forgets a member that a peer's complete roster does not list, even if the snapshot lists it as failed. */
  omit(now: Millis, name: string): void {
    if (this.#parts.table.get(name) !== undefined) this.#omitted.add(name);
    this.forget(now, name);
  }

  forget(now: Millis, name: string): void {
    this.#parts.context.effects.memberChanged?.(name);
    this.#missing.delete(name);
    this.#leavers.add(name);
    this.#parts.saveSoon(now);
  }

  #remove(now: Millis, name: string): void {
    this.#recordRemoval(name);
    this.forget(now, name);
  }

  #recordRemoval(name: string, isFailure = false): void {
    const ltime = this.#parts.departures().leaveLTime(name) ?? this.#parts.context.clocks.member.time;
    keepNewest(this.#removed, name, { ltime, isFailure }, MAX_REMOVED);
  }

  #isAbsentAt(name: string, place: string): boolean {
    const listed = this.#parts.table.get(name);
    const absent = listed?.status === 'left' ? listed : this.#missing.get(name);
    return absent !== undefined && hostPort(absent.facts.address) === place;
  }

  #addPlace(place: string, name: string): void {
    this.#places.getOrInsert(place, new Set()).add(name);
  }
}
