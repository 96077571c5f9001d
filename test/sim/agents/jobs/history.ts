import {
  isFailure,
  isResult,
  type JobPlan,
  type RunStatus,
  type TargetRecord,
  type TargetState,
} from '../../../../src/api/jobs.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import { isSupersededBy, type Term } from '../../../../src/features/jobs/core/messages.ts';
import type { JobRules } from '../../../../src/features/jobs/core/target/run-records.ts';
import { sha256Hex } from '../../../../src/wire/digest.ts';
import type { JobHost as Host } from './job-host.ts';
import type { Script } from './scripts.ts';

/** The ground truth of a simulation: what has really happened in each run, on each host. */

/** A duration on a host's clock is at least this fraction of the true duration. */
export const MIN_CLOCK_RATE = 0.98;

/** Everything that follows from one acceptance of a run by one host. */
export interface Work {
  readonly host: Host;
  readonly plan: JobPlan;
  readonly rules: JobRules;
  /** The term of the coordinator whose request the host accepted. */
  readonly term: Term;
  readonly acceptedAt: number;
  /** The state that a new agent process would find on the disk. */
  storedState: TargetState;
  /** The last state that the target has made visible. */
  state: TargetState;
  /** True once the host has been drained or the script has started. */
  hasBegun?: boolean;
  script?: Script;
  /** The members that must confirm the drain. */
  readonly balancers: readonly string[];
  /** True if the host has seen the balancer go down in maintenance mode, so that it need not confirm. */
  isBalancerExcused?: boolean;
  /** True if the host has lost its state directory since. */
  isForgotten?: boolean;
  /** The time at which the agent exited while the disk said that the script was running. */
  interruptedAt?: Millis;
  /** The time of the host's first boot after the script may have started. */
  rebootedAt?: Millis;
  hasLeftCluster?: boolean;
  hasDrainFailed?: boolean;
  haveChecksFailed?: boolean;
  /** True once the script has done its work and the checks have passed afterwards. */
  isVerified?: boolean;
  /** True if an operator has ended the maintenance since the acceptance. */
  wasUndrainedByOperator?: boolean;
}

/** A status that a coordinator has reported. */
export interface Report {
  readonly status: RunStatus;
  readonly term: Term;
}

export interface RunHistory {
  readonly plan: JobPlan;
  /** The member that was asked to start the run. */
  readonly origin: Host;
  /** The time of the operator's command, and the time at which the first coordinator had saved the run. */
  readonly askedAt: Millis;
  begunAt?: Millis;
  isOverwriteRequested?: boolean;
  /** The coordinator of `term` was away until `until`, and had not started the `waiting` targets before. */
  absence?: { readonly term: Term; readonly until: Millis; readonly waiting: readonly string[] };
  /** The terms that `job resume -overwrite` has begun, as returned by `termKey`. */
  readonly overwrites: Set<string>;
  /** Every term in which a member has coordinated the run, without fences, in order of appearance. */
  readonly terms: Term[];
  readonly works: Work[];
  /** The latest status from each coordinator. */
  readonly reports: Map<Host, Report>;
  /** The replies to `reeve job cancel`. */
  cancels: Report[];
  /** True if a member has lost its state directory since the run began. That gives up the guarantees of the rollout. */
  hasLostState: boolean;
  /** True if the run was not on disk when a member first coordinated it. */
  isUnsaved?: boolean;
  /** The successes that the operator has seen before starting each term, as returned by `successKey`. */
  readonly knownSuccesses: Set<string>;
  /** True after `job resume -force`, which gives up the guarantees of the rollout. */
  isForced: boolean;
}

/** True if the status warns that the coordinator has not saved it. */
export const isUnsaved = ({ notes }: RunStatus): boolean =>
  notes.some((note) => note.includes('not on disk yet'));

export const termKey = ({ epoch, coordinator }: Term): string => `${epoch} ${coordinator}`;

