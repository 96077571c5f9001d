import type { LamportTime } from '../../base/lamport-time.ts';
import type { Millis } from '../../base/machine.ts';
import type { MemberStatus } from '../../events/event.ts';

/** The limit on buffered intents for nodes that SWIM has not reported yet. The oldest are evicted. */
export const MAX_RECENT_INTENTS = 8192;
/** The limit on the total length of their names, because one name can have 60,000 characters. */
export const MAX_RECENT_INTENTS_CHARS = 1024 * 1024;
/**
 * An overflow evicts down to this share, because finding the oldest is slow and a peer's state can name a million
 * nodes.
 */
const KEPT_SHARE = 7 / 8;

export type IntentType = 'join' | 'leave';

/** An intent about a node that SWIM has not reported yet. */
export interface RecentIntent {
  readonly type: IntentType;
  readonly ltime: LamportTime;
  readonly at: Millis;
}

/** Intents that arrived before their member (serf.md 6.5): one per node, replaced only by a later time. */
export class RecentIntents {
  readonly #byName = new Map<string, RecentIntent>();
  #chars = 0;

  get size(): number {
    return this.#byName.size;
  }

  /** Stores an intent. Returns false if one with an equal or later time is known; it must then not be rebroadcast. */
  upsert(now: Millis, name: string, type: IntentType, ltime: LamportTime): boolean {
    const known = this.#byName.get(name);
    if (known !== undefined && ltime <= known.ltime) return false;
    this.#delete(name);
    this.#byName.set(name, { type, ltime, at: now });
    this.#chars += name.length;
    if (!this.#isWithin(1)) this.#evict();
    return true;
  }

  /** Removes and returns the intent about `name`: it is read once, when its member appears. */
  take(name: string): RecentIntent | undefined {
    const known = this.#byName.get(name);
    this.#delete(name);
    return known;
  }

  expire(now: Millis, timeoutMs: number): void {
    for (const [name, intent] of this.#byName) {
      if (now - intent.at > timeoutMs) this.#delete(name);
    }
  }

  #isWithin(share: number): boolean {
    return this.#byName.size <= share * MAX_RECENT_INTENTS && this.#chars <= share * MAX_RECENT_INTENTS_CHARS;
  }

  #evict(): void {
    for (const oldest of this.#byName.keys()) {
      if (this.#isWithin(KEPT_SHARE)) break;
      this.#delete(oldest);
    }
  }

  #delete(name: string): void {
    if (this.#byName.delete(name)) this.#chars -= name.length;
  }
}

export interface IntentSubject {
  readonly status: MemberStatus;
  readonly statusLTime: LamportTime;
  /** The time came from a push/pull and may belong to a join or a leave, so a leave with the same time may be valid. */
  readonly isSecondHand: boolean;
}

/**
 * How to handle a leave intent (serf.md 6.3). `buffer`: the node is unknown. `stale`: drop the intent. `refute`: it is
 * about this node. `leaving`: mark the member as leaving. `repeated`: only record the time. `forced`: change failed to
 * left. `ignore`: the member has no status.
 */
export type LeaveVerdict = 'buffer' | 'stale' | 'refute' | 'leaving' | 'repeated' | 'forced' | 'ignore';

/** Whether a leave intent is about this node while it is not leaving, and whether it came from a push/pull. */
export interface LeaveContext {
  readonly refutable: boolean;
  readonly isSecondHand: boolean;
}

/**
 * Evaluates a leave intent. Unlike in Serf, a leave is not stale if it has the same time as one learned only from a
 * push/pull. A leaving member's push/pull may arrive before its intent, and the member would otherwise end as failed.
 */
export function evaluateLeave(
  member: IntentSubject | undefined,
  ltime: LamportTime,
  { refutable, isSecondHand }: LeaveContext,
): LeaveVerdict {
  if (member === undefined) return 'buffer';
  const mayBeIt = member.isSecondHand && !isSecondHand;
  if (ltime < member.statusLTime || (ltime === member.statusLTime && !mayBeIt)) return 'stale';
  if (refutable) return 'refute';
  switch (member.status) {
    case 'alive':
      return 'leaving';
    case 'leaving':
    case 'left':
      return 'repeated';
    case 'failed':
      return 'forced';
    case 'none':
      return 'ignore';
  }
}

/** How to handle a join intent (serf.md 6.4). `accept` records its time and changes leaving to alive. */
export type JoinVerdict = 'buffer' | 'stale' | 'accept';

export function evaluateJoin(member: IntentSubject | undefined, ltime: LamportTime): JoinVerdict {
  if (member === undefined) return 'buffer';
  return ltime <= member.statusLTime ? 'stale' : 'accept';
}
