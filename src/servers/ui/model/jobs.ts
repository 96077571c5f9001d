import type { Rollout, RunState, RunSummary, TargetRecord, TargetState } from '../../../api/jobs.ts';
import { countOf, spanOf } from './format.ts';

/** The groups of target states. Each group has its own symbol and color. The keys are in the order of display. */
const SHAPES = {
  failed: 'failed',
  skipped: 'warning',
  active: 'active',
  waiting: 'left',
  succeeded: 'done',
} as const;
export type Tone = keyof typeof SHAPES;

/**
 * The group of each target state. The keys are in display order: problems first, then the targets that are in progress.
 */
const TARGET_TONES: Readonly<Record<TargetState, Tone>> = {
  failed: 'failed',
  'timed-out': 'failed',
  unknown: 'failed',
  refused: 'skipped',
  unreachable: 'skipped',
  starting: 'active',
  draining: 'active',
  running: 'active',
  rebooting: 'active',
  checking: 'active',
  returning: 'active',
  waiting: 'waiting',
  'not-started': 'waiting',
  succeeded: 'succeeded',
};
const TARGET_ORDER = Object.keys(TARGET_TONES) as TargetState[];

const RUN_TONES: Readonly<Record<RunState, Tone>> = {
  running: 'active',
  succeeded: 'succeeded',
  failed: 'failed',
  cancelled: 'waiting',
  interrupted: 'skipped',
};

export const toneOfTarget = (state: TargetState): Tone => TARGET_TONES[state];
export const toneOfRun = (state: RunState): Tone => RUN_TONES[state];
export const shapeOfTone = (tone: Tone): string => SHAPES[tone];
export const labelOf = (state: TargetState): string => state.replace('-', ' ');

/** Returns the number of targets in each state, with the problem states first. Omits states that have no targets. */
export function countsOf({ counts }: Pick<RunSummary, 'counts'>): (readonly [TargetState, number])[] {
  return TARGET_ORDER.map((state) => [state, counts[state] ?? 0] as const).filter(([, count]) => count > 0);
}

/** Sorts the targets by group, with the problems first. The targets of one group stay in the order of execution. */
export function targetsInOrder(targets: readonly TargetRecord[]): TargetRecord[] {
  const tones = Object.keys(SHAPES);
  const rank = ({ state }: TargetRecord): number => tones.indexOf(TARGET_TONES[state]);
  return [...targets].sort((a, b) => rank(a) - rank(b));
}

/** Lists the runs that are in progress first. The other runs keep their order. */
export function runsInOrder(runs: readonly RunSummary[]): RunSummary[] {
  return [...runs].sort((a, b) => Number(b.state === 'running') - Number(a.state === 'running'));
}

/** Describes the details of a target's state, such as `exit code 2` and `signed by anna`. */
export function detailsOf({ reason, exitCode, drained, signer, round = 1 }: TargetRecord): string[] {
  // The reason often states the exit code already.
  const isCodeNew = exitCode !== undefined && exitCode !== 0 && !reason?.split(/\W+/).includes(`${exitCode}`);
  return [
    ...(isCodeNew ? [`exit code ${exitCode}`] : []),
    ...(reason ? [reason] : []),
    ...(drained === true ? ['in maintenance'] : []),
    ...(round > 1 ? [`round ${round}`] : []),
    ...(signer === undefined ? [] : [`signed by ${signer}`]),
  ];
}

/** Returns how long the job took on a target. For an active target, returns the time since the start. */
export function durationOf({ state, startedAt, durationMs }: TargetRecord, now: number): string {
  const isActive = TARGET_TONES[state] === 'active' && startedAt !== undefined;
  const ms = isActive ? now - Date.parse(startedAt) : durationMs;
  if (ms === undefined) return '';
  return ms < 1000 && !isActive ? `${Math.round(ms)} ms` : spanOf(ms);
}

export function describeRollout({ batch, maxFailures }: Rollout): string {
  const window = batch === 0 ? 'All targets at once' : `${countOf(batch, 'target')} at a time`;
  return maxFailures === undefined
    ? window
    : `${window}, stopping after ${countOf(maxFailures + 1, 'failure')}`;
}
