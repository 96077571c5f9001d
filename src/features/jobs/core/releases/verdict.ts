// Decides whether a deploy has worked. The end of a run, `reeve status`, the HTTP API and the metrics all use this rule.

import type { HostReport, HostState, Repair } from '../../../../api/releases.ts';

/** A member that declares a job, or that the job's `tags` select. */
export interface JobHost {
  readonly name: string;
  readonly isAlive: boolean;
  readonly isDeclared: boolean;
  /** According to the member's tags. The host's own report takes precedence. */
  readonly isInMaintenance: boolean;
}

/** `unreported` is the answer of an agent that lacks the job. A library program answers `unsupported`. */
export type Answer = HostReport | 'unreported' | 'unsupported' | 'silent';

/** The run that every host should have. */
export interface Wanted {
  readonly id: string;
  /** Absent for a job without `catch_up`, whose hosts need not have the same run. */
  readonly order?: number | undefined;
  /** True if a later run with the arguments of the current run is as good as this run. */
  readonly acceptsSame?: boolean;
  /** The ID of the job's last run, if that run has ended without success. It may have changed a host that does not report. */
  readonly unsuccessfulRun?: string | undefined;
}

export interface Finding {
  readonly name: string;
  readonly state: HostState;
  readonly isInService: boolean;
  /** True if a run cannot succeed while the host is in this state. */
  readonly differs: boolean;
  readonly report: HostReport | undefined;
}

export interface Verdict {
  readonly findings: readonly Finding[];
  /** True if the wanted release fails its checks on most hosts that have it, or did so when its last host was changed. */
  readonly isReleaseFailing: boolean;
  readonly repairs: readonly Repair[];
}

/** @param wanted undefined if the job has no current run yet */
export function verdictOf(
  hosts: readonly JobHost[],
  answerOf: (name: string) => Answer,
  wanted: Wanted | undefined,
): Verdict {
  const findings = hosts.flatMap((host) => findingOf(host, answerOf(host.name), wanted) ?? []);
  const isReleaseFailing = isFailing(findings);
  const settled = findings.filter(({ report }) => !report?.isCatchingUp);
  return { findings, isReleaseFailing, repairs: repairsOf(settled, isReleaseFailing, wanted) };
}

function findingOf(host: JobHost, answer: Answer, wanted: Wanted | undefined): Finding | undefined {
  const { name } = host;
  if (!host.isAlive) return { name, state: 'absent', isInService: false, differs: false, report: undefined };
  if (typeof answer === 'string') {
    if (!host.isDeclared && answer === 'unsupported') return undefined;
    const state = host.isDeclared || answer === 'silent' ? 'unknown' : 'undeclared';
    const isInService = !host.isInMaintenance;
    return { name, state, isInService, differs: isInService || state === 'undeclared', report: undefined };
  }
  const state = stateOf(answer, wanted);
  const isInService = answer.maintenance === undefined;
  const differs = state === 'failing' || (isInService && state !== 'current');
  return { name, state, isInService, differs, report: answer };
}

export function stateOf(report: HostReport, wanted: Wanted | undefined): HostState {
  const state = releaseStateOf(report, wanted);
  return state === 'current' && hasFailingChecks(report) ? 'failing' : state;
}

function releaseStateOf(report: HostReport, wanted: Wanted | undefined): HostState {
  const { run, progress, order = -1, isSame } = report;
  if (progress !== undefined) return progress;
  if (wanted === undefined) return order < 0 ? 'current' : 'later';
  if (run === wanted.id || order === wanted.order) return 'current';
  if (order < (wanted.order ?? -1)) return 'behind';
  return isSame && wanted.acceptsSame ? 'current' : 'later';
}

/**
 * Maintenance does not hide a release that answers with errors. A check says nothing about the release while a job or a
 * boot restarts the application, or while an operator has stopped the application for the maintenance.
 */
function hasFailingChecks({ checks, maintenance }: HostReport): boolean {
  if (checks.result !== 'failing' || maintenance === 'automatic') return false;
  return maintenance === undefined || checks.isStopped !== true;
}

function isFailing(findings: readonly Finding[]): boolean {
  const serving = findings.filter(({ isInService }) => isInService);
  const failing = serving.filter(({ state }) => state === 'failing').length;
  const passing = serving.filter(
    ({ state, report }) => state === 'current' && report?.checks.result === 'passing',
  );
  if (failing + passing.length > 0) return failing > passing.length;
  return findings.some(({ state, report }) => state !== 'behind' && report?.replacesFailing === true);
}

function repairsOf(
  findings: readonly Finding[],
  isReleaseFailing: boolean,
  wanted: Wanted | undefined,
): Repair[] {
  const has = (...states: HostState[]): boolean => findings.some(({ state }) => states.includes(state));
  const declare: Repair[] = has('undeclared') ? [{ action: 'declare' }] : [];
  if (wanted === undefined) return has('later', 'failed') ? [{ action: 'rollback' }, ...declare] : declare;
  const hasOtherRelease = findings.some(
    ({ state, report }) => state === 'later' || (state === 'failed' && report?.isSame !== true),
  );
  const isInDoubt = has('unknown') && wanted.unsuccessfulRun !== undefined;
  if (hasOtherRelease || (isInDoubt && wanted.unsuccessfulRun !== wanted.id))
    return [{ action: 'rollback', release: isReleaseFailing ? 'previous' : 'current' }, ...declare];
  const repairs: Repair[] = [];
  // A host whose attempts keep failing is `updating` for most of the time, and needs a repair then too.
  const isCatchingUp = findings.some(({ state, report }) => state === 'updating' && report?.isSame === true);
  if ((isInDoubt || isCatchingUp || has('failed', 'behind')) && !isReleaseFailing)
    repairs.push({ action: 'redeploy', release: 'current' });
  if (has('failed', 'failing')) repairs.push({ action: 'suspect', release: 'previous' });
  return [...repairs, ...declare];
}
