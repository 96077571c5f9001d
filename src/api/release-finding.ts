// Relates the hosts of a job with `catch_up` to the job's last run.

import { HOST_STATES, isFailure, RESULTS, type RunSummary } from './jobs.ts';
import type { HostState, ReleaseRecord } from './releases.ts';

/** The job's last run, if it has ended without success. */
export interface Setback {
  readonly state: 'failed' | 'cancelled' | 'interrupted';
  /** The first hosts that the run reports as failed, and the number of all of them. */
  readonly failedOn: readonly string[];
  readonly failures: number;
  /** True if the run has changed no host, or if those hosts have the current run again. */
  readonly isRepaired: boolean;
}

export interface ReleaseFinding extends ReleaseRecord {
  readonly setback: Setback | undefined;
  /** False if the hosts differ only in ways that end without an operator. */
  readonly needsOperator: boolean;
}

export type HostGroup = readonly [state: HostState, names: readonly string[]];

export function hostGroupsOf({ hosts }: Pick<ReleaseRecord, 'hosts'>): HostGroup[] {
  return HOST_STATES.flatMap((state): HostGroup[] => {
    const names = hosts[state];
    return names === undefined ? [] : [[state, names]];
  });
}

/** Returns the hosts that are not known to have the current run and to pass their checks. */
export function differingHosts(release: Pick<ReleaseRecord, 'hosts'>): string[] {
  return hostGroupsOf(release).flatMap(([state, names]) => (state === 'current' ? [] : names));
}

export function releaseFinding(release: ReleaseRecord): ReleaseFinding {
  const setback = setbackOf(release);
  return { ...release, setback, needsOperator: release.repairs.length > 0 || setback?.isRepaired === false };
}

/** The hosts alone do not show a failure: a host may be dead, or may have failed after its script succeeded. */
export function setbackOf(release: Omit<ReleaseRecord, 'repairs'>): Setback | undefined {
  const { run, hosts, last } = release;
  if (last === undefined || last.state === 'running' || last.state === 'succeeded') return undefined;
  const { state, failedOn = [] } = last;
  const differing = new Set(differingHosts(release));
  const hasChangedHosts = hosts['later'] !== undefined || hosts['failed'] !== undefined;
  const mayHaveChangedHosts =
    state === 'interrupted' ? differing.size > 0 : failedOn.some((name) => differing.has(name));
  const isRepaired = !hasChangedHosts && !mayHaveChangedHosts;
  // A run can become the current run in spite of failures, which catching up then repairs.
  return isRepaired && last.id === run ? undefined : { state, ...failuresOf(last), isRepaired };
}

type Failures = Pick<Setback, 'failedOn' | 'failures'>;
type ListFormat = (names: readonly string[]) => string;

export function failuresOf({ failedOn = [], counts }: RunSummary): Failures {
  return {
    failedOn,
    failures: RESULTS.filter(isFailure).reduce((sum, result) => sum + (counts[result] ?? 0), 0),
  };
}

export function failedHostsText({ failedOn, failures }: Failures, list: ListFormat): string {
  return failures > failedOn.length ? `${failedOn[0]} and ${failures - 1} others` : list(failedOn);
}

/** Returns the words that follow the name of the run, such as `failed on web1` or `was cancelled`. */
export function setbackText(setback: Setback, list: ListFormat): string {
  const { state, failedOn } = setback;
  if (failedOn.length === 0) return state === 'failed' ? 'failed' : `was ${state}`;
  const failure = `failed on ${failedHostsText(setback, list)}`;
  return state === 'failed' ? failure : `was ${state}, and ${failure}`;
}
