import type { Millis } from '../base/machine.ts';
import type { GuardConfig } from './config.ts';
import type { Verdict } from './guard-evaluator.ts';
import type { Margin } from './guards.ts';
import { inDrawnOrder } from './reachability.ts';
import type { SamplePings } from './sample-pings.ts';
import type { ClusterFacts } from './types.ts';

/**
 * For this long after any member fails, this node treats unanswered pings as a sign of a partition. During this time, a
 * member that does not answer this node's pings counts as suspected. If that member is still alive afterwards, then
 * other nodes can reach the member, and only the network path from this node is broken.
 */
const PING_WINDOW_MS: Millis = 60_000;

/**
 * A sample is so large that the smallest partition that violates a guard would, on average, cut off this many of its
 * members. That is 20 members for a limit of 50%, and all members for a limit of fewer than ten.
 */
const EXPECTED_MISSES = 10;
/** Each member that does miss a ping adds to that number, so the sample grows until the result is clear. */
const GROWTH_PER_MISS = 2;
const MAX_SHARE = 0.5;

const NOBODY: ReadonlySet<string> = new Set();

/**
 * Detects whether one failure is the start of a partition. In a partition, members are declared failed one by one. This
 * node therefore pings a sample of the other members before a guard allows a removal.
 */
export class Missing {
  #failed = NOBODY;
  #released = NOBODY;
  #peers = NOBODY;
  #unreachable = NOBODY;
  #failedAt: Millis = Number.NEGATIVE_INFINITY;
  #releasedAt: Millis = Number.NEGATIVE_INFINITY;
  #pings: SamplePings | undefined;
  #sample: readonly string[] = [];

  /** Returns the cluster facts with unreachable members added to the suspects. */
  observe(now: Millis, facts: ClusterFacts, self: string, guards: GuardConfig): ClusterFacts {
    const { members, reachability } = facts;
    const failed = new Set(members.filter(({ status }) => status === 'failed').map(({ name }) => name));
    if (hasNew(failed, this.#failed)) this.#failedAt = now;
    this.#failed = failed;
    const isPinging = usesSuspicions(guards) && now - this.#failedAt <= PING_WINDOW_MS;
    this.#pings = isPinging ? reachability.samples : undefined;
    this.#peers = isPinging ? new Set(reachability.peers(self, members)) : NOBODY;
    this.#unreachable = this.#pings?.update(now, this.#peers) ?? NOBODY;
    if (!this.hasUnreachable) return facts;
    return { ...facts, suspects: new Set([...facts.suspects, ...this.#unreachable]) };
  }

  /** Pings the members on which a verdict depends: once after each failure, and once before a hold's entries are removed. */
  verify(now: Millis, self: string, verdict: Verdict): void {
    const released = new Set(verdict.released.map(({ name }) => name));
    if (hasNew(released, this.#released)) this.#releasedAt = now;
    this.#released = released;
    const pings = this.#pings;
    this.#sample = pings ? verdict.margins.flatMap((margin) => this.#draw(margin, self, pings)) : [];
    pings?.ping(now, this.#sample, this.#since);
  }

  /** True until each member of the sample has responded or is unreachable. */
  get isOpen(): boolean {
    return this.#sample.some((name) => this.#pings?.hasResult(name, this.#since) === false);
  }

  get hasUnreachable(): boolean {
    return this.#unreachable.size > 0;
  }

  /** When to repeat the unanswered pings. */
  get nextDeadline(): Millis {
    return this.#pings !== undefined && this.#sample.length > 0 ? this.#pings.nextDeadline : Infinity;
  }

  get #since(): Millis {
    return Math.max(this.#failedAt, this.#releasedAt);
  }

  #draw({ nodes, spare }: Margin, self: string, pings: SamplePings): readonly string[] {
    const names = [...new Set(nodes)].filter((name) => this.#peers.has(name));
    const misses = names.filter((name) => pings.missed(name) > 0).length;
    const share = spare < 0 ? MAX_SHARE : Math.min(MAX_SHARE, (spare + 1) / nodes.length);
    return inDrawnOrder(names, self).slice(
      0,
      Math.ceil((EXPECTED_MISSES + GROWTH_PER_MISS * misses) / share),
    );
  }
}

function hasNew(names: ReadonlySet<string>, known: ReadonlySet<string>): boolean {
  return [...names].some((name) => !known.has(name));
}

function usesSuspicions({ maxRemoved, requireQuorum, holdWhenIsolated }: GuardConfig): boolean {
  return maxRemoved !== undefined || requireQuorum > 0 || holdWhenIsolated;
}
