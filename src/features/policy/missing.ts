import type { Millis } from '../../base/machine.ts';
import type { GuardConfig } from './config.ts';
import type { ClusterFacts } from './governor-types.ts';

/**
 * For this long after any member fails, this node treats unanswered pings as a sign of a partition. During this time, a
 * member that does not answer this node's pings counts as suspected. If that member is still alive afterwards, then
 * other nodes can reach the member, and only the network path from this node is broken.
 */
const SWEEP_WINDOW_MS: Millis = 60_000;

/**
 * Detects whether one failure is the start of a partition. In a partition, members are declared failed one by one. This
 * node therefore pings all other members before a guard allows the first removal.
 */
export class Missing {
  #failed: ReadonlySet<string> = new Set();
  #failedAt: Millis = Number.NEGATIVE_INFINITY;
  #sweep: ClusterFacts['reachability'] | undefined;

  /** Returns the cluster facts with unreachable members added to the suspects. */
  observe(now: Millis, facts: ClusterFacts, self: string, guards: GuardConfig): ClusterFacts {
    const failed = new Set(facts.members.flatMap(({ name, status }) => (status === 'failed' ? [name] : [])));
    if ([...failed].some((name) => !this.#failed.has(name))) this.#failedAt = now;
    this.#failed = failed;
    const isSweeping = usesSuspicions(guards) && now - this.#failedAt <= SWEEP_WINDOW_MS;
    this.#sweep = isSweeping ? facts.reachability : undefined;
    const absent = this.#sweep?.sweep(now, self, facts.members);
    if (absent === undefined || absent.size === 0) return facts;
    return { ...facts, suspects: new Set([...facts.suspects, ...absent]) };
  }

  /**
   * True while the ping sweep is incomplete. The sweep is complete when it has a result for every member: either the
   * member has responded since the last failure, or the member is unreachable. A sweep takes at most a second or two.
   */
  get isOpen(): boolean {
    return this.#sweep?.isOver(this.#failedAt) === false;
  }
}

function usesSuspicions({ maxRemoved, requireQuorum, holdWhenIsolated }: GuardConfig): boolean {
  return maxRemoved !== undefined || requireQuorum > 0 || holdWhenIsolated;
}
