import type { Millis } from '../base/machine.ts';
import { FNV_OFFSET, hashName } from '../base/name-hash.ts';
import type { MemberInfo } from '../events/event.ts';

/** Between two calls, however many ask for one. */
const SWEEP_INTERVAL_MS: Millis = 500;
/** So many calls in a row without an answer: the network may lose one. */
const MAX_MISSED_PINGS = 3;
/** Without a call for this long, what is known of earlier ones is of no use. */
const STALE_MS: Millis = 5_000;
/** Members called at one time. In a larger cluster they speak for the others. */
const MAX_PINGED_MEMBERS = 500;

/** Asks a live member for a sign of life; `answered` is called at most once. */
export type Ping = (name: string, answered: () => void) => void;

type Names = Pick<ReadonlySet<string>, 'has'>;

interface PingTarget {
  /** Calls in a row without an answer. */
  missed: number;
  /** When the last call was made that was answered. */
  ackedAt: Millis;
}

/**
 * Finds out within a second or two who cannot be reached. Probes find that of one member after the other: the small side of a
 * partition would believe in its quorum until the other side has long acted. An agent has one, and whoever needs it calls.
 */
export class ReachabilitySweep {
  readonly #ping: Ping;
  readonly #indirectlyReachable: () => Names;
  readonly #targets = new Map<string, PingTarget>();
  #sweptAt: Millis = Number.NEGATIVE_INFINITY;
  #absent: ReadonlySet<string> = new Set();

  /** @param detours who is known to be there and not to answer this node: they are not called */
  constructor(ping: Ping, indirectlyReachable: () => Names = () => new Set()) {
    this.#ping = ping;
    this.#indirectlyReachable = indirectlyReachable;
  }

  /** Calls all live members but `self`, unless that was just done. Returns the names of those who have missed too many calls. */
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

  /** Whether everybody has answered since then, or a moment before, or is known to be absent. */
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

/** Always the same one, which has nothing to do with where members are. */
function inDrawnOrder(names: readonly string[]): readonly string[] {
  const drawn = names.map((name) => ({ name, at: hashName(name, FNV_OFFSET) }));
  return drawn.sort((a, b) => a.at - b.at).map(({ name }) => name);
}
