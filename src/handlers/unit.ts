import type { HandlerStatus } from '../api/handlers.ts';
import { messageOf } from '../base/errors.ts';
import { type ClusterEvent, describeEvent } from '../events/event.ts';
import type { ChannelPool } from '../process/channels.ts';
import type { Environment } from '../system/programs.ts';
import {
  AGENT_STOPPING,
  type HandlerContext,
  type HandlerLimits,
  type HandlerRun,
  plainOutcome,
  type RunOutcome,
} from './context.ts';
import type { RunHistory, RunStart } from './record/history.ts';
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

export interface UnitParts {
  readonly context: HandlerContext;
  readonly limits: HandlerLimits;
  readonly pool: ChannelPool;
  readonly history: RunHistory;
  /** A copy of the agent's environment, taken at startup because reading `process.env` for every run is slow. */
  readonly inherited: Environment;
}

/**
 * Starts a run, and records the run's start and end in the run history. The run can be stopped even before it has
 * started. Never rejects.
 */
export function recordedRun(
  history: RunHistory,
  start: RunStart,
  begin: () => HandlerRun | Promise<HandlerRun>,
): HandlerRun {
  const { id, saved } = history.begin(start);
  let run: HandlerRun | undefined;
  let stopped: { readonly graceMs: number; readonly reason: string } | undefined;
  const stopIfRequested = (): void => stopped && run?.stop(stopped.graceMs, stopped.reason);
  const execute = async (): Promise<RunOutcome> => {
    await saved;
    if (stopped !== undefined) return plainOutcome(false, `not started because ${stopped.reason}`);
    run = await begin();
    stopIfRequested();
    return await run.done;
  };
  const note = (outcome: RunOutcome): RunOutcome => {
    history.end(start.handler, id, outcome);
    return outcome;
  };
  const done = execute().then(note, (error: unknown) => note(plainOutcome(false, messageOf(error))));
  return {
    done,
    stop(graceMs, reason = AGENT_STOPPING) {
      stopped = { graceMs, reason };
      stopIfRequested();
    },
  };
}
