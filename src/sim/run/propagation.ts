import type { Millis } from '../../base/machine.ts';
import type { UserEvent } from '../../events/event.ts';

/** The time of a change, and the times at which the other nodes learned of the change. */
export interface Timing {
  readonly at: Millis;
  /**
   * The time at which the first other node learned of the change. Undefined if no node learned of the change.
   */
  first: Millis | undefined;
  /**
   * The time at which every running node had learned of the change. Undefined if some running node never
   * learned of the change, or if no node remained.
   */
  all: Millis | undefined;
  /** For each running node, the time from `at` until the node learned of the change. Sorted in ascending order. */
  readonly learned: Millis[];
}

/** One membership change. After a `kill`, the member's host still answers; after a `power-loss`, it does not. */
export interface Propagation extends Timing {
  readonly kind: 'kill' | 'power-loss' | 'leave' | 'join';
  readonly name: string;
}

export function isDeath({ kind }: Propagation): boolean {
  return kind === 'kill' || kind === 'power-loss';
}

/**
 * Tracks how the other nodes learn of a member's death, leave or join. Tracking ends when that member's status changes
 * again.
 */
export class MemberPropagation {
  readonly all: Propagation[] = [];
  readonly #open = new Map<number, Propagation>();

  /** Starts tracking a member's death, leave or join. */
  begin(kind: Propagation['kind'], member: number, name: string, at: Millis): void {
    const propagation: Propagation = { kind, name, at, first: undefined, all: undefined, learned: [] };
    this.all.push(propagation);
    this.#open.set(member, propagation);
  }

  /** Stops tracking this member. */
  end(member: number): void {
    this.#open.delete(member);
  }

  /** Records that a node's view of a member has changed to `alive`. */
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
  /** The nodes that were running when the event was sent, excluding the sender. Each node maps to its boot count. */
  readonly audience: ReadonlyMap<number, number>;
  /** For each node in `audience`, the time from `at` until the node received the event. Sorted in ascending order. */
  readonly learned: Millis[];
  readonly reached: Set<number>;
}

export class EventDeliveries {
  readonly sent: SentEvent[] = [];

  /** Starts tracking an event and returns its name. The caller must send the event immediately. */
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
