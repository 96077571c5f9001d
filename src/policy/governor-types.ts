import type { Millis } from '../base/machine.ts';
import type { GuardConfig, RetryConfig, WaitConfig } from './config.ts';
import type { Hold } from './guards.ts';
import type { ReachabilitySweep } from './reachability.ts';
import type { RecentlySeen, SeenCluster } from './recent-members.ts';
import type { View, ViewChange, ViewFilter } from './view.ts';

/** What goes into a governor and what comes out. */

/** Why an action is due. */
export type ActionReason = 'start' | 'change' | 'reload' | 'resync' | 'retry' | 'approve';

/** When a handler or renderer acts, and what holds it back. */
export interface ActingRules {
  readonly guards: GuardConfig;
  readonly wait: WaitConfig;
  readonly splayMs: Millis;
  /** How often to act without a change; 0 for never. */
  readonly resyncMs: Millis;
}

/** The settings of one handler or renderer. */
export interface GovernorOptions extends ActingRules {
  /** This node's name. */
  readonly self: string;
  /** The handler's or renderer's name. Together with the node's it decides the splay. */
  readonly name: string;
  readonly filter: ViewFilter;
  readonly retry: RetryConfig;
}

/** What the agent knows of the cluster at this moment. */
export interface ClusterFacts extends SeenCluster {
  /** Push/pulls completed with another member since the start. */
  readonly exchanges: number;
  /** No address is configured or remembered that could be joined. */
  readonly nobodyToJoin: boolean;
  /** Finds out who does not answer. */
  readonly reachability: ReachabilitySweep;
}

/** What to do now, with the whole view. */
export interface Action {
  readonly reason: ActionReason;
  readonly view: View;
  /** How the view differs from the last one that was acted on successfully. */
  readonly change: ViewChange;
  /** This node's own tags or address have changed since then. It need not be in the view. */
  readonly selfChanged: boolean;
  /** 1, or more when earlier attempts failed. */
  readonly attempt: number;
}

/** The state of a governor, for people. */
export interface GovernorStatus {
  /** `starting` before the first action, `waiting` while a change is debounced. */
  readonly state: 'starting' | 'idle' | 'waiting' | 'held' | 'running' | 'retrying';
  readonly view: View;
  /** Flapping nodes that are left out. */
  readonly damped: readonly string[];
  readonly holds: readonly Hold[];
  readonly heldSince: Millis | undefined;
  /** Members that are gone, and that whoever acts still has because of the holds. */
  readonly kept: readonly string[];
}

/** What guards should still know after a restart. */
export interface GuardState {
  /** Names in the view that was last acted on successfully. */
  readonly applied: readonly string[];
  readonly seen: RecentlySeen;
  /** How long ago this was known. */
  readonly agoMs: Millis;
}

/** What is kept on disk. */
export interface SavedGuardState extends GuardState {
  /** The renderer's file, and how many lines outside the block it had after the last render. */
  readonly foreign?: { readonly target: string; readonly lines: number } | undefined;
}

/** Keeps memories on disk. Handlers and renderers have one each. */
export interface GuardStateStore {
  restore(name: string): SavedGuardState | undefined;
  /** Undefined changes nothing. */
  keep(name: string, memory: SavedGuardState | undefined): void;
}
