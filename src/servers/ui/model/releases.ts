// Puts the finding on each job with `catch_up` into words. Nothing here decides whether a deploy has worked.

import { hostGroupsOf, type ReleaseFinding, setbackText } from '../../../api/release-finding.ts';
import { HOST_STATE_LABELS, type HostState, type ReleaseRecord } from '../../../api/releases.ts';
import { listOf } from './format.ts';

/** The words before the hosts of each state, in a sentence that already has a colon. */
const PHRASES: Readonly<Record<HostState, string>> = {
  ...HOST_STATE_LABELS,
  behind: 'the current run is missing on',
  unknown: 'the release is unknown on',
};

export function hostStateIn(release: ReleaseRecord, name: string): HostState | undefined {
  return hostGroupsOf(release).find(([, names]) => names.includes(name))?.[0];
}

/** Returns the hosts that the last run reports as failed, until that is repaired, or else those that report a failure. */
export function failedHostsOf({ hosts, setback }: ReleaseFinding): readonly string[] {
  const reported = setback?.isRepaired === false ? setback.failedOn : [];
  return reported.length > 0 ? reported : (hosts['failed'] ?? []);
}

/** Returns the verdict as a sentence, such as `deploy failed on web2.` */
export function verdictText(release: ReleaseFinding): string {
  const { job, verdict, setback } = release;
  if (verdict === 'deploying') return `${job} is running.`;
  if (setback === undefined) return hostsText(release);
  if (setback.isRepaired) {
    const history = `The last run of ${job} ${setbackText(setback, listOf)}.`;
    return verdict === 'ok' ? history : `${history} ${hostsText(release)}`;
  }
  const failedOn = failedHostsOf(release);
  if (setback.state === 'failed' && failedOn.length === 0) return `${job} failed: ${differences(release)}.`;
  return `${job} ${setbackText({ ...setback, failedOn }, listOf)}.`;
}

function hostsText(release: ReleaseRecord): string {
  const { job, run, verdict, hosts, catchingUp } = release;
  if (verdict === 'ok' && catchingUp !== undefined) return `${job} is catching up on ${listOf(catchingUp)}.`;
  if (verdict === 'ok')
    return run === undefined ? `${job} has no complete run yet.` : `${job} is current on all live hosts.`;
  if (hosts['failed'] !== undefined) return `${job} failed on ${listOf(hosts['failed'])}.`;
  return `${job}: ${differences(release)}.`;
}

function differences(release: ReleaseRecord): string {
  return hostGroupsOf(release)
    .filter(([state]) => state !== 'current' && state !== 'absent')
    .map(([state, names]) => `${PHRASES[state]} ${listOf(names)}`)
    .join('; ');
}
