import type { Millis } from '../../base/machine.ts';
import type { UserEvent } from '../../events/event.ts';

/** Something that happened to a member, and how the others learned of it. */
export interface Propagation {
  readonly kind: 'death' | 'leave' | 'join';
  readonly name: string;
  readonly at: Millis;
  /** When the first other node learned of it; undefined if none did. */
  first: Millis | undefined;
  /** When every running node knew; undefined when that never came to be, or none was left to know. */
  all: Millis | undefined;
  /** How long after `at` each node knew that learned it while running, in that order. */
  readonly learned: Millis[];
}

/** Follows deaths, leaves and joins by member until something else happens to the member. */
export class MemberPropagation {
  readonly all: Propagation[] = [];
  readonly #open = new Map<number, Propagation>();

  /** A member has died, left or joined. */
  begin(kind: Propagation['kind'], member: number, name: string, at: Millis): void {
    const propagation: Propagation = { kind, name, at, first: undefined, all: undefined, learned: [] };
    this.all.push(propagation);
    this.#open.set(member, propagation);
  }

  /** What happened to this member is no longer to be followed. */
  end(member: number): void {
    this.#open.delete(member);
  }

  /** A node has changed its mind about a member. `about` is what it believes now. */
  learned(member: number, alive: boolean, now: Millis): void {
    const propagation = this.#open.get(member);
    if (propagation === undefined || alive !== (propagation.kind === 'join')) return;
    propagation.first ??= now;
    propagation.learned.push(now - propagation.at);
  }

  /** Records how many of the running nodes consider a member alive. */
  spread(member: number, aliveCount: number, running: number, now: Millis): void {
    const propagation = this.#open.get(member);
    if (propagation === undefined || propagation.all !== undefined || running === 0) return;
    if (aliveCount === (propagation.kind === 'join' ? running : 0)) propagation.all = now;
  }
}

const PREFIX = 'rehearsal-';

export interface SentEvent {
  readonly at: Millis;
  /** Which life each node was in that ran when it was sent; its sender is not among them. */
  readonly audience: ReadonlyMap<number, number>;
  /** When each of these got it, milliseconds after `at`, in order. */
  readonly learned: Millis[];
  readonly reached: Set<number>;
}

export class EventDeliveries {
  readonly sent: SentEvent[] = [];

  /** The name for the next event; the caller sends it at once. */
  begin(at: Millis, audience: SentEvent['audience']): string {
    this.sent.push({ at, audience, learned: [], reached: new Set() });
    return `${PREFIX}${this.sent.length}`;
  }

  published(node: number, life: number, event: UserEvent, now: Millis): void {
    const sent = event.name.startsWith(PREFIX)
      ? this.sent[Number(event.name.slice(PREFIX.length)) - 1]
      : undefined;
    if (sent?.audience.get(node) !== life || sent.reached.has(node)) return;
    sent.reached.add(node);
    sent.learned.push(now - sent.at);
  }
}
