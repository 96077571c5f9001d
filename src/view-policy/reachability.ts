import type { Millis } from '../base/machine.ts';
import { FNV_OFFSET, hashName } from '../base/name-hash.ts';
import type { MemberInfo } from '../events/event.ts';
import {
  MAX_MISSED_PINGS,
  MAX_PINGED_MEMBERS,
  PING_INTERVAL_MS,
  type Ping,
  SamplePings,
  STALE_MS,
} from './sample-pings.ts';

type Names = Pick<ReadonlySet<string>, 'has'>;

interface PingTarget {
  /** Consecutive unanswered pings. */
  missed: number;
}

/**
 * Finds unreachable members within a second or two. Regular probes are slower, because they test one member at a time.
 * Without this sweep, the minority side of a partition would still assume that it had a quorum long after the majority
 * side had acted. Each agent has one shared instance of this class.
 */
export class ReachabilitySweep {
  /** The cheaper alternative to a sweep, for the guards. */
  readonly samples: SamplePings;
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
    this.samples = new SamplePings(ping);
    this.#ping = ping;
    this.#indirectlyReachable = indirectlyReachable;
  }

  /**
   * Pings all live members except `self`, unless a sweep just ran. Returns the members that have missed too many pings.
   * Beyond `MAX_PINGED_MEMBERS`, the result is extrapolated.
   */
  sweep(now: Millis, self: string, members: readonly MemberInfo[]): ReadonlySet<string> {
    if (now - this.#sweptAt < PING_INTERVAL_MS) return this.#absent;
    if (now - this.#sweptAt > STALE_MS) this.#targets.clear();
    this.#sweptAt = now;
    const live = this.peers(self, members);
    const order = live.length > MAX_PINGED_MEMBERS ? inDrawnOrder(live, '') : live;
    const names = new Set(order.slice(0, MAX_PINGED_MEMBERS));
    for (const name of this.#targets.keys()) if (!names.has(name)) this.#targets.delete(name);
    for (const name of names) {
      this.#targets.getOrInsert(name, { missed: 0 });
    }
    const absent = [...this.#targets].flatMap(([name, target]) => (isAbsent(target) ? [name] : []));
    const others = order.slice(MAX_PINGED_MEMBERS);
    const presumedAbsent = others.slice(
      0,
      Math.round((others.length * absent.length) / Math.max(1, names.size)),
    );
    this.#absent = new Set([...absent, ...presumedAbsent]);
    for (const [name, target] of this.#targets) {
      target.missed += 1;
      this.#ping(name, () => {
        target.missed = 0;
      });
    }
    return this.#absent;
  }

  /** The members that are expected to answer a ping. */
  peers(self: string, members: readonly MemberInfo[]): readonly string[] {
    const indirectlyReachable = this.#indirectlyReachable();
    return members
      .filter(({ name, status }) => status === 'alive' && name !== self && !indirectlyReachable.has(name))
      .map(({ name }) => name);
  }
}

function isAbsent({ missed }: PingTarget): boolean {
  return missed >= MAX_MISSED_PINGS;
}

/**
 * Sorts names by their hash. The first names in the result form a stable sample that does not depend on where the
 * members are located. Each `salt` gives another order.
 */
export function inDrawnOrder(names: readonly string[], salt: string): readonly string[] {
  const drawn = names.map((name) => ({ name, at: hashName(name + salt, FNV_OFFSET) }));
  return drawn.sort((a, b) => a.at - b.at).map(({ name }) => name);
}
