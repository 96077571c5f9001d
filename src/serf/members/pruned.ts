import { type LamportTime, laterOf } from '../../base/lamport-time.ts';
import type { Millis } from '../../base/machine.ts';
import { keepNewest } from '../../base/newest.ts';
import type { LastKnown } from '../../swim/members/tombstones.ts';
import type { SerfContext } from '../context.ts';
import type { SerfMemberRow } from './table.ts';

/**
 * The maximum number of remembered names of pruned members. The same limit applies to the remembered incarnations of
 * reaped members. The oldest entry is evicted.
 */
const MAX_PRUNED_MEMBERS = 128;

interface Prune {
  readonly until: Millis;
  readonly ltime: LamportTime;
}

/**
 * Prevents old messages from adding a pruned member again. This class rejects old join intents based on the intent's
 * Lamport time. SWIM rejects old `alive` messages based on the message's incarnation. A member may be pruned long after
 * it was reaped, so this class also keeps the last incarnation of each reaped member.
 */
export class PrunedMembers {
  readonly #context: SerfContext;
  readonly #reaped = new Map<string, LastKnown>();
  readonly #pruned = new Map<string, Prune>();

  constructor(context: SerfContext) {
    this.#context = context;
  }

  reaped({ name, facts, incarnation }: SerfMemberRow): void {
    keepNewest(this.#reaped, name, { facts, incarnation }, MAX_PRUNED_MEMBERS);
  }

  /** Records that a leave intent with this Lamport time pruned a member. This node does not have to know the member. */
  add(now: Millis, name: string, ltime: LamportTime): void {
    const { swim, config } = this.#context;
    const keepMs = config.tombstoneTimeoutMs;
    const before = this.#pruned.get(name);
    const lastKnown = this.#reaped.get(name);
    this.#reaped.delete(name);
    keepNewest(
      this.#pruned,
      name,
      { until: now + keepMs, ltime: laterOf(ltime, before?.ltime ?? 0) },
      MAX_PRUNED_MEMBERS,
    );
    swim.addTombstone(now, name, lastKnown, keepMs);
  }

  /** True if a join intent is about a pruned member and is not newer than the leave intent that pruned the member. */
  refusesJoin(now: Millis, name: string, ltime: LamportTime): boolean {
    const prune = this.#pruned.get(name);
    if (prune === undefined) return false;
    if (prune.until >= now) return ltime <= prune.ltime;
    this.#pruned.delete(name);
    return false;
  }

  back(name: string): void {
    this.#reaped.delete(name);
    this.#pruned.delete(name);
  }
}
