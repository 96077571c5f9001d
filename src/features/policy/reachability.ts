import type { Millis } from '../../base/machine.ts';
import { FNV_OFFSET, hashName } from '../../base/name-hash.ts';
import type { MemberInfo } from '../../events/event.ts';

/**
 * The minimum interval between two sweeps. A sweep pings all members. The interval applies no matter how many callers
 * request a sweep.
 */
const SWEEP_INTERVAL_MS: Millis = 500;
/**
 * A member counts as unreachable after it has missed this many pings in a row. One missed ping is not enough, because
 * packets get lost.
 */
const MAX_MISSED_PINGS = 3;
/** If no sweep has run for this long, the results of earlier sweeps are discarded. */
const STALE_MS: Millis = 5_000;
/**
 * The maximum number of members that one sweep pings. In a larger cluster, the result is extrapolated from this sample.
 */
const MAX_PINGED_MEMBERS = 500;

/** Pings a live member, and calls `answered` at most once if the member responds. */
export type Ping = (name: string, answered: () => void) => void;

type Names = Pick<ReadonlySet<string>, 'has'>;

interface PingTarget {
  /** Consecutive unanswered pings. */
  missed: number;
  /** The time when this node sent the most recent ping that was acknowledged. */
  ackedAt: Millis;
}

/**
 * Finds unreachable members within a second or two. Regular probes are slower, because they test one member at a time.
 * Without this sweep, the minority side of a partition would still assume that it had a quorum long after the majority
 * side had acted. Each agent has one shared instance of this class.
 */
export class ReachabilitySweep {
  readonly #ping: Ping;
  readonly #indirectlyReachable: () => Names;
  readonly #targets = new Map<string, PingTarget>();
  #sweptAt: Millis = Number.NEGATIVE_INFINITY;
  #absent: ReadonlySet<string> = new Set();

  /**
   * @param indirectlyReachable returns the members that are known to be alive but are not directly reachable. The sweep
   * does not ping these members.
   */
  constructor(ping: Ping, indirectlyReachable: () => Names = () => new Set()) {
    this.#ping = ping;
    this.#indirectlyReachable = indirectlyReachable;
  }

  /**
   * Pings all live members except `self`, unless a sweep just ran. Returns the members that have missed too many pings.
   */
  sweep(now: Millis, self: string, members: readonly MemberInfo[]): ReadonlySet<string> {
    if (now - this.#sweptAt < SWEEP_INTERVAL_MS) return this.#absent;
    if (now - this.#sweptAt > STALE_MS) this.#targets.clear();
    this.#sweptAt = now;
    const indirectlyReachable = this.#indirectlyReachable();
    const live = members
      .filter(({ name, status }) => status === 'alive' && name !== self && !indirectlyReachable.has(name))
      .map(({ name }) => name);
    const order = live.length > MAX_PINGED_MEMBERS ? inDrawnOrder(live) : live;
    const names = new Set(order.slice(0, MAX_PINGED_MEMBERS));
    for (const name of this.#targets.keys()) if (!names.has(name)) this.#targets.delete(name);
    for (const name of names) {
      if (!this.#targets.has(name)) this.#targets.set(name, { missed: 0, ackedAt: Number.NEGATIVE_INFINITY });
    }
    const absent = [...this.#targets].flatMap(([name, one]) => (isAbsent(one) ? [name] : []));
    const others = order.slice(MAX_PINGED_MEMBERS);
    const presumedAbsent = others.slice(
      0,
      Math.round((others.length * absent.length) / Math.max(1, names.size)),
    );
    this.#absent = new Set([...absent, ...presumedAbsent]);
    for (const [name, one] of this.#targets) {
      one.missed += 1;
      this.#ping(name, () => {
        one.missed = 0;
        one.ackedAt = now;
      });
    }
    return this.#absent;
  }

  /**
   * True if the sweep has a result for every member. The sweep has a result for a member if that member is
   * known to be unreachable or has answered a recent ping. A ping is recent if it was sent after the time
   * `since` or shortly before that time.
   */
  isOver(since: Millis): boolean {
    for (const [name, { ackedAt: heardAt }] of this.#targets) {
      if (heardAt < since - SWEEP_INTERVAL_MS && !this.#absent.has(name)) return false;
    }
    return true;
  }
}

function isAbsent({ missed }: PingTarget): boolean {
  return missed >= MAX_MISSED_PINGS;
}

/**
 * Sorts names by their hash. The first names in the result form a stable sample that does not depend on where the
 * members are located.
 */
function inDrawnOrder(names: readonly string[]): readonly string[] {
  const drawn = names.map((name) => ({ name, at: hashName(name, FNV_OFFSET) }));
  return drawn.sort((a, b) => a.at - b.at).map(({ name }) => name);
}
