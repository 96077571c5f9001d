import { ipText } from '../../base/address.ts';
import type { Millis } from '../../base/machine.ts';
import type { MemberEvent, MemberEventType, MemberInfo } from '../../events/event.ts';
import { Entries, type Entry, markOf } from './entries.ts';
import { StartupGrace } from './grace.ts';
import { MemberOrder } from './order.ts';
import { HandlerRoles } from './roles.ts';
import {
  type ClusterView,
  type Delivery,
  isPresence,
  isRemoval,
  type LedgerState,
  type Mark,
  type MemberRecord,
  type Notice,
  type Outstanding,
  type Removal,
  type Subscriber,
} from './types.ts';

export const MAX_FAILURE_AGE_MS: Millis = 24 * 3_600_000;
export const LATE_MS: Millis = 60_000;
/** If more departed members than this have an entry, the oldest entries are evicted. */
export const MAX_DEPARTED = 32_768;

export interface LedgerOutput {
  readonly deliveries: readonly Delivery[];
  readonly changes: readonly MemberRecord[];
  /** The members that are no longer reported although their event never succeeded, by handler. */
  readonly expired: ReadonlyMap<string, readonly string[]>;
}

/**
 * Decides which member events each handler gets, so that a script that adds on join and removes on leave and failure ends
 * up with the live members (docs/handlers.md). Call `configure` first, and `take` after each input.
 */
export class MemberLedger {
  readonly #view: ClusterView;
  readonly #subscribers = new Map<string, Subscriber>();
  readonly #roles = new HandlerRoles(this.#subscribers);
  readonly #order = new MemberOrder(this.#subscribers);
  readonly #grace: StartupGrace;
  readonly #entries: Entries;
  /** The members that are live according to the events, which are subject to flap damping. */
  readonly #live: Set<string>;
  /** The members from before the start, for which no event may ever arrive. */
  readonly #unseen: Set<string>;
  /** The notices from before a restart. Their order depends on the subscribers, so `configure` adds them. */
  readonly #inherited: Notice[];
  #lastId: number;
  #expiresAt: Millis = Number.NEGATIVE_INFINITY;
  #expired = new Map<string, string[]>();

