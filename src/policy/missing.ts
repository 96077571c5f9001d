import type { Millis } from '../base/machine.ts';
import type { GuardConfig } from './config.ts';
import type { ClusterFacts } from './governor-types.ts';

/**
 * After a failure, members that do not answer this node count as suspected for so long. Whoever others still hear then is
 * there, and only the way to it is broken.
 */
const SWEEP_WINDOW_MS: Millis = 60_000;

/**
 * Where one member fails, many may be missing: those on the other side of a partition are called failed one by one. Before a
 * guard lets the first one go, all others are called.
 */
export class Missing {
  #failed: ReadonlySet<string> = new Set();
  #failedAt: Millis = Number.NEGATIVE_INFINITY;
  #sweep: ClusterFacts['reachability'] | undefined;

  /** The cluster, with those who do not answer among the suspects. */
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

  /** Some have neither answered since the last failure nor missed enough calls: that takes a second or two at most. */
  get isOpen(): boolean {
    return this.#sweep?.isOver(this.#failedAt) === false;
  }
}

/** Whether suspicions matter to a guard. */
function usesSuspicions({ maxRemoved, requireQuorum, holdWhenIsolated }: GuardConfig): boolean {
  return maxRemoved !== undefined || requireQuorum > 0 || holdWhenIsolated;
}
