import type { HandlerStatus } from '../api/handlers.ts';
import { messageOf } from '../base/errors.ts';
import { type ClusterEvent, describeEvent } from '../events/event.ts';
import type { Environment } from '../system/programs.ts';
import {
  type HandlerContext,
  type HandlerLimits,
  type HandlerRun,
  plainOutcome,
  type RunOutcome,
} from './context.ts';
import type { ChannelPool } from './process/channels.ts';
import type { RunHistory, RunStart } from './record/history.ts';
import type { HandlerKind, SupervisedSpec } from './supervised.ts';

/** What all kinds of handlers have in common, as the runner sees them. */

/** What a handler would do with an event: nothing is run for it. */
export interface DryRun {
  /** Whether it would run, in a sentence. */
  readonly verdict: string;
  readonly runs: boolean;
  /** Variables besides the inherited ones. */
  readonly environment: Readonly<Record<string, string>>;
  /** Standard input. */
  readonly input: Uint8Array;
}

/** What is known of any handler from its configuration; a reload leaves one of the same fingerprint as it is. */
export interface UnitSpec extends Pick<SupervisedSpec, 'name' | 'shown' | 'fingerprint'> {
  readonly kind: HandlerKind | 'script' | 'module';
}

/** Why a handler has nothing to do with an event, or with none. */
export function notConcerned(event: ClusterEvent | undefined): string {
  return event === undefined ? 'no event is given' : `its filters do not select this ${describeEvent(event)}`;
}

/** One handler under supervision. */
export interface HandlerUnit {
  readonly spec: UnitSpec;
  readonly status: HandlerStatus;
  /** An event arrived; the unit decides whether it is concerned. Never waits, never throws. */
  offer(event: ClusterEvent): void;
  /** Runs on an event once more, out of turn; undefined when the run did not come about. */
  again(
    event: ClusterEvent | undefined,
    cause: 'rerun' | 'test' | 'interrupted',
  ): Promise<RunOutcome | undefined>;
  dryRun(event: ClusterEvent | undefined): DryRun;
  /** Lets what is held go ahead once; false when nothing is. Absent where nothing ever is. */
  approve?(): boolean;
  /** Takes no more events and ends once its work is done; resolves then. */
  finish(): Promise<void>;
  /** Drops what waits, also for another try, and lets what runs come to its end; nothing is offered afterwards. */
  clear(): void;
  /** Ends what runs: TERM, and KILL after the grace. */
  stop(graceMs: number): void;
}

/** What units work with. */
export interface UnitParts {
  readonly context: HandlerContext;
  readonly limits: HandlerLimits;
  readonly pool: ChannelPool;
  readonly history: RunHistory;
  /** The agent's own environment, as it was at the start: reading `process.env` takes longer than all else here. */
  readonly inherited: Environment;
}

/** A run whose start and end are on record; it may be stopped before it has begun. Never rejects. */
export function recordedRun(
  history: RunHistory,
  start: RunStart,
  begin: () => HandlerRun | Promise<HandlerRun>,
): HandlerRun {
  const { id, saved } = history.begin(start);
  let run: HandlerRun | undefined;
  let stopGraceMs: number | undefined;
  const execute = async (): Promise<RunOutcome> => {
    await saved;
    if (stopGraceMs !== undefined) return plainOutcome(false, 'not started because the agent stops');
    run = await begin();
    if (stopGraceMs !== undefined) run.stop(stopGraceMs);
    return await run.done;
  };
  const note = (outcome: RunOutcome): RunOutcome => {
    history.end(start.handler, id, outcome);
    return outcome;
  };
  const done = execute().then(note, (error: unknown) => note(plainOutcome(false, messageOf(error))));
  return {
    done,
    stop(graceMs) {
      stopGraceMs = graceMs;
      run?.stop(graceMs);
    },
  };
}
