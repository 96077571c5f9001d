import type { Millis } from '../../../base/machine.ts';
import { fingerprint } from '../../../view-policy/view.ts';
import { deadlineOf, expire } from './marks.ts';
import type { NoticeOrder } from './notice-order.ts';
import { catchUpEvents, lastDeparture } from './reconcile.ts';
import { recordOf } from './records.ts';
import type { HandlerRoles } from './roles.ts';
import type { ClusterView, LedgerRecord, Mark, Notice, Row, Subscriber } from './types.ts';

/** If more departed members than this have a row, the oldest rows are evicted. */
export const MAX_DEPARTED = 32_768;

export interface RowChanges {
  readonly changes: readonly LedgerRecord[];
  /** The names of the members whose failed event is no longer reported although it never succeeded, by the handler's key. */
  readonly expired: ReadonlyMap<string, readonly string[]>;
}

/** Stores the row of each member until no handler needs it, and finds the records that must be saved again. */
export class Rows {
  /** The rows with `isUnseen`, as of the last `take`. */
  readonly unseen = new Set<Row>();
  /** The rows of the members that are not live, oldest first, as of the last `take`. */
  readonly departed = new Set<Row>();
  isStopped = false;
  readonly #view: ClusterView;
  readonly #roles: HandlerRoles;
  readonly #order: NoticeOrder;
  readonly #byName = new Map<string, Row>();
  readonly #edited = new Set<Row>();
  readonly #saved: Map<number, LedgerRecord>;
  #deadline: Millis = Number.POSITIVE_INFINITY;

  constructor(view: ClusterView, roles: HandlerRoles, order: NoticeOrder, saved: readonly LedgerRecord[]) {
    this.#view = view;
    this.#roles = roles;
    this.#order = order;
    this.#saved = new Map(saved.filter(hasMarks).map((record) => [record.id, record]));
  }

  get(name: string): Row | undefined {
    return this.#byName.get(name);
  }

  values(): Row[] {
    return [...this.#byName.values()];
  }

  /** The rows that may have changed since the last `take`. */
  get edited(): ReadonlySet<Row> {
    return this.#edited;
  }

  /** Notes a row for the next `take`, and adds it if it is new. Call this method for every row that changes. */
  edit(row: Row): Row {
    this.#byName.set(row.member.name, row);
    this.#edited.add(row);
    return row;
  }

  records(): LedgerRecord[] {
    return [...this.#saved.values()];
  }

  nextDeadline(): Millis {
    return this.#deadline;
  }

  tick(now: Millis): void {
    if (now < this.#deadline) return;
    this.#deadline = Number.POSITIVE_INFINITY;
    for (const row of this.unseen) if (Number.isFinite(row.realReapUntil)) this.edit(row);
    for (const row of this.#byName.values())
      for (const [key, mark] of row.marks) {
        const deadline = deadlineOf(mark, this.#mayExpire(key, mark));
        if (deadline <= now) this.edit(row);
        else this.#deadline = Math.min(this.#deadline, deadline);
      }
  }

  take(now: Millis): RowChanges {
    const expired = new Map<string, string[]>();
    const report = (key: string, { member }: Row): void => {
      expired.getOrInsert(key, []).push(member.name);
    };
    for (const row of this.#edited) {
      for (const [key, mark] of row.marks)
        if (expire(now, mark, this.#mayExpire(key, mark))) report(key, row);
      this.#prune(row);
    }
    for (const row of this.departed) {
      if (this.departed.size <= MAX_DEPARTED) break;
      for (const [key, mark] of row.marks) if (mark.failure !== undefined) report(key, row);
      this.edit(row).marks.clear();
      this.#prune(row);
    }
    const changes = [...this.#edited].flatMap((row) => this.#save(row) ?? []);
    this.#edited.clear();
    return { changes, expired };
  }

  /** The failure of a handler that keeps a list never expires, because the list stays wrong. */
  #mayExpire(key: string, { failure }: Mark): boolean {
    return failure !== undefined && !this.#roles.mayKeepList(key);
  }

  #prune(row: Row): void {
    const { name } = row.member;
    const pending = this.#order.about(name);
    if (!row.isUnseen) row.realReapUntil = undefined;
    else if (this.#view.isInTable(name)) row.realReapUntil = Number.POSITIVE_INFINITY;
    this.#deadline = Math.min(this.#deadline, row.realReapUntil ?? this.#deadline);
    for (const [key, mark] of row.marks) {
      const subscriber = this.#roles.subscribers.get(key);
      if (subscriber === undefined || !this.#matters(row, mark, subscriber, pending)) row.marks.delete(key);
      else this.#deadline = Math.min(this.#deadline, deadlineOf(mark, this.#mayExpire(key, mark)));
    }
    const isDeparted = row.state !== 'live' && row.marks.size > 0;
    if (row.state !== 'live' && !isDeparted) this.#byName.delete(name);
    this.departed[isDeparted ? 'add' : 'delete'](row);
    const isUnseen = isDeparted && row.isUnseen;
    // Request a tick at once, because a newly unseen member needs a review.
    if (isUnseen && !this.unseen.has(row)) this.#deadline = Number.NEGATIVE_INFINITY;
    this.unseen[isUnseen ? 'add' : 'delete'](row);
  }

  #matters(row: Row, mark: Mark, subscriber: Subscriber, pending: readonly Notice[]): boolean {
    const { state, marks } = row;
    const { key, types } = subscriber;
    const awaitsDeadline = (mark.unsyncedUntil ?? mark.keptUntil) !== undefined;
    if (mark.isSelected || awaitsDeadline || state === 'unconfirmed') return true;
    const failed = [...marks].flatMap(([owner, { failure }]) => (failure ? { ...failure, key: owner } : []));
    if ([...pending, ...failed].some((run) => this.#roles.affects(run, subscriber))) return true;
    if (state === 'live') return lastDeparture(mark, key) === undefined;
    if (catchUpEvents(row, mark, subscriber).length > 0) return true;
    // Keep the mark while real events may still arrive, so that they do not repeat the inferred events.
    if (row.realReapUntil !== undefined) return true;
    if (row.isReaped) return false;
    const mayGetLeave = state === 'failed' && types.has('member-leave');
    return row.hasFailed && (types.has('member-reap') || mayGetLeave);
  }

  /** Returns the row's record if it differs from the saved one. */
  #save(row: Row): LedgerRecord | undefined {
    const before = this.#saved.get(row.id);
    if (before === undefined && row.marks.size === 0) return undefined;
    const record = recordOf(row, this.#roles, this.#order.about(row.member.name), this.isStopped);
    if (hasMarks(record)) this.#saved.set(row.id, record);
    else this.#saved.delete(row.id);
    return before !== undefined && isSame(before, record) ? undefined : record;
  }
}

function hasMarks({ handlers, told = {} }: LedgerRecord): boolean {
  return handlers.length + Object.keys(told).length > 0;
}

function isSame({ member: a, ...before }: LedgerRecord, { member: b, ...after }: LedgerRecord): boolean {
  return JSON.stringify(before) === JSON.stringify(after) && (a === b || fingerprint(a) === fingerprint(b));
}
