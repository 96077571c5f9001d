import type { Millis } from '../../../src/base/machine.ts';
import type { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import { addressCheck } from './addresses.ts';
import { type Check, type CheckMaker, VIOLATIONS_LIMIT, type Violation } from './check.ts';
import { incarnationsCheck } from './incarnations.ts';
import { boundsCheck, lamportCheck } from './machines.ts';
import { eventOrderCheck, foldCheck, leaverCheck, selfCheck } from './members.ts';
import { oncePerEventCheck } from './messages.ts';
import { userEventOrderCheck } from './user-event-order.ts';

/** The checks that need only a cluster, by name. */
export const CHECKS = {
  incarnations: incarnationsCheck,
  'event-order': eventOrderCheck,
  addresses: addressCheck,
  'events-add-up': foldCheck,
  'self-alive': selfCheck,
  'left-not-failed': leaverCheck,
  'event-once': oncePerEventCheck,
  'user-event-order': userEventOrderCheck,
  'lamport-clocks': lamportCheck,
  bounds: boundsCheck,
} as const satisfies Record<string, CheckMaker>;

/** Collects violations, and keeps only the first ones. */
export class Violations {
  readonly #found: Violation[] = [];
  readonly #now: () => Millis;
  #count = 0;

  constructor(now: () => Millis) {
    this.#now = now;
  }

  get found(): readonly Violation[] {
    return this.#found;
  }

  /** The total number of violations, including those that were not kept. */
  get count(): number {
    return this.#count;
  }

  add(check: string, text: string): void {
    this.#count += 1;
    if (this.#found.length < VIOLATIONS_LIMIT) this.#found.push({ at: this.#now(), check, text });
  }
}

/** Attaches checks to a cluster, and polls them every `everyMs` of virtual time. */
export function watchWith(cluster: SimCluster, checks: readonly Check[], everyMs: Millis): void {
  for (const check of checks) cluster.watch(check);
  const polled = checks.filter((check) => check.poll !== undefined);
  const look = (): void => {
    const lists = new Map(cluster.running.map((node) => [node, node.members()]));
    for (const check of polled) check.poll?.(cluster, (node) => lists.get(node) ?? []);
    cluster.world.after(everyMs, look);
  };
  cluster.world.after(everyMs, look);
}
