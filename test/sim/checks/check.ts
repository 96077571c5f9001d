import type { Millis } from '../../../src/base/machine.ts';
import type { MemberInfo } from '../../../src/events/event.ts';
import type { SimCluster } from '../../../src/sim/cluster/cluster.ts';
import type { SimNode, Watcher } from '../../../src/sim/cluster/node.ts';

/** A violation of an invariant. */
export interface Violation {
  /** The virtual time of the violation. */
  readonly at: Millis;
  /** The name of the check. */
  readonly check: string;
  readonly text: string;
}

/** Reports a violation. */
export type Complain = (text: string) => void;

/** A protocol invariant that is monitored while a cluster runs. */
export interface Check extends Watcher {
  /**
   * Checks every running node. It is called often, and never from inside a state machine. `membersOf` reads
   * each member list once for all checks.
   */
  poll?(cluster: SimCluster, membersOf: (node: SimNode) => readonly MemberInfo[]): void;
}

export type CheckMaker = (complain: Complain, cluster: SimCluster) => Check;

/** The maximum number of violations kept per run. The first ones show the cause. */
export const VIOLATIONS_LIMIT = 50;
