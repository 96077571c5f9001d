// The releases in `reeve status`: which hosts have the current run of each job, and the command that repairs the others.

import { currentRun } from '../../../api/current-run.ts';
import { HOST_STATES, type RunSummary } from '../../../api/jobs.ts';
import { setbackOf, setbackText } from '../../../api/release-finding.ts';
import { HOST_STATE_LABELS, REPAIR_LABELS, type ReleaseRecord, type Repair } from '../../../api/releases.ts';
import type { SettingList } from '../../../api/settings.ts';
import { listed } from '../../../base/format.ts';
import { shellWord } from '../../../base/text.ts';
import { clip, printable } from '../../style.ts';
import { jobCommand, pasteable, runWords, UNKNOWN_ARGUMENTS } from '../job/next-steps.ts';

const MAX_ARGUMENTS_WIDTH = 40;

/** The arguments and the commands that contain them are absent if the agent hides them from this user. */
export type Release = Omit<ReleaseRecord, 'repairs'> & {
  readonly args?: readonly string[];
  readonly previous_args?: readonly string[];
  readonly repairs: readonly (Repair & { readonly command?: string })[];
};

/** How the user has reached the agent. */
export interface Invocation {
  readonly program: string;
  readonly 'rpc-addr': string;
}

/** The arguments come from the settings, so that one rule decides who may read them. */
export function withArguments(
  records: readonly ReleaseRecord[],
  { settings }: SettingList,
  invocation: Invocation,
): Release[] {
  const values = new Map(settings.map(({ key, value }) => [key, value]));
  return records.map((record) => {
    const run = currentRun(values, record.job);
    const release: Release =
      run === undefined || run.id !== record.run
        ? record
        : { ...record, args: run.args, ...(run.previous && { previous_args: run.previous }) };
    const repairs = record.repairs.map((repair) => {
      const command = commandOf(repair, release, invocation);
      return { ...repair, ...(command !== undefined && { command }) };
    });
    return { ...release, repairs };
  });
}

function commandOf(repair: Repair, release: Release, invocation: Invocation): string | undefined {
  const { job, run, hosts, args, previous_args: previous } = release;
  const { program } = invocation;
  if (repair.action === 'declare')
    return `${program} reload   # run this on ${listed((hosts['undeclared'] ?? []).map(pasteable))}`;
  if (run !== undefined && args === undefined) return undefined;
  const known = repair.release === 'previous' ? previous : args;
  const words = runWords(job, known ?? UNKNOWN_ARGUMENTS, Object.values(hosts).flat());
  return jobCommand(program, invocation, 'run', ...words);
}

/** Adds each job's last deploy, and drops its earlier failures. The release's hosts show what is left of those. */
export function withLastDeploys(runs: readonly RunSummary[], releases: readonly Release[]): RunSummary[] {
  const deploys = releases.flatMap(({ last }) => last ?? []);
  const isReplaced = ({ id, job, state }: RunSummary): boolean =>
    deploys.some((last) => last.id === id || (last.job === job && state === 'failed'));
  return [...deploys, ...runs.filter((run) => !isReplaced(run))];
}

/** Formats a release as `v2 on 2/3 hosts (before: v1); failed on web2`. */
export function releaseText(release: Release): string {
  const { run, args, previous_args: previous, hosts } = release;
  const words = (list: readonly string[]): string =>
    clip(printable(list.map(shellWord).join(' ')), MAX_ARGUMENTS_WIDTH);
  const installed = [...(hosts['current'] ?? []), ...(hosts['failing'] ?? [])];
  const count = `${installed.length}/${Object.values(hosts).flat().length} hosts`;
  const before = previous?.length ? ` (before: ${words(previous)})` : '';
  const what = args?.length ? words(args) : `run ${printable(run ?? '')}`;
  const others = HOST_STATES.flatMap((state) => {
    const names = hosts[state];
    return state === 'current' || names === undefined
      ? []
      : `${HOST_STATE_LABELS[state]} ${printable(listed(names))}`;
  });
  const current = run === undefined ? 'no complete run yet' : `${what} on ${count}${before}`;
  return [current, ...lastRunNotes(release), ...others].join('; ');
}

/** Says how the last run has ended, unless it has succeeded or `failed on` already names exactly its hosts. */
function lastRunNotes(release: Release): string[] {
  const setback = setbackOf(release);
  if (setback === undefined) return [];
  const failed = new Set(release.hosts['failed']);
  const isShown = failed.size > 0 && failed.symmetricDifference(new Set(setback.failedOn)).size === 0;
  if (setback.state === 'failed' && isShown) return [];
  return [`the last run ${printable(setbackText(setback, listed))}`];
}

export function repairLines({ repairs }: Release): string[] {
  return repairs.map(
    ({ action, command }) =>
      `${REPAIR_LABELS[action]}: ${command ?? "as root, 'reeve status' prints the command"}`,
  );
}
