import type { Millis } from '../../../base/machine.ts';
import { EPHEMERAL_TIMEOUT_MS, isEphemeral, mayRemoveEphemeral } from '../../../events/ephemeral.ts';
import type { MemberInfo } from '../../../events/event.ts';
import type { ClusterFacts } from '../../../view-policy/types.ts';

/** The maximum number of members that are remembered. In a larger cluster, the quorum is approximate. */
const MAX_RECENT_MEMBERS = 100_000;

export interface ClusterSize {
  /** The number of members alive now, including this node and suspected members. */
  readonly alive: number;
  /** How many of the `alive` members are suspected of having failed. */
  readonly suspected: number;
  /** The number of members that have failed and may come back. */
  readonly failed: number;
  /** True if no traffic has arrived from any member for longer than is normal for a live member. */
  readonly silent: boolean;
  /** The number of members that are alive or were alive recently. Members that left gracefully are not counted. */
  readonly largest: number;
  /** The members that are not ephemeral. Set only if the cluster has members of both kinds. */
  readonly permanent?: QuorumCount;
}

export interface QuorumCount {
  readonly reachable: number;
  readonly total: number;
}

/**
 * Counts the members for a quorum. Ephemeral hosts count neither while they are alive nor afterwards. If only the absent
 * ones were left out, both sides of a partition could have a quorum.
 */
export function quorumCount({ alive, suspected, silent, largest, permanent }: ClusterSize): QuorumCount {
  return permanent ?? { reachable: silent ? Math.min(1, alive) : alive - suspected, total: largest };
}

/**
 * The recently seen members, in the format in which the agent saves these members across restarts. Each entry
 * holds a member's name, the time since the member was last seen alive, and the member's address.
 */
export type RecentlySeen = readonly (readonly [
  name: string,
  agoMs: Millis,
  place?: string,
  isEphemeral?: true,
])[];

/** Parses saved entries and adds `olderMs` to their ages. Malformed entries are skipped. */
export function parseRecentlySeen(found: readonly unknown[], olderMs: Millis): RecentlySeen {
  return found.flatMap((entry): RecentlySeen => {
    const [name, agoMs, place, isEphemeral] = Array.isArray(entry) ? (entry as unknown[]) : [];
    if (typeof name !== 'string' || typeof agoMs !== 'number') return [];
    if (typeof place === 'string' && isEphemeral === true) return [[name, agoMs + olderMs, place, true]];
    return [typeof place === 'string' ? [name, agoMs + olderMs, place] : [name, agoMs + olderMs]];
  });
}

interface Seen {
  /** The time when the member was last seen alive. */
  readonly at: Millis;
  /** The member's address and port as a string. */
  readonly place: string | undefined;
  /** The raw address from which `place` was formatted. */
  readonly addr?: Uint8Array;
  readonly port?: number;
  readonly isEphemeral: boolean;
}

/**
 * Remembers recent members, to distinguish a partition from a cluster that was always small. A renamed member is
 * counted once.
 */
export class RecentMembers {
  /** Keyed by name, most recently seen last. */
  readonly #seen = new Map<string, Seen>();
  /** The name last seen at each address. */
  readonly #names = new Map<string, string>();

  /** Restores the members that this agent had seen before it restarted. */
  restore(now: Millis, seen: RecentlySeen): void {
    const oldestFirst = [...seen].sort(([, a], [, b]) => b - a);
    for (const [name, agoMs, place, isEphemeral = false] of oldestFirst)
      this.#put(name, { at: now - agoMs, place, isEphemeral });
  }

  recentlySeen(now: Millis): RecentlySeen {
    return [...this.#seen].map(([name, { at, place, isEphemeral }]) => {
      const agoMs = Math.max(0, now - at);
      if (place !== undefined && isEphemeral) return [name, agoMs, place, true];
      return place === undefined ? [name, agoMs] : [name, agoMs, place];
    });
  }

  /**
   * Updates the recent members from the unfiltered member list. Forgets members that have not been alive within the
   * window.
   */
  observe(
    now: Millis,
    facts: Pick<ClusterFacts, 'members' | 'suspects' | 'silent'> & { readonly self?: string },
    windowMs: Millis,
  ): ClusterSize {
    let alive = 0;
    let suspected = 0;
    let failed = 0;
    for (const member of facts.members) {
      const { name, status } = member;
      if (status === 'failed') failed += 1;
      if (status === 'alive') {
        alive += 1;
        if (facts.suspects.has(name)) suspected += 1;
        const { addr, port } = member;
        this.#put(name, {
          at: now,
          place: this.#addressOf(member),
          addr,
          port,
          isEphemeral: isEphemeral(member),
        });
      } else if (status !== 'failed') this.#forget(name);
    }
    for (const [name, { at }] of this.#seen) {
      if (now - at <= windowMs && this.#seen.size <= MAX_RECENT_MEMBERS) break;
      this.#forget(name);
    }
    this.#forgetRemoved(now, facts.members);
    const size = {
      alive,
      suspected,
      failed,
      silent: facts.silent,
      largest: Math.max(alive, this.#seen.size),
    };
    const permanent = [...this.#seen.values()].filter((seen) => !seen.isEphemeral).length;
    if (permanent === 0 || permanent === this.#seen.size) return size;
    const reachable = facts.members
      .filter((member) => member.status === 'alive' && !isEphemeral(member))
      .filter(({ name }) => (facts.silent ? name === facts.self : !facts.suspects.has(name))).length;
    return { ...size, permanent: { reachable, total: permanent } };
  }

  /** Forgets the ephemeral hosts that were removed from the member list. */
  #forgetRemoved(now: Millis, members: readonly MemberInfo[]): void {
    const due = [...this.#seen].filter(
      ([, seen]) => seen.isEphemeral && now - seen.at >= EPHEMERAL_TIMEOUT_MS,
    );
    if (due.length === 0 || !mayRemoveEphemeral(members)) return;
    for (const [name] of due) this.#forget(name);
  }

  #put(name: string, seen: Seen): void {
    const { place } = seen;
    // Delete the entry before setting it again, so that the map stays ordered from oldest to newest.
    this.#seen.delete(name);
    this.#seen.set(name, seen);
    if (place === undefined) return;
    const before = this.#names.get(place);
    if (before === name) return;
    this.#names.set(place, name);
    // Forget the member that previously had this address, unless that member has moved to another address.
    if (before !== undefined && this.#seen.get(before)?.place === place) this.#seen.delete(before);
  }

  #forget(name: string): void {
    const { place } = this.#seen.get(name) ?? {};
    this.#seen.delete(name);
    if (place !== undefined && this.#names.get(place) === name) this.#names.delete(place);
  }

  /**
   * Formats the address only if the address may have changed. This saves time, because there may be thousands of
   * members.
   */
  #addressOf({ name, addr, port }: MemberInfo): string {
    const known = this.#seen.get(name);
    const isSame = known?.addr === addr && known.port === port;
    return isSame && known.place !== undefined ? known.place : `${addr.join('.')} ${port}`;
  }
}
