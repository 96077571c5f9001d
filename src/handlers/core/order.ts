import type { Millis } from '../../base/machine.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { Delivery, Notice, Subscriber } from './types.ts';

/** If more notices about one member are unfinished, none of them waits. The handlers' queues then limit their number. */
export const MAX_ORDERED_NOTICES = 64;

/**
 * Tracks the unfinished notices, and keeps those about one member in order across the handlers that split the member
 * events between them. A notice waits here rather than in its handler's queue, so that it delays no other event.
 */
export class MemberOrder {
  readonly #subscribers: ReadonlyMap<string, Subscriber>;
  readonly #byId = new Map<number, Notice>();
  readonly #byMember = new Map<string, Set<Notice>>();
  /** When the first wait ends, for each member that has held notices. */
  readonly #deadlines = new Map<string, Millis>();
  #released: Notice[] = [];

  constructor(subscribers: ReadonlyMap<string, Subscriber>) {
    this.#subscribers = subscribers;
  }

  get unfinished(): Notice[] {
    return [...this.#byId.values()];
  }

  add(now: Millis, notice: Notice): void {
    const { name } = notice.member;
    this.#byId.set(notice.id, notice);
    this.#byMember.set(name, (this.#byMember.get(name) ?? new Set<Notice>()).add(notice));
    this.#release(now, name);
  }

  /** Removes a notice, and releases the notices that waited for it. */
  finish(now: Millis, id: number): Notice | undefined {
    const notice = this.#byId.get(id);
    if (notice === undefined) return undefined;
    const { name } = notice.member;
    this.#byId.delete(id);
    const others = this.#byMember.get(name);
    others?.delete(notice);
    if (others?.size === 0) this.#byMember.delete(name);
    if (this.#deadlines.has(name)) this.#release(now, name);
    return notice;
  }

  /** Ends the waits of removed handlers, and for them. Their active runs may still undo the work of the `successors`. */
  retire(now: Millis, successors: readonly string[]): void {
    const notices = this.unfinished.filter(({ key }) => !this.#subscribers.has(key));
    for (const { id } of notices.filter(({ isHeld }) => isHeld)) this.finish(now, id);
    for (const notice of notices) {
      notice.overtakenBy = [...new Set([...notice.overtakenBy, ...successors])];
      this.#release(now, notice.member.name);
    }
  }

  /** True if the handler has an unfinished notice about the member, or has overtaken one. */
  involves(name: string, key: string): boolean {
    for (const notice of this.#byMember.get(name) ?? [])
      if (notice.key === key || notice.overtakenBy.includes(key)) return true;
    return false;
  }

  tick(now: Millis): void {
    for (const [name, at] of [...this.#deadlines]) if (at <= now) this.#release(now, name);
  }

  nextDeadline(): Millis {
    return [...this.#deadlines.values()].reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY);
  }

  /** Returns the released notices, in as few events as the order for each member allows. */
  take(): Delivery[] {
    const batches: { readonly first: Notice; readonly members: MemberInfo[]; readonly ids: number[] }[] = [];
    const latestOfKind = new Map<string, number>();
    const latestOfMember = new Map<string, number>();
    for (const notice of this.#released) {
      const { id, key, type, member, isCatchUp } = notice;
      const [kind, subject] = [`${key} ${type} ${isCatchUp}`, `${key} ${member.name}`];
      let index = latestOfKind.get(kind) ?? -1;
      if (index <= (latestOfMember.get(subject) ?? -1))
        index = batches.push({ first: notice, members: [], ids: [] }) - 1;
      latestOfKind.set(kind, index);
      latestOfMember.set(subject, index);
      batches[index]?.members.push(member);
      batches[index]?.ids.push(id);
    }
    this.#released = [];
    return batches.map(({ first: { key, type, isCatchUp }, members, ids }) => ({
      key,
      event: { type, members, ...(isCatchUp && { catchUp: true }) },
      notices: ids,
    }));
  }

  #release(now: Millis, name: string): void {
    const notices = [...(this.#byMember.get(name) ?? [])];
    const waiting = new Set<string>();
    this.#deadlines.delete(name);
    for (const notice of notices) {
      if (!notice.isHeld || waiting.has(notice.key)) continue;
      const earlier = notices.filter((other) => other.id < notice.id && this.#mustPrecede(other, notice));
      const waitMs = earlier.reduce((ms, other) => Math.max(ms, this.#timeoutMs(other)), 0);
      const until = notice.at + Math.min(waitMs, this.#timeoutMs(notice));
      if (now < until && notices.length <= MAX_ORDERED_NOTICES) {
        waiting.add(notice.key);
        this.#deadlines.set(name, Math.min(until, this.#deadlines.get(name) ?? until));
        continue;
      }
      for (const other of earlier)
        if (!other.overtakenBy.includes(notice.key)) other.overtakenBy = [...other.overtakenBy, notice.key];
      notice.isHeld = false;
      this.#released.push(notice);
    }
  }

  /** Two handlers split two events if neither handler takes the other's event. */
  #mustPrecede(earlier: Notice, later: Notice): boolean {
    const [first, second] = [this.#subscribers.get(earlier.key), this.#subscribers.get(later.key)];
    if (first === undefined || second === undefined) return false;
    if (first === second) return first.isConcurrent;
    // A handler that adds on a join may also add on an update.
    const effect =
      earlier.type === 'member-update' && first.types.has('member-join') ? 'member-join' : earlier.type;
    return !first.types.has(later.type) && !second.types.has(effect);
  }

  #timeoutMs({ key }: Notice): Millis {
    return this.#subscribers.get(key)?.timeoutMs ?? 0;
  }
}
