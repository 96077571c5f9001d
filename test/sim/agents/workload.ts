import type { Adapters } from '../../../src/agent/start/system-adapters.ts';
import type { Millis } from '../../../src/base/machine.ts';
import type { MemberEvent } from '../../../src/events/event.ts';
import type { Agent, AgentEnd } from './agent.ts';
import type { FaultName } from './faults.ts';
import type { Host } from './host.ts';
import type { Stage } from './stage.ts';

/** A fault or an operator's command. The host's agent is awake. A fault ends automatically after `forMs`. */
export type Action = (host: Host, forMs: Millis) => void;

/**
 * Uses one feature and checks its invariants, which it reports with `stage.fail`. The function that creates a workload
 * adds the feature to each `host.config` and the feature's scripts to `stage.scripts`.
 */
export interface Workload {
  /** What operators do, and faults that concern only this feature, such as a failing check. */
  readonly commands?: Readonly<Record<string, Action>>;
  /** The parts of an agent's adapters that this workload replaces. */
  adapters?(agent: Agent): Partial<Adapters>;
  /** The fields that this workload adds to the result of `createHostFeatures`, such as a fake renderer. */
  hostFeatures?(agent: Agent, ...args: Parameters<Adapters['createHostFeatures']>): object;
  /** False if the feature's guarantees do not cover this fault now. The fault is then skipped. */
  allows?(fault: FaultName, host: Host): boolean;
  /** The host on which a fault is most interesting, such as the owner of a duty. */
  favorite?(): Host | undefined;
  /** Called before a fault is applied. */
  onFault?(fault: FaultName, host: Host, forMs: Millis): void;
  /** Called when an agent has started, also after `reeve restart`. */
  onStart?(agent: Agent): void;
  onEnd?(agent: Agent, how: AgentEnd): void;
  /** Called on a host with handlers, before they are offered the event. */
  onMemberEvent?(agent: Agent, event: MemberEvent): void;
  onLog?(agent: Agent, level: string, text: string): void;
  /** Called after every event, so it must be cheap. */
  check?(): void;
  /** False until the faults may begin. All members know each other by then. */
  isReady?(): boolean;
  /** Called once, when all faults have ended. */
  onHealed?(): void;
  /**
   * Polled after the faults have ended. Returns the invariant that is not satisfied yet, which counts as violated if the
   * time for recovery runs out.
   */
  unsettled?(): { readonly check: string; readonly text: string } | undefined;
  /** Makes the last checks, after every workload has settled. May run the world with `runToEnd`. */
  finish?(): void | Promise<void>;
}

export type CreateWorkload = (stage: Stage) => Workload;
