// Puts the agent's verdict on each job with `catch_up` into words. Nothing here decides whether a deploy has worked.

import type { ClusterProblem } from '../../../api/health.ts';
import { HOST_STATES } from '../../../api/jobs.ts';
import { HOST_STATE_LABELS, type HostState, type ReleaseRecord } from '../../../api/releases.ts';
import { listOf } from './format.ts';

export type HostGroup = readonly [state: HostState, names: readonly string[]];

/** The kinds of problem that a host reports while a job drains it and restarts its application. */
const DRAIN_KINDS = ['maint', 'check', 'service'];

/** The words before the hosts of each state, in a sentence that already has a colon. */
const PHRASES: Readonly<Record<HostState, string>> = {
  ...HOST_STATE_LABELS,
  behind: 'the current run is missing on',
  unknown: 'the release is unknown on',
};

export function hostGroupsOf({ hosts }: ReleaseRecord): HostGroup[] {
  return HOST_STATES.flatMap((state): HostGroup[] => {
    const names = hosts[state];
    return names === undefined ? [] : [[state, names]];
  });
}

export function hostStateIn(release: ReleaseRecord, name: string): HostState | undefined {
  return hostGroupsOf(release).find(([, names]) => names.includes(name))?.[0];
}

/** False if the hosts differ only in ways that end without an operator, such as a new host that is catching up. */
export function needsOperator({ verdict, repairs, last }: ReleaseRecord): boolean {
  return verdict === 'differs' && (repairs.length > 0 || last?.state === 'interrupted');
}

/** Returns the verdict as a sentence, such as `deploy failed on web2.` */
export function verdictText(release: ReleaseRecord): string {
  const { job, run, verdict, hosts, last } = release;
  if (verdict === 'deploying') return `${job} is running.`;
  if (verdict === 'ok')
    return run === undefined ? `${job} has no complete run yet.` : `${job} is current on all live hosts.`;
  if (hosts['failed'] !== undefined) return `${job} failed on ${listOf(hosts['failed'])}.`;
  if (last?.state === 'interrupted') return `${job} was interrupted.`;
  const differences = hostGroupsOf(release)
    .filter(([state]) => state !== 'current' && state !== 'absent')
    .map(([state, names]) => `${PHRASES[state]} ${listOf(names)}`);
  return `${job}${last?.state === 'failed' ? ' failed' : ''}: ${differences.join('; ')}.`;
}

/** An agent of 2.0.0 does not report that it is updating, but the reason for its maintenance names the run. */
function updatingHosts({ hosts, last }: ReleaseRecord, problems: readonly ClusterProblem[]): string[] {
  const drains = problems.filter(
    ({ what, text }) => what === 'maint' && last !== undefined && text.includes(last.id),
  );
  const drained = drains.flatMap(({ members = [] }) => members);
  return [...(hosts['updating'] ?? []), ...drained.filter((name) => hosts['unknown']?.includes(name))];
}

/** Omits what a host reports merely because a running deploy is updating it. */
export function withoutRunningDrains(
  problems: readonly ClusterProblem[],
  releases: readonly ReleaseRecord[],
): readonly ClusterProblem[] {
  const updating = new Set(
    releases.flatMap((release) => (release.verdict === 'deploying' ? updatingHosts(release, problems) : [])),
  );
  return problems.flatMap((problem) => {
    if (problem.members === undefined || !DRAIN_KINDS.includes(problem.what)) return problem;
    const members = problem.members.filter((name) => !updating.has(name));
    return members.length === 0 ? [] : { ...problem, members };
  });
}
