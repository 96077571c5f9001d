import type { Millis } from '../../../base/machine.ts';
import type { MemberEventType, MemberInfo } from '../../../events/event.ts';
import { type DepartureType, depart, missedRemoval } from './absence.ts';
import { markOf, recordRun, select } from './marks.ts';
import type { NoticeOrder } from './notice-order.ts';
import { catchUpEvents, isAlreadyTold, placeOf } from './reconcile.ts';
import { withdraw } from './results.ts';
import type { ClusterView, Mark, Notice, Row, Subscriber } from './types.ts';

/** How long a handler that got no departure of a replaced member keeps its mark, in case the member's leave becomes known. */
const MAX_LEAVE_WAIT_MS: Millis = 60_000;

/** Sends the real and the catch-up events about one member. Each event is recorded when it is sent. */
export class Sender {
  readonly #view: ClusterView;
  readonly #subscribers: ReadonlyMap<string, Subscriber>;
  readonly #order: NoticeOrder;
  #lastId: number;

  constructor(
    view: ClusterView,
    subscribers: ReadonlyMap<string, Subscriber>,
    order: NoticeOrder,
    lastId: number,
  ) {
    this.#view = view;
    this.#subscribers = subscribers;
    this.#order = order;
    this.#lastId = lastId;
  }

  get lastId(): number {
    return this.#lastId;
  }

  nextId(): number {
    this.#lastId += 1;
    return this.#lastId;
  }

  /** Passes on a real join or update. */
  presence(now: Millis, row: Row, type: MemberEventType): void {
    for (const subscriber of this.#subscribers.values()) {
      const { key, types } = subscriber;
      const hasEntered = select(row, subscriber, this.#lastId);
      const mark = row.marks.get(key);
      if (!mark?.isSelected || !types.has(type)) continue;
      // Count this update as the join, because a script adds the member on the update that brings it into the selection.
      const countsAsJoin = hasEntered && type === 'member-update' && types.has('member-join');
      if (countsAsJoin)
        recordRun(mark, { id: this.nextId(), key, type: 'member-join', member: row.member }, true);
      this.#send(now, row, { key, type, isCatchUp: false });
    }
  }

  /** Passes on a real departure. */
  departure(now: Millis, row: Row, member: MemberInfo, type: DepartureType): void {
    row.member = member;
    // Infer the removal first, because a member that is pruned before its failure is detected gets only a reap.
    const skipsRemoval = type === 'member-reap' && (row.state === 'live' || row.state === 'unconfirmed');
    if (skipsRemoval) this.inferred(now, row, member.status === 'failed' ? 'member-failed' : 'member-leave');
    const receivers = [...this.#subscribers.values()].filter(({ key, types, selects }) => {
      const mark = row.marks.get(key);
      return types.has(type) && (mark === undefined ? selects(member) : !isAlreadyTold(row, mark, key, type));
    });
    depart(row, type);
    row.isUnseen &&= type !== 'member-reap';
    for (const subscriber of this.#subscribers.values()) select(row, subscriber, this.#lastId);
    for (const { key } of receivers) this.#send(now, row, { key, type, isCatchUp: false });
  }

  /** Applies a departure that has no real event. Like a real event, it does not wait for pending runs. */
  inferred(now: Millis, row: Row, type: DepartureType): void {
    depart(row, type);
    for (const subscriber of this.#subscribers.values()) this.#catchUp(now, row, subscriber);
  }

  /** Infers the removal and the reap of an unseen member whose address has passed to `successor`. */
  replaced(now: Millis, row: Row, successor: string): void {
    // On a host without a cluster, the member is the host's own former name, which has not failed.
    const removal = this.#view.isStandalone() ? 'member-leave' : missedRemoval(row, this.#view);
    for (const type of [removal, 'member-reap'] as const) this.inferred(now, row, type);
    this.#order.precede(row.member.name, successor);
    for (const mark of row.marks.values())
      if (mark.runs.length === 0) mark.keptUntil = now + MAX_LEAVE_WAIT_MS;
  }

  /** Sends the leave of a replaced member to a handler that takes no other departure. */
  finalLeave(now: Millis, row: Row, { key }: Subscriber, successor: string, joined?: Row): void {
    const member = { ...row.member, status: 'left' } as const;
    this.#send(
      now,
      { ...row, member },
      { key, type: 'member-leave', isCatchUp: true, successors: [successor] },
    );
    // Repeat the join of a successor that has already joined, because a script that removes by address has just removed it.
    if (joined?.marks.get(key)?.isSelected && placeOf(joined.member) === placeOf(member))
      this.#send(now, joined, { key, type: 'member-join', isCatchUp: true });
  }

  /** Sends the catch-up events of each handler that has nothing pending about the member. */
  reconcile(now: Millis, row: Row): void {
    const busy = new Set(this.#order.about(row.member.name).map(({ key }) => key));
    for (const subscriber of this.#subscribers.values())
      if (busy.has(subscriber.key)) select(row, subscriber, this.#lastId);
      else this.#catchUp(now, row, subscriber);
  }

  /** Repeats a handler's failed event, or the join of a live member, for `handlers sync`. */
  repair(now: Millis, row: Row, mark: Mark, subscriber: Subscriber): void {
    for (const type of withdraw(row, mark, subscriber, this.#hasReturned(row)))
      this.#send(now, row, { key: subscriber.key, type, isCatchUp: true });
    this.#catchUp(now, row, subscriber);
  }

  #catchUp(now: Millis, row: Row, subscriber: Subscriber): void {
    const { key } = subscriber;
    select(row, subscriber, this.#lastId);
    const mark = row.marks.get(key);
    if (mark === undefined) return;
    for (const type of catchUpEvents(row, mark, subscriber, this.#hasReturned(row)))
      this.#send(now, row, { key, type, isCatchUp: true });
  }

  #hasReturned({ state, member }: Row): boolean {
    return state !== 'live' && this.#view.liveMember(member.name) !== undefined;
  }

  #send(now: Millis, row: Row, what: Pick<Notice, 'key' | 'type' | 'isCatchUp' | 'successors'>): void {
    const notice = { ...what, id: this.nextId(), member: row.member, at: now, isWaiting: true };
    recordRun(markOf(row, what.key), notice, false);
    this.#order.add(now, notice);
  }
}
