import type { Millis } from '../../../src/base/machine.ts';
import type { CrashOutcome } from '../../../src/sim/cluster/disk.ts';
import type { NetworkConditions } from '../../../src/sim/world/network/conditions.ts';
import type { WorldLimits } from '../../../src/sim/world/world.ts';
import type { ProfileName } from '../../../src/swim/config.ts';

/**
 * A fault or an operator's command. Nodes are identified by name. An action that is impossible when it is due
 * is skipped.
 */
export type Action =
  | { readonly type: 'weather'; readonly weather: Partial<NetworkConditions>; readonly forMs: Millis }
  | {
      readonly type: 'partition';
      readonly kind: 'separate' | 'deafen' | 'mute';
      readonly nodes: readonly string[];
      readonly forMs: Millis;
    }
  | { readonly type: 'clog'; readonly from: string; readonly to: string; readonly forMs: Millis }
  | { readonly type: 'pause'; readonly node: string; readonly forMs: Millis }
  /** Rate 0 is a stall. */
  | { readonly type: 'clock-rate'; readonly node: string; readonly rate: number; readonly forMs: Millis }
  | { readonly type: 'clock-step'; readonly node: string; readonly ms: Millis }
  | {
      readonly type: 'crash';
      readonly node: string;
      readonly disk: CrashOutcome;
      readonly powerLoss: boolean;
      /** If absent, the node never restarts. */
      readonly restartAfterMs?: Millis;
      readonly newAddress: boolean;
    }
  /** The node leaves gracefully. It may return later, optionally at a new address. */
  | {
      readonly type: 'leave';
      readonly node: string;
      readonly returnAfterMs?: Millis;
      readonly newAddress?: boolean;
    }
  /** A new node joins. */
  | { readonly type: 'arrive'; readonly node: string }
  /** An operator force-leaves a dead node. */
  | { readonly type: 'force-leave'; readonly by: string; readonly node: string }
  | { readonly type: 'user-event'; readonly node: string; readonly count: number; readonly bytes: number }
  | {
      readonly type: 'query';
      readonly node: string;
      readonly only: readonly string[];
      readonly relayFactor: number;
    }
  | { readonly type: 'tags'; readonly node: string; readonly tags: Readonly<Record<string, string>> }
  /** An operator installs an additional key, without making it the primary key. */
  | { readonly type: 'install-key'; readonly node: string };

/** An action and its time, relative to the start of the fault phase. */
export interface Step {
  readonly at: Millis;
  readonly action: Action;
}

/** A whole run as plain data, so that it can be serialized as JSON, shrunk and replayed. */
export interface Scenario {
  readonly seed: number;
  /** The initial number of nodes, which are named n1…nN. */
  readonly size: number;
  readonly profile: ProfileName;
  readonly encrypted: boolean;
  /** Serf protocol versions, assigned to the nodes round-robin. */
  readonly protocols: readonly number[];
  /** The buffer sizes of the network and the kernels. The defaults are realistic. */
  readonly limits?: WorldLimits;
  /** The maximum number of queued broadcasts of each kind. */
  readonly maxQueueDepth: number;
  readonly chaosMs: Millis;
  readonly steps: readonly Step[];
  /** The checks to run after the recovery, in addition to an event and a query. */
  readonly finale: readonly Finale[];
}

/**
 * - `leave`: a node leaves.
 * - `move`: a node leaves, and returns at another address.
 * - `slander`: an operator force-leaves a live node.
 * - `restart`: a node restarts from its snapshot alone.
 * - `rotate`: the keys are rotated.
 * - `events`: the events sent during the faults reach all nodes.
 */
export type Finale = 'leave' | 'move' | 'slander' | 'restart' | 'rotate' | 'events';

/** Returns the names of all nodes in a scenario, starting with the initial nodes. */
export function nodesOf(scenario: Pick<Scenario, 'size' | 'steps'>): string[] {
  const names = Array.from({ length: scenario.size }, (_, i) => `n${i + 1}`);
  for (const { action } of scenario.steps) if (action.type === 'arrive') names.push(action.node);
  return names;
}