export const successKey = (term: Term, node: string): string => `${termKey(term)} ${node}`;

export const mayHaveRun = (work: Work): boolean =>
  work.script !== undefined || work.interruptedAt !== undefined;

/** True if the script has done what the job asks of it. The checks may still fail. */
export function hasScriptSucceeded({ rules, script, rebootedAt }: Work): boolean {
  return rules.reboot ? rebootedAt !== undefined : script?.end?.exitCode === 0;
}

export function hasSucceeded(work: Work): boolean {
  return work.rules.drain || work.rules.reboot ? work.isVerified === true : hasScriptSucceeded(work);
}

export const hasFailed = (work: Work): boolean => isFailure(work.state) && !hasSucceeded(work);

/**
 * True if the host counts against the window. Once a script has started, a host without a result stops counting when the
 * job's time limits have passed, or when the host has left the cluster. The host then counts as a failure.
 */
export function occupiesSlot(work: Work, now: Millis): boolean {
  const { rules, script } = work;
  if (work.hasBegun !== true || isResult(work.state) || work.hasLeftCluster === true) return false;
  const timeoutAt = (script?.startedAt ?? Number.POSITIVE_INFINITY) + rules.timeoutMs;
  // No other member knows that the script has ended until the target reports another state.
  const endedAt = work.state === 'running' ? undefined : (script?.end?.at ?? work.interruptedAt);
  const scriptEndsAt = Math.min(endedAt ?? timeoutAt, timeoutAt);
  const backAt = rules.reboot ? scriptEndsAt + rules.rebootTimeoutMs : scriptEndsAt;
  // The checks that follow a reboot have their own time limit, which begins when the agent is back.
  const checksFrom = work.state === 'checking' ? Math.min(backAt, work.rebootedAt ?? backAt) : backAt;
  if (work.state === 'returning' && mayHaveRun(work)) return false;
  return now < checksFrom + (rules.drain || rules.reboot ? rules.checksTimeoutMs : 0);
}

/**
 * True if a reported record agrees with what has happened on its host. A coordinator that has been superseded cannot
 * know what its successors have started, so those scripts do not contradict its report.
 *
 * @param readAt the time at which the reporter began to collect its information
 */
export function isTrue(run: RunHistory, record: TargetRecord, term: Term, readAt: Millis): boolean {
  const onHost = run.works.filter(({ host }) => host.name === record.node);
  const candidates = onHost.filter((work) => matches(work, record));
  switch (record.state) {
    case 'succeeded':
      return candidates.some(hasSucceeded);
    case 'failed':
      return candidates.some(
        ({ script, hasDrainFailed, haveChecksFailed }) =>
          hasDrainFailed || haveChecksFailed || (script?.end !== undefined && script.end.exitCode !== 0),
      );
    case 'timed-out':
      return candidates.some((work) => work.script?.end?.how === 'timed-out' || hasMissedReboot(work));
    case 'refused':
    case 'unreachable':
    case 'not-started':
      // A witness that has lost its ledger may make a coordinator overlook a start.
      return (
        run.hasLostState ||
        !onHost.some(
          ({ script, term: started }) =>
            script !== undefined && script.startedAt <= readAt && !isSupersededBy(term, started),
        )
      );
    default:
      return true;
  }
}

function matches({ plan, script }: Work, { round, exitCode, outputDigest }: TargetRecord): boolean {
  return (
    (round === undefined || round === plan.request.round) &&
    (exitCode === undefined || exitCode === script?.end?.exitCode) &&
    (outputDigest === undefined || (script !== undefined && outputDigest === sha256Hex(script.output)))
  );
}

function hasMissedReboot({ host, rules, script, rebootedAt }: Work): boolean {
  const dueAt = (script?.end?.at ?? Number.POSITIVE_INFINITY) + MIN_CLOCK_RATE * rules.rebootTimeoutMs;
  return rules.reboot && (rebootedAt ?? host.base.stage.world.now) >= dueAt;
}
