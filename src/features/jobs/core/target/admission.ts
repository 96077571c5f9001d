// The rules that decide whether a member stores a run, and whether the member starts the run's job.

import {
  isFailure,
  isSameWork,
  JOB_NAME,
  type JobRequest,
  MAX_JOB_ARGUMENT_BYTES,
  MAX_JOB_ARGUMENTS,
  MAX_JOB_INPUT_BYTES,
  MAX_JOB_TARGETS,
} from '../../../../api/jobs.ts';
import { bytesOfText, NO_BYTES } from '../../../../base/bytes.ts';
import { sha256Hex } from '../../../../wire/digest.ts';
import { isBefore, type Run, type Term, withOrigin } from '../messages.ts';
import type { JobRules, StoredRun } from './run-records.ts';

export const EMPTY_INPUT_DIGEST = sha256Hex(NO_BYTES);

/** The maximum number of runs that are active on one host at the same time. */
export const MAX_ACTIVE_RUNS = 16;

/** Returns the reason why a request is invalid, or undefined if it is valid. `input` is checked only if it is given. */
export function requestProblem(request: JobRequest, input: Uint8Array | undefined): string | undefined {
  const { job, args, targets, round } = request;
  if (!JOB_NAME.test(job)) return 'the name of the job is invalid';
  if (round < 1) return 'the round of the request is invalid';
  if (targets.length > MAX_JOB_TARGETS) return `the run has more than ${MAX_JOB_TARGETS} targets`;
  if (args.length > MAX_JOB_ARGUMENTS) return `the run has more than ${MAX_JOB_ARGUMENTS} arguments`;
  if (bytesOfText(args.join('')).length > MAX_JOB_ARGUMENT_BYTES)
    return `the arguments are larger than ${MAX_JOB_ARGUMENT_BYTES} bytes; pass large data as input`;
  if (args.some((arg) => arg.includes('\0')))
    return 'an argument contains a NUL byte, which a program cannot receive; pass binary data as input';
  if (input === undefined) return undefined;
  if (input.length > MAX_JOB_INPUT_BYTES) return `the input is larger than ${MAX_JOB_INPUT_BYTES} bytes`;
  return sha256Hex(input) === request.inputDigest
    ? undefined
    : 'the input does not match the digest in the request';
}

/** Returns the reason why the request cannot use the ID of a stored run. A resume changes only the round and the expiry. */
export function reuseProblem(stored: StoredRun | undefined, request: JobRequest): string | undefined {
  if (stored?.run === undefined || isSameWork(stored.run.plan.request, request)) return undefined;
  return 'the run ID is already in use with another job, other arguments, other input or other targets; start a new run';
}

/** Returns the version of a run to keep. An earlier round never replaces a later one, and a signature is never dropped. */
export function laterRun(stored: Run | undefined, offered: Run): Run {
  if (stored === undefined) return offered;
  const isOlder = offered.plan.request.round < stored.plan.request.round;
  const losesSignature = stored.plan.signature !== undefined && offered.plan.signature === undefined;
  return isOlder || losesSignature ? stored : withOrigin(offered, stored);
}

/** True if the target has already answered a start request with this term and round. */
export function isDecided({ decided }: StoredRun, term: Term, round: number): boolean {
  return decided !== undefined && !isBefore(decided.term, term) && round <= decided.round;
}

/** True if the job may start in this round. This rule guarantees that a job runs at most once per round. */
export function isDue({ attempt }: StoredRun, round: number): boolean {
  if (attempt === undefined) return true;
  const { state, round: accepted = 1 } = attempt.record;
  return isFailure(state) ? round > accepted : state === 'not-started' && round >= accepted;
}

/** A run that occupies this host. */
export interface Occupant {
  readonly id: string;
  readonly job: string;
  readonly rules: JobRules;
  /** Set if the run has a result, but the run's script survived a crash of the agent and is still running. */
  readonly orphanPid?: number;
}

/** Returns the reason why the job cannot start while the other runs are active. */
export function conflictOf(job: string, rules: JobRules, others: readonly Occupant[]): string | undefined {
  const takesHost = ({ drain, reboot }: JobRules): boolean => drain || reboot;
  const other = others.find(
    (occupant) => occupant.job === job || (takesHost(rules) && takesHost(occupant.rules)),
  );
  if (other === undefined) {
    return others.length < MAX_ACTIVE_RUNS
      ? undefined
      : `${MAX_ACTIVE_RUNS} jobs are already running on the host; resume this run later`;
  }
  const rule = other.job === job ? '' : ', and only one job at a time may drain or reboot a host';
  const fix =
    other.orphanPid === undefined
      ? 'wait for that job to end, and then resume this run'
      : `the script survived a crash of the agent, so wait for process ${other.orphanPid} or terminate it`;
  return `job '${other.job}' is still running in run ${other.id}${rule}; ${fix}`;
}
