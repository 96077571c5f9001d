import type { DrainPeers } from '../../../../api/drain.ts';
import type { TargetState } from '../../../../api/jobs.ts';
import { CodedError } from '../../../../base/errors.ts';
import type { Millis } from '../../../../base/machine.ts';
import type { Settled } from '../link.ts';
import type { RunContext } from './context.ts';
import { obstacleOf } from './parts.ts';
import type { TargetSession } from './target-session.ts';
import { Witnesses } from './witnesses.ts';

/** How long a run without an active target waits for a majority of its witnesses. */
export const MAX_WITNESS_WAIT_MS = 60_000;
/** How long a run waits for its witnesses before the status reports the wait. */
const SLOW_WITNESS_MS = 3_000;

export interface LaunchContext extends RunContext {
  /** Returns each target's current ledger entry. */
  states(): readonly TargetState[];
  /** Finds the balancers, and saves them with the run. */
  survey(settled: Settled<DrainPeers>): void;
  setWaitReason(reason: string | undefined): void;
  interrupt(now: Millis, reason: string): void;
  /** Lets the coordinator act on an event that bypassed its request queue, such as the result of a survey. */
  advance(now: Millis): void;
}

/**
 * Starts the targets that the scheduler has reserved. The targets start as soon as the witnesses have stored the ledger
 * and the survey has found the balancers.
 */
export class Launcher {
  readonly witnesses: Witnesses;
  readonly #context: LaunchContext;
  #reserved: readonly TargetSession[] = [];

  constructor(context: LaunchContext) {
    this.#context = context;
    this.witnesses = new Witnesses(context);
  }

  get isBusy(): boolean {
    return this.#reserved.some(({ known }) => known.phase === 'reserved');
  }

  launch(reserved: readonly TargetSession[]): void {
    const context = this.#context;
    const needsLedger = context.run.witnesses.length > 0;
    const needsSurvey = reserved.some(({ node }) => context.parts.member(node)?.job?.drain);
    let peers: DrainPeers | undefined;
    let steps = 1 + +needsLedger + +needsSurvey;
    const stepDone = (): void => {
      steps -= 1;
      if (steps > 0 || this.#reserved !== reserved) return;
      this.#reserved = [];
      for (const session of reserved) if (session.known.phase === 'reserved') session.start(peers);
    };
    this.#reserved = reserved;
    if (needsLedger) this.witnesses.write(context.states(), stepDone);
    if (needsSurvey) {
      context.survey((now, survey) => {
        if (survey instanceof CodedError) context.interrupt(now, survey.message);
        else {
          peers = survey;
          stepDone();
        }
        context.advance(now);
      });
    }
    stepDone();
  }

  /** Skips the reserved targets that can no longer run the job, for example because they have failed or left. */
  skipObstructed(): void {
    const { parts, run } = this.#context;
    for (const session of this.#reserved) {
      const obstacle = obstacleOf(parts.member(session.node), run.plan.request.job);
      if (obstacle !== undefined && session.known.phase === 'reserved') session.skip(obstacle);
    }
  }

  /**
   * Interrupts a run that waits too long for its witnesses. The time counts only while no started target is active,
   * because an active target may be a witness that is rebooting.
   */
  watch(now: Millis, activeTargets: number): void {
    const context = this.#context;
    const { deadlines, run } = context;
    const problem = (): string =>
      `the run's progress is recorded on several members, and too few of them answer or can write to their disk (missing: ${this.witnesses.missing.join(', ')})`;
    if (this.witnesses.missing.length === 0 || activeTargets > this.#reserved.length)
      deadlines.cancel('witnesses');
    else if (deadlines.at('witnesses') === undefined) {
      deadlines.set('witnesses', now + SLOW_WITNESS_MS, (slowAt) => {
        const fix = `run 'reeve health' on those members. When they work again, run 'reeve job resume ${run.plan.request.id}', or add -force to continue without them`;
        context.setWaitReason(problem());
        // The limit counts from this call, so that a stall of the agent does not use it up.
        deadlines.set('witnesses', slowAt + MAX_WITNESS_WAIT_MS - SLOW_WITNESS_MS, (at) =>
          context.interrupt(at, `${problem()}; ${fix}`),
        );
      });
    }
  }
}