  constructor(view: ClusterView, { lastId, live, unseen, entries, notices }: LedgerState) {
    this.#view = view;
    this.#grace = new StartupGrace(view);
    this.#entries = new Entries(
      entries.map((one) => ({ ...one, marks: new Map(Object.entries(one.marks)) })),
    );
    this.#live = new Set(live);
    this.#unseen = new Set(unseen);
    this.#inherited = [...notices];
    this.#lastId = lastId;
  }

  get state(): LedgerState {
    return {
      lastId: this.#lastId,
      live: [...this.#live],
      unseen: [...this.#unseen],
      entries: [...this.#entries.values()].map((one) => ({ ...one, marks: Object.fromEntries(one.marks) })),
      notices: this.unfinished,
    };
  }

  get unfinished(): readonly Notice[] {
    return this.#order.unfinished;
  }

  records(): MemberRecord[] {
    return this.#entries.records();
  }

  /** Replaces the handlers, and sends each one the live members that it lacks. The handlers in `forgetful` lack all. */
  configure(now: Millis, subscribers: readonly Subscriber[], forgetful: readonly string[] = []): void {
    const before = new Set([...this.#subscribers.keys(), ...this.records().flatMap((one) => one.handlers)]);
    const added = subscribers.filter(({ key }) => !before.has(key));
    this.#subscribers.clear();
    for (const subscriber of subscribers) this.#subscribers.set(subscriber.key, subscriber);
    for (const notice of this.#inherited.splice(0))
      if (this.#subscribers.has(notice.key)) this.#order.add(now, notice);
    if (this.unfinished.some(({ key }) => !this.#subscribers.has(key))) {
      const successors = [...this.#subscribers.keys()].filter((other) =>
        added.some(({ key }) => this.#roles.sharesList(key, other)),
      );
      this.#order.retire(now, successors);
    }
    for (const entry of this.#entries.values())
      for (const [key, mark] of entry.marks) {
        if (!this.#subscribers.has(key)) this.#passOn(entry, key, added);
        else if (mark.state === 'joined' && forgetful.includes(key)) mark.state = 'known';
      }
    // A handler that took only leaves may take failures now.
    for (const entry of this.#entries.values())
      if (!this.#live.has(entry.member.name) && !this.#unseen.has(entry.member.name))
        this.#catchUp(now, this.#entries.edit(entry), removalOf(entry.member));
    for (const entry of this.#liveEntries())
      for (const subscriber of subscribers) this.#present(now, subscriber, entry);
  }

  /** Records that the handlers have these members already, from a release that kept no ledger. */
  adopt(subscribers: readonly Subscriber[], members: readonly MemberInfo[]): void {
    for (const member of members) {
      const entry = this.#see(member, true);
      for (const { key, selects } of subscribers) if (selects(member)) markOf(entry, key).state = 'joined';
    }
  }

  /** Records a run that failed under such a release. Call this method after `adopt`. */
  adoptFailure(now: Millis, key: string, { type, members }: MemberEvent): void {
    for (const member of members) {
      const mark = markOf(this.#entryOf(member), key);
      if (!this.#live.has(member.name)) mark.state = 'removed';
      mark.failure = { id: this.#nextId(), type, at: now };
    }
  }

  /** Applies the differences between the events so far and the live members after a restart, which causes no events. */
  resume(now: Millis, members: readonly MemberInfo[]): void {
    for (const name of this.#live) if (this.#entries.get(name) !== undefined) this.#unseen.add(name);
    this.#live.clear();
    for (const member of members) this.#arrive(now, member);
  }

  event(now: Millis, { type, members }: MemberEvent): void {
    for (const member of members) {
      if (isPresence(type)) {
        this.#arrive(now, member, type);
        continue;
      }
      const wasListed = this.#live.has(member.name) || this.#unseen.has(member.name);
      const entry = this.#see(member, false);
      // A member that is pruned before its failure is detected has no other event.
      if (type === 'member-reap' && wasListed) this.#catchUp(now, entry, removalOf(member));
      for (const subscriber of this.#subscribers.values())
        if (entry.marks.has(subscriber.key) || subscriber.selects(member))
          this.#depart(now, subscriber, entry, type, false);
    }
  }

  /** Sends the removals that are due of members from before the start. Call this method whenever the members change. */
  review(now: Millis): void {
    if (this.#unseen.size === 0) return;
    const isGraceOver = this.#grace.check(now);
    for (const name of this.#unseen) {
      const entry = this.#entries.get(name);
      if (entry === undefined) this.#unseen.delete(name);
      if (entry === undefined || this.#view.liveMember(name) !== undefined) continue;
      const { isConfirmed, isExpected } = this.#view.evidenceOf(name);
      if (!isConfirmed && !isGraceOver) continue;
      this.#catchUp(now, this.#entries.edit(entry), this.#missedRemoval(entry));
      // A handler that takes only leaves is owed one for as long as the failed member can be forced to leave.
      if (!isExpected) for (const mark of entry.marks.values()) mark.state = 'removed';
    }
  }

  /** Sends a handler its failed removals, and then the live members. */
  sync(now: Millis, key: string): void {
    const subscriber = this.#subscribers.get(key);
    if (subscriber === undefined) return;
    for (const entry of this.#entries.values()) {
      const { name } = entry.member;
      const mark = entry.marks.get(key);
      if (mark?.failure === undefined) continue;
      const { type } = mark.failure;
      const isLive = this.#live.has(name);
      const isJoinDue = subscriber.types.has('member-join') && subscriber.selects(entry.member);
      const isTrue = isLive ? type === 'member-update' && !isJoinDue : !isPresence(type);
      // A member that has returned gets no leave. Its failure stays, because flap damping may never release its join.
      if (isTrue && !isLive && type !== 'member-failed' && this.#view.liveMember(name) !== undefined)
        continue;
      mark.failure = undefined;
      this.#entries.edit(entry);
      if (isTrue && subscriber.types.has(type)) this.#send(now, key, entry, type, true);
      else if (isLive) mark.state = 'known';
      // A member that has returned outside the selection gets no removal, so it stays in the pair's list.
      for (const [other, { state }] of entry.marks)
        if (isLive && isRemoval(type) && state === 'removed' && this.#roles.isPair(other, key))
          this.#repeat(now, other, entry);
    }
    for (const entry of this.#liveEntries()) this.#present(now, subscriber, entry, { isOutdated: true });
  }

  /** Registers a run that the ledger did not order, so that later events wait for it. Returns its notices. */
  track(now: Millis, key: string, { type, members }: MemberEvent): number[] {
    return members.map((member) =>
      this.#add({ key, type, member, isCatchUp: false, at: now, isHeld: false }),
    );
  }

  /** Reports the result of a delivery. A result of `track` counts only if it is a success that matches the member's status. */
  settle(now: Millis, ids: readonly number[], isOk: boolean, isTracked = false): void {
    for (const id of ids) {
      const notice = this.#order.finish(now, id);
      const entry = notice && this.#entries.get(notice.member.name);
      if (notice === undefined || entry === undefined) continue;
      const mark = this.#entries.edit(entry).marks.get(notice.key);
      const isTrue = this.#isStillTrue(notice, entry.member);
      // A persistent handler may finish an event after a later one. Even a failed run may have changed the list.
      const isLate = mark !== undefined && id < mark.settledId;
      const hasUndone = isLate && mark.failure === undefined;
      for (const key of isTrue ? [] : new Set([...notice.overtakenBy, ...(hasUndone ? [notice.key] : [])]))
        this.#repeat(now, key, entry);
      // The later event may have been an update, which many scripts ignore.
      const isMissedJoin = !isOk && isTrue && notice.type === 'member-join' && id > (mark?.joinedId ?? 0);
      if (mark === undefined || (isLate && !isMissedJoin) || (isTracked && !(isOk && isTrue))) continue;
      if (isOk) this.#clearFailures(entry, notice);
      else this.#recordFailure(now, mark, notice);
      if (isOk && notice.type === 'member-join') mark.joinedId = id;
      if (!isLate && notice.type !== 'member-reap') mark.settledId = id;
    }
  }

  /** After a rerun, sends the handler and its pair the status of each member for which the event is outdated. */
  correct(now: Millis, key: string, { type, members }: MemberEvent): void {
    for (const member of members) {
      const { name } = member;
      const alive = this.#view.liveMember(name);
      const entry = this.#entryOf(alive ?? member);
      if (this.#isStillTrue({ key, type, member }, entry.member)) continue;
      for (const [other, { selects }] of this.#subscribers) {
        const isUpdateDue = type === 'member-update' && this.#live.has(name) && selects(entry.member);
        const isSelected = isUpdateDue || selects(isPresence(type) ? member : entry.member);
        if (!this.#roles.canUndo(other, key, type) || !isSelected) continue;
        markOf(entry, other).state = 'known';
        this.#repeat(now, other, entry);
        if (isUpdateDue && other === key && !this.#roles.takes(key, 'member-join'))
          this.#send(now, key, entry, type, true);
      }
      if (!this.#live.has(name) && !this.#unseen.has(name))
        this.#catchUp(now, entry, alive === undefined ? this.#missedRemoval(entry) : 'member-failed');
    }
    this.review(now);
  }

  /** True if the member is from before the start, and the handler gets its removal unless the member has returned. */
  owesRemoval(key: string, name: string): boolean {
    return this.#unseen.has(name) && this.#entries.get(name)?.marks.has(key) === true;
  }

  outstanding(now: Millis, key: string): Outstanding {
    const types = this.#subscribers.get(key)?.types ?? new Set();
    const [failed, unconfirmed, stranded]: [string[], string[], string[]] = [[], [], []];
    for (const entry of this.#entries.values()) {
      const { name } = entry.member;
      const mark = entry.marks.get(key);
      if (mark?.failure !== undefined && !mark.failure.isExpired) failed.push(name);
      if (mark === undefined || mark.state === 'removed') continue;
      const isAbsent = this.#unseen.has(name) && this.#view.liveMember(name) === undefined;
      if (isAbsent && types.has(this.#missedRemoval(entry))) unconfirmed.push(name);
      if (mark.state === 'stranded' && types.has('member-join') && this.#keepsList(key, entry))
        stranded.push(name);
    }
    const late = this.unfinished.filter((notice) => notice.key === key && now - notice.at >= LATE_MS);
    return { failed, unconfirmed, stranded, late: [...new Set(late.map(({ member }) => member.name))] };
  }

  tick(now: Millis): void {
    this.#order.tick(now);
    this.review(now);
    if (now < this.#expiresAt) return;
    this.#expiresAt = Number.POSITIVE_INFINITY;
    for (const entry of this.#entries.values())
      for (const [key, mark] of entry.marks) {
        if (mark.failure === undefined || mark.failure.isExpired) continue;
        const at = mark.failure.at + MAX_FAILURE_AGE_MS;
        if (at <= now) this.#expire(entry, key, mark);
        else this.#expiresAt = Math.min(this.#expiresAt, at);
      }
  }

  nextDeadline(): Millis {
    const grace = this.#unseen.size > 0 ? this.#grace.nextDeadline() : Number.POSITIVE_INFINITY;
    return Math.min(grace, this.#order.nextDeadline(), this.#expiresAt);
  }

  take(): LedgerOutput {
    this.#evict();
    const expired = this.#expired;
    this.#expired = new Map();
    const changes = this.#entries.takeChanges((entry, key, mark) => this.#isFinished(entry, key, mark));
    return { deliveries: this.#order.take(), changes, expired };
  }

  /** The adding handler of a pair lists a member until the other has removed it. */
  #isFinished(entry: Entry, key: string, { state, failure }: Mark): boolean {
    if (state !== 'removed' || failure !== undefined || this.#order.involves(entry.member.name, key))
      return false;
    return ![...entry.marks].some(
      ([other, mark]) =>
        this.#roles.isPair(key, other) &&
        (isRemoval(mark.failure?.type ?? '') || this.#order.involves(entry.member.name, other)),
    );
  }

  /** A handler that is added while another is removed may be its edited or renamed form, so it gets the removal instead. */
  #passOn(entry: Entry, removed: string, added: readonly Subscriber[]): void {
    this.#entries.edit(entry).marks.delete(removed);
    if (this.#view.liveMember(entry.member.name) !== undefined) return;
    for (const { key, selects } of added) if (selects(entry.member)) markOf(entry, key);
  }

  #entryOf(member: MemberInfo): Entry {
    return this.#entries.edit(
      this.#entries.get(member.name) ?? { id: this.#nextId(), member, marks: new Map() },
    );
  }

  #liveEntries(): Entry[] {
    return [...this.#live].sort().flatMap((name) => {
      const member = this.#entries.get(name)?.member ?? this.#view.liveMember(name);
      return member === undefined ? [] : this.#entryOf(member);
    });
  }

  #see(member: MemberInfo, isLive: boolean): Entry {
    this.#live[isLive ? 'add' : 'delete'](member.name);
    this.#unseen.delete(member.name);
    const entry = this.#entryOf(member);
    entry.member = member;
    return entry;
  }

  #arrive(now: Millis, member: MemberInfo, type?: MemberEventType): void {
    const before = this.#entries.get(member.name)?.member;
    const isOutdated = before !== undefined && hasMoved(before, member);
    const entry = this.#see(member, true);
    for (const subscriber of this.#subscribers.values())
      this.#present(now, subscriber, entry, { type, isOutdated });
  }

  /** Updates a handler about a live member. `type` is the type of the event that has arrived, if one has. */
  #present(
    now: Millis,
    { key, types, selects }: Subscriber,
    entry: Entry,
    { type, isOutdated }: { readonly type?: MemberEventType | undefined; readonly isOutdated?: boolean } = {},
  ): void {
    const mark = entry.marks.get(key);
    if (selects(entry.member)) {
      if (type !== undefined && types.has(type)) this.#send(now, key, entry, type, false);
      else if (types.has('member-join') && (mark?.state !== 'joined' || isOutdated))
        this.#send(now, key, entry, 'member-join', true);
      markOf(entry, key).state = types.has('member-join') ? 'joined' : 'known';
    } else if (mark !== undefined && mark.state !== 'exited' && mark.state !== 'removed') {
      mark.state = types.has('member-update') ? 'exited' : 'stranded';
      if (mark.state === 'exited') this.#send(now, key, entry, 'member-update', true);
    }
  }

  #depart(
    now: Millis,
    { key, types }: Subscriber,
    entry: Entry,
    type: MemberEventType,
    isCatchUp: boolean,
  ): void {
    if (types.has(type)) this.#send(now, key, entry, type, isCatchUp);
    const awaitsLeave = type === 'member-failed' && !types.has(type) && types.has('member-leave');
    markOf(entry, key).state = awaitsLeave ? 'known' : 'removed';
  }

  #catchUp(now: Millis, entry: Entry, type: Removal): void {
    entry.member = { ...entry.member, status: type === 'member-leave' ? 'left' : 'failed' };
    for (const subscriber of this.#subscribers.values())
      if ((entry.marks.get(subscriber.key)?.state ?? 'removed') !== 'removed')
        this.#depart(now, subscriber, entry, type, true);
  }

  #missedRemoval({ member }: Entry): Removal {
    const { hasLeft, isExpected } = this.#view.evidenceOf(member.name);
    // The roster has no record of a Serf agent's leave from before the start.
    return hasLeft || (member.status === 'left' && !isExpected) ? 'member-leave' : 'member-failed';
  }

  #isStillTrue({ key, type, member }: Pick<Notice, 'key' | 'type' | 'member'>, current: MemberInfo): boolean {
    if (isPresence(type) !== this.#live.has(current.name) || hasMoved(member, current)) return false;
    const selects = this.#subscribers.get(key)?.selects;
    return !isPresence(type) || selects?.(member) === selects?.(current);
  }

  /** Sends the member's status again, because an earlier event has finished after this handler's later one. */
  #repeat(now: Millis, key: string, entry: Entry): void {
    const subscriber = this.#subscribers.get(key);
    const mark = entry.marks.get(key);
    if (subscriber === undefined || mark === undefined) return;
    const { name } = entry.member;
    if (this.#live.has(name)) {
      mark.state = 'known';
      this.#present(now, subscriber, entry);
    } else if (mark.state === 'removed') {
      const type = this.#view.liveMember(name) === undefined ? removalOf(entry.member) : 'member-failed';
      if (subscriber.types.has(type)) this.#send(now, key, entry, type, true);
    }
  }

  #recordFailure(now: Millis, mark: Mark, { id, type }: Notice): void {
    if (mark.failure !== undefined && !mark.failure.isExpired && !supersedes(type, mark.failure.type)) return;
    mark.failure = { id, type, at: now };
    this.#expiresAt = Math.min(this.#expiresAt, now + MAX_FAILURE_AGE_MS);
  }

  /** A success supersedes the handler's own failure. A join or removal also supersedes its opposite in a pair of handlers. */
  #clearFailures(entry: Entry, { id, key, type }: Notice): void {
    for (const [owner, mark] of entry.marks) {
      const { failure } = mark;
      if (failure === undefined || failure.id > id) continue;
      const isOpposite = isPresence(failure.type) ? isRemoval(type) : type === 'member-join';
      const isSuperseded =
        owner === key
          ? supersedes(type, failure.type)
          : isOpposite && !this.#roles.takes(owner, type) && !this.#roles.takes(key, failure.type);
      if (isSuperseded) mark.failure = undefined;
    }
  }

  /** True if the handler, or another one that takes no joins, would remove the member at its departure. */
  #keepsList(key: string, { marks }: Entry): boolean {
    return this.#roles.removes(key) || [...marks.keys()].some((other) => this.#roles.isPair(key, other));
  }

  #expire(entry: Entry, key: string, mark: Mark): void {
    const names = this.#expired.get(key) ?? [];
    names.push(this.#entries.edit(entry).member.name);
    this.#expired.set(key, names);
    mark.failure &&= { ...mark.failure, isExpired: true };
  }

  #evict(): void {
    let excess = this.#entries.size - this.#live.size - this.#unseen.size - MAX_DEPARTED;
    for (const entry of this.#entries.values()) {
      if (excess <= 0) return;
      if (this.#live.has(entry.member.name)) continue;
      for (const [key, mark] of entry.marks) this.#expire(entry, key, mark);
      entry.marks.clear();
      excess -= 1;
    }
  }

  #send(now: Millis, key: string, { member }: Entry, type: MemberEventType, isCatchUp: boolean): void {
    this.#add({ key, type, member, isCatchUp, at: now, isHeld: true });
  }

  #add(notice: Omit<Notice, 'id' | 'overtakenBy'>): number {
    const id = this.#nextId();
    this.#order.add(notice.at, { ...notice, id, overtakenBy: [] });
    return id;
  }

  #nextId(): number {
    this.#lastId += 1;
    return this.#lastId;
  }
}

function removalOf({ status }: MemberInfo): Removal {
  return status === 'failed' ? 'member-failed' : 'member-leave';
}

/** Scripts often ignore reaps and updates, so the result of such an event says nothing about a removal or a join. */
function supersedes(later: MemberEventType, earlier: MemberEventType): boolean {
  if (later === 'member-reap') return earlier === later;
  return later !== 'member-update' || earlier !== 'member-join';
}

function hasMoved(before: MemberInfo, after: MemberInfo): boolean {
  return before.port !== after.port || ipText(before.addr) !== ipText(after.addr);
}
