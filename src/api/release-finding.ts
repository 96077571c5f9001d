// Relates the hosts of a job with `catch_up` to the job's last run.

import { HOST_STATES } from './jobs.ts';
import type { HostState, ReleaseRecord } from './releases.ts';

/** The job's last run, if it has ended without success. */
export interface Setback {
  readonly state: 'failed' | 'cancelled' | 'interrupted';
  /** The hosts that the run reports as failed. */
  readonly failedOn: readonly string[];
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
  return isRepaired && last.id === run ? undefined : { state, failedOn, isRepaired };
}

/** Returns the words that follow the name of the run, such as `failed on web1` or `was cancelled`. */
export function setbackText(
  { state, failedOn }: Pick<Setback, 'state' | 'failedOn'>,
  list: (names: readonly string[]) => string,
): string {
  if (failedOn.length === 0) return state === 'failed' ? 'failed' : `was ${state}`;
  const failure = `failed on ${list(failedOn)}`;
  return state === 'failed' ? failure : `was ${state}, and ${failure}`;
}
