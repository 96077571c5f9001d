import type { LamportTime } from '../../base/lamport-time.ts';
import type { Millis } from '../../base/machine.ts';
import type { MemberStatus } from '../../events/event.ts';

/** Names remembered at once: nodes that spoke of themselves before SWIM showed them; overflow forgets the oldest. */
export const MAX_RECENT_INTENTS = 8192;
/** Characters of those names together; a datagram can bring a name of sixty thousand. */
export const MAX_RECENT_INTENTS_CHARS = 1024 * 1024;
/**
 * An overflow evicts down to this share, because finding the oldest is slow and a peer's state can name a million
 * nodes.
 */
const KEPT_SHARE = 7 / 8;

export type IntentType = 'join' | 'leave';

/** An intent about a node SWIM has not shown us yet. */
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

  /** Remembers an intent; false when an equal or later one is known, which also means: do not rebroadcast. */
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
  /** It is unknown whether that time belongs to a join or a leave, so a leave with the same time may be valid. */
  readonly isSecondHand: boolean;
}

/**
 * What a leave intent means (serf.md 6.3): `buffer` an unknown node, drop a `stale` one, `refute` a claim about
 * ourselves, mark the member as `leaving`, note only the time of a `repeated` one, turn failed into left when
 * `forced`, and `ignore` a member without a status.
 */
export type LeaveVerdict = 'buffer' | 'stale' | 'refute' | 'leaving' | 'repeated' | 'forced' | 'ignore';

/** Whether a leave intent is about ourselves while we stay, and whether it came with an exchange of states. */
export interface LeaveContext {
  readonly refutable: boolean;
  readonly isSecondHand: boolean;
}

/**
 * Decides on a leave intent. One rule differs from Serf's: where a member's time is known only from an exchange of states,
 * a leave of the same time is not stale. A leaving member may exchange states with us before its intent arrives; it would
 * otherwise end as failed.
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

/** What a join intent means (serf.md 6.4); `accept` notes its time and turns leaving into alive. */
export type JoinVerdict = 'buffer' | 'stale' | 'accept';

export function evaluateJoin(member: IntentSubject | undefined, ltime: LamportTime): JoinVerdict {
  if (member === undefined) return 'buffer';
  return ltime <= member.statusLTime ? 'stale' : 'accept';
}
