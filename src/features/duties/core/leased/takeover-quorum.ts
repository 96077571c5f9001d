import type { Millis } from '../../../../base/machine.ts';
import { isEphemeral } from '../../../../events/ephemeral.ts';
import { MAX_PINGED_MEMBERS, type Ping } from '../../../../view-policy/sample-pings.ts';
import type { ClusterState, DutyRule } from '../ownership.ts';
import { type Census, hasQuorum } from '../quorum.ts';
import type { Holder } from './holders.ts';
import { BEATS_PER_LEASE } from './signals.ts';

const NEVER: Millis = Number.POSITIVE_INFINITY;

/** The pings that follow one overdue heartbeat. */
interface Round {
  /** The end of the lease that the heartbeat would have renewed. */
  readonly leaseEndsAt: Millis;
  readonly answered: Set<string>;
  /** The members that have not answered, in the order in which they are pinged next. */
  readonly unanswered: Set<string>;
  pingAt: Millis;
  isConfirmed: boolean;
}

/**
 * Tells a failed owner from an isolated standby, for a lease without voters. Both look the same to the standby, and the
 * lease ends before gossip detects a partition. So once heartbeats are overdue, only the members that have answered a
 * ping since then count towards the quorum. After `grace`, gossip has caught up, and the ordinary count applies again.
 */
export class TakeoverQuorum {
  readonly #ping: Ping;
  #round: Round | undefined;
  #deadline = NEVER;

  constructor(ping: Ping) {
    this.#ping = ping;
  }

  /** When to call `update` again. The caller must also call it after each answer. */
  get nextDeadline(): Millis {
    return this.#deadline;
  }

  /**
   * Sends the pings that are due. Returns the members that count now, or undefined if the ordinary count applies.
   * @param holders the last leases of other members, including those that have run out
   */
  update(now: Millis, rule: DutyRule, cluster: ClusterState, holders: readonly Holder[]): Census | undefined {
    const overdueAt = (until: Millis): Millis => until - rule.leaseMs / 2;
    const ends = holders
      .filter(({ phase, until }) => phase !== 'free' && now < until + rule.graceMs)
      .map(({ until }) => until);
    this.#deadline = Math.min(...ends.map(overdueAt).filter((at) => at > now));
    const overdue = ends.filter((until) => overdueAt(until) <= now);
    if (overdue.length === 0) {
      this.#round = undefined;
      return undefined;
    }
    const round = this.#roundFor(Math.max(...overdue), cluster);
    if (round.isConfirmed) return undefined;
    const census = censusOf(round.answered, cluster);
    round.isConfirmed = hasQuorum(rule, census);
    if (round.isConfirmed) return undefined;
    if (now >= round.pingAt) {
      round.pingAt = now + rule.leaseMs / BEATS_PER_LEASE;
      this.#pingUnanswered(round);
    }
    this.#deadline = Math.min(this.#deadline, round.pingAt);
    return census;
  }

  #roundFor(leaseEndsAt: Millis, { self, members }: ClusterState): Round {
    if (this.#round?.leaseEndsAt !== leaseEndsAt)
      this.#round = {
        leaseEndsAt,
        answered: new Set([self]),
        unanswered: new Set(),
        pingAt: 0,
        isConfirmed: false,
      };
    const round = this.#round;
    if (!round.isConfirmed)
      for (const { name, status } of members)
        if (status === 'alive' && !round.answered.has(name)) round.unanswered.add(name);
    return round;
  }

  #pingUnanswered({ answered, unanswered }: Round): void {
    for (const name of [...unanswered].slice(0, MAX_PINGED_MEMBERS)) {
      unanswered.delete(name);
      unanswered.add(name);
      this.#ping(name, () => {
        unanswered.delete(name);
        answered.add(name);
      });
    }
  }
}

/** Counts the reachable members that have not answered as missing. */
function censusOf(answered: ReadonlySet<string>, { members, cluster }: ClusterState): Census {
  const known = new Set(cluster.missing.map(({ name }) => name));
  const silent = members
    .filter(({ name, status }) => status === 'alive' && !answered.has(name) && !known.has(name))
    .map((member) => ({
      name: member.name,
      isEphemeral: isEphemeral(member),
      duties: undefined,
      isOverdue: false,
    }));
  return {
    ...cluster,
    reachable: cluster.reachable - silent.length,
    permanent: cluster.permanent - silent.filter((member) => !member.isEphemeral).length,
    missing: [...cluster.missing, ...silent],
  };
}
