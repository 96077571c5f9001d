import type { Millis } from '../../base/machine.ts';
import type { CrashOutcome } from '../cluster/disk.ts';
import type { SimNodeConfig } from '../cluster/node-config.ts';
import type { NetworkConditions } from '../world/network/conditions.ts';

/** The nodes that a step affects: a count, a share, or a list. */
export type NodeSelector =
  | { readonly type: 'count'; readonly count: number }
  /** A fraction (0..1) of the running nodes, rounded to at least one node. */
  | { readonly type: 'share'; readonly share: number }
  | { readonly type: 'names'; readonly names: readonly string[] };

/** The direction that a partition blocks, as seen from the separated nodes: both, inbound or outbound. */
export type PartitionKind = 'both' | 'in' | 'out';

/** The action of a step. The action is undone after `forMs`. If `forMs` is absent, the action is permanent. */
export type PlanAction =
  | {
      readonly type: 'kill';
      readonly who: NodeSelector;
      readonly powerLoss: boolean;
      readonly disk: CrashOutcome;
    }
  /** Starts dead nodes again. */
  | { readonly type: 'restart'; readonly who: NodeSelector }
  | { readonly type: 'pause'; readonly who: NodeSelector; readonly forMs?: Millis }
  | { readonly type: 'resume'; readonly who: NodeSelector }
  | {
      readonly type: 'partition';
      readonly who: NodeSelector;
      readonly name: string;
      readonly kind: PartitionKind;
      readonly forMs?: Millis;
    }
  /** Ends the named partition, or all partitions if no name is given. */
  | { readonly type: 'heal'; readonly name?: string }
  | { readonly type: 'weather'; readonly conditions: Partial<NetworkConditions>; readonly forMs?: Millis }
  | {
      readonly type: 'event';
      readonly count: number;
      readonly bytes: number;
      readonly everyMs: Millis;
      /** The node that sends the events. If this field is absent, each event is sent from a random node. */
      readonly from?: string;
    }
  | { readonly type: 'leave'; readonly who: NodeSelector }
  /** Adds new nodes. */
  | { readonly type: 'join'; readonly count: number };

/** An action and its start time. The time is measured from the moment at which the cluster has formed and is quiet. */
export interface PlanStep {
  readonly at: Millis;
  readonly action: PlanAction;
}

/** A whole simulation as plain data. The same plan always gives an identical run. */
export interface Plan {
  /** The random seed, a 32-bit integer. */
  readonly seed: number;
  /** The initial number of nodes, which are named n1…nN. */
  readonly nodes: number;
  readonly config: SimNodeConfig;
  /** The network conditions once the cluster has formed. */
  readonly conditions: Partial<NetworkConditions>;
  /** The steps, sorted by time. */
  readonly steps: readonly PlanStep[];
  /**
   * How long to run after the cluster has formed. If absent, the run ends at convergence or after a timeout.
   */
  readonly durationMs?: Millis;
}

/** The node limit, including nodes that join later. Memory use grows with the number of node pairs. */
export const MAX_NODES = 20_000;
/** The maximum number of steps in a plan. The same limit applies to the number of user events in one step. */
export const MAX_STEPS = 1_000;
export const MAX_EVENTS = 10_000;
/** The upper limit for every virtual time and duration: one day. */
export const MAX_TIME_MS: Millis = 86_400_000;

/** Returns the time at which a step ends. A step ends when its action is undone or its last event is sent. */
export function stepEnd({ at, action }: PlanStep): Millis {
  if (action.type === 'event') return at + (action.count - 1) * action.everyMs;
  return at + ('forMs' in action ? (action.forMs ?? 0) : 0);
}

/** Returns the total number of nodes in a plan, including nodes that join later. */
export function capacityOf(plan: Plan): number {
  return plan.steps.reduce(
    (sum, { action }) => sum + (action.type === 'join' ? action.count : 0),
    plan.nodes,
  );
}
