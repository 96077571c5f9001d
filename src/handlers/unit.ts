import type { HandlerStatus } from '../api/handlers.ts';
import { type ClusterEvent, describeEvent } from '../events/event.ts';
import type { RunHistory } from '../system/scripts/history.ts';
import type { RunOutcome } from '../system/scripts/outcome.ts';
import type { ProgramParts, runSupervised } from '../system/scripts/program.ts';
import type { HandlerContext, HandlerLimits } from './context.ts';
import type { HandlerKind, SupervisedSpec } from './supervised.ts';

/** The interface between the runner and all kinds of handlers. */

/** What a handler would do with an event, determined without running the handler. */
export interface DryRun {
  /** A sentence that says whether the handler would run. */
  readonly verdict: string;
  readonly runs: boolean;
  /** The environment variables that the run would get in addition to those inherited from the agent. */
  readonly environment: Readonly<Record<string, string>>;
  readonly input: Uint8Array;
}

/** The configuration common to all handlers. A reload keeps a handler whose fingerprint is unchanged. */
export interface UnitSpec extends Pick<SupervisedSpec, 'name' | 'shown' | 'fingerprint'> {
  readonly kind: HandlerKind | 'script' | 'module';
}

/** Explains why a handler would not run: its filters reject the event, or no event was given. */
export function notConcerned(event: ClusterEvent | undefined): string {
  return event === undefined ? 'no event is given' : `its filters do not select this ${describeEvent(event)}`;
}

export interface HandlerUnit {
  readonly spec: UnitSpec;
  readonly status: HandlerStatus;
  /** Offers an event; the unit applies its own filters. Never blocks and never throws. */
  offer(event: ClusterEvent): void;
  /** Runs the handler on an earlier event or a test event. Resolves with undefined if no run took place. */
  again(
    event: ClusterEvent | undefined,
    cause: 'rerun' | 'test' | 'interrupted',
  ): Promise<RunOutcome | undefined>;
  dryRun(event: ClusterEvent | undefined): DryRun;
  /**
   * Allows one run that a guard is blocking. Returns false if no run is blocked. Units without guards do not have this
   * method.
   */
  approve?(): boolean;
  /** Stops accepting events and resolves when the remaining work is done. */
  finish(): Promise<void>;
  /** Drops queued events and pending retries, and lets active runs finish. No events are offered afterwards. */
  clear(): void;
  /** Terminates active runs: TERM, then KILL after the grace period. */
  stop(graceMs: number): void;
}

export interface UnitParts extends ProgramParts {
  readonly context: HandlerContext;
  readonly limits: HandlerLimits;
  readonly history: RunHistory;
  /** Replaces the programs of state handlers in the simulator. */
  readonly runProgram?: typeof runSupervised | undefined;
}
