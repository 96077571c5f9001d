// Decides whether this host has executed a later run of a job, without using any clock (docs/protocol/jobs.md). A
// guarded run carries the IDs of the runs that existed when it began. Every other run counts as later.

import { isBefore, isGuarded, type JobMessage, type JobReply } from '../messages.ts';
import type { ExecutedRun, StoredRun } from './run-records.ts';

/** The maximum number of latest runs per job. A job has several only after old runs have been resumed. */
const MAX_LATEST_RUNS = 64;

/** What the host remembers about the runs of all jobs. */
export interface RunMemory {
  readonly stored: readonly StoredRun[];
  /** The latest runs among the evicted runs. */
  readonly evicted: readonly ExecutedRun[];
}

/** Returns undefined if the run's job has certainly not run on this host, and is not about to. */
function executedRun({ id, run, attempt }: StoredRun): ExecutedRun | undefined {
  if (run === undefined || attempt === undefined) return undefined;
  const { state, outputBytes } = attempt.record;
  // A failure without an output size comes from the drain or the launch. Only a reboot can lose the script's output.
  const hasFailedEarly = state === 'failed' && outputBytes === undefined && !attempt.rules.reboot;
  if ((state === 'not-started' || hasFailedEarly) && attempt.earlier === undefined) return undefined;
  return { id, job: run.plan.request.job, sequence: 0, isNewest: false, ...attempt.position };
}

/**
 * Returns the executed runs of a job, newest first, but omits those that are known to be earlier than another executed
 * run. A run that is later than all of the returned runs is therefore later than every executed run.
 */
export function latestRuns({ stored, evicted }: RunMemory, job: string): ExecutedRun[] {
  const executed = [...evicted, ...stored.flatMap((run) => executedRun(run) ?? [])];
  const ofJob = new Map(executed.filter((run) => run.job === job).map((run) => [run.id, run]));
  const runs = [...ofJob.values()].sort((a, b) => b.sequence - a.sequence);
  const newest = runs.findIndex(({ isNewest }) => isNewest);
  return runs.slice(0, newest < 0 ? MAX_LATEST_RUNS : Math.min(newest + 1, MAX_LATEST_RUNS));
}

/** Returns the IDs of the executed runs that are not known to be earlier than the requested run. */
export function laterRuns(memory: RunMemory, { run }: JobMessage<'job-start'>): string[] {
  const { id, job } = run.plan.request;
  const known = memory.stored.find((stored) => stored.id === id);
  const earlier = known?.run?.earlier ?? run.earlier;
  const latest = latestRuns(memory, job).filter((other) => other.id !== id);
  if (earlier !== undefined)
    return latest.map((other) => other.id).filter((runId) => !earlier.includes(runId));
  // Without a list, two kinds of evidence remain: the lists of other runs, and the order of events on this host.
  const listing = memory.stored.filter((other) => other.run?.earlier?.includes(id) && executedRun(other));
  const knownSince = known === undefined ? Number.POSITIVE_INFINITY : (known.firstOrder ?? known.order);
  return [...listing, ...latest.filter(({ sequence }) => sequence > knownSince)].map((other) => other.id);
}

/** Returns the reason why the run must not execute on this host. */
export function overwriteProblem(
  later: readonly string[],
  { run, overwrite = [] }: JobMessage<'job-start'>,
  drains: boolean,
): string | undefined {
  const other = later.find((id) => !overwrite.includes(id));
  if (other === undefined || !(drains || isGuarded(run))) return undefined;
  const { id, job } = run.plan.request;
  return `the host has executed run ${other} of job '${job}', which is later than this run or was unknown when this run began; start a new run, or overwrite the host with 'reeve job resume -overwrite ${id}'`;
}

/** True if the requested run is later than every executed run. A run without a list proves that only by being new. */
export function isNewestRun(later: readonly string[], { run, term }: JobMessage<'job-start'>): boolean {
  const isNew = !isBefore({ epoch: 1, coordinator: term.coordinator }, term);
  return later.length === 0 && (run.earlier !== undefined || isNew);
}

/** Returns this member's answer to `job-survey`, without the runs that are still being started. */
export function knownRuns(memory: RunMemory, job: string): JobReply<'job-survey'> {
  const runs = memory.stored.filter(({ run }) => run?.plan.request.job === job);
  const orders = runs.flatMap(({ run }) => run?.plan.catchUp?.order ?? []);
  return {
    ...(orders.length > 0 && { order: Math.max(...orders) }),
    latest: latestRuns(memory, job).map(({ id }) => id),
    stored: runs.map(({ id }) => id),
    open: runs
      .filter(({ summary }) => summary === undefined)
      .map(({ id, term }) => ({ id, coordinator: term.coordinator })),
  };
}
