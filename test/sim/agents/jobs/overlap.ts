import type { JobPlan } from '../../../../src/api/jobs.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import type { SavedRun } from '../../../../src/features/jobs/core/messages.ts';
import { type Report, type RunHistory, termKey, type Work } from './history.ts';
import type { JobHost } from './job-host.ts';
import type { Monitor } from './monitor.ts';
import { JOBS } from './scene.ts';

/** The invariants between two runs of one job. The order of two runs is their order in the simulation's true time. */

const isRolling = ({ rollout }: JobPlan): boolean => rollout.batch > 0;

const isGuarded = (plan: JobPlan): boolean => isRolling(plan) || JOBS[plan.request.job]?.drain === true;

function othersOf(monitor: Monitor, { request: { id, job } }: JobPlan): RunHistory[] {
  return [...monitor.runs.values()].filter(
    ({ plan: { request } }) => request.job === job && request.id !== id,
  );
}

/** Called when a script starts. A host that has lost its state directory no longer knows what it has executed. */
export function checkNewestWins(monitor: Monitor, { plan, host, term }: Work): void {
  const { id } = plan.request;
  const { begunAt = Infinity, overwrites } = monitor.runOf(id);
  const later = othersOf(monitor, plan).find(
    ({ askedAt, works }) =>
      askedAt > begunAt && works.some((work) => work.host === host && work.script && !work.isForgotten),
  );
  if (later === undefined || !isGuarded(plan)) return;
  if (overwrites.has(termKey(term))) monitor.saw('later run overwritten on request');
  else monitor.fail('newest-wins', `${id} starts on ${host.name} after ${later.plan.request.id}`);
}

/** Called when a script starts. A coordinator that was away must notice a later run on any other target. */
export function checkSuperseded(monitor: Monitor, { plan, host, term }: Work): void {
  const { id, targets } = plan.request;
  const { begunAt = Infinity, absence, origin } = monitor.runOf(id);
  if (!absence?.waiting.includes(host.name) || termKey(term) !== termKey(absence.term)) return;
  // A coordinator may still start a target while its agent is stopping.
  if (host.base.stage.world.now < absence.until) return;
  const wasExecuted = (work: Work): boolean =>
    work.host !== origin &&
    targets.includes(work.host.name) &&
    (work.script?.startedAt ?? Infinity) < absence.until;
  const later = othersOf(monitor, plan).find(
    ({ askedAt, works }) => askedAt > begunAt && works.some(wasExecuted),
  );
  if (later === undefined) monitor.saw('run that continues when its coordinator returns');
  else monitor.fail('superseded-run-stops', `${id} starts on ${host.name} after ${later.plan.request.id}`);
}

/**
 * Called when a coordinator has begun a term. A coordinator always knows its own runs. It learns of the runs of other
 * members only if they are reachable.
 */
export function checkBeginning(monitor: Monitor, host: JobHost, saved: SavedRun, now: Millis): void {
  const { run, term, overwrite } = saved;
  const { id, targets } = run.plan.request;
  const history = monitor.runOf(id);
  if (overwrite !== undefined && history.isOverwriteRequested) history.overwrites.add(termKey(term));
  if (history.begunAt !== undefined) return;
  history.begunAt = now;
  if (term.epoch > 1 || !isGuarded(run.plan) || run.witnesses.length === 0) return;
  for (const { plan, begunAt = Infinity, terms, reports } of othersOf(monitor, run.plan)) {
    const isVisible = (coordinator: JobHost): boolean =>
      (coordinator === host && begunAt < history.askedAt && terms.length === 1) ||
      (host.scene.focus.isUndisturbed === true && isGuarded(plan));
    const isActive = [...reports].some(
      ([coordinator, { status }]) =>
        isVisible(coordinator) &&
        status.state === 'running' &&
        coordinator.agent?.features.coordinator
          .runs()
          .some((run) => run.id === status.id && run.state === 'running'),
    );
    if (isActive && plan.request.targets.some((name) => targets.includes(name)))
      monitor.fail('no-overlap', `${id} begins while ${plan.request.id} is active on a shared target`);
  }
}

/** A guarded run must not go on to other targets after it has found a target busy. */
export function checkBusyTarget(monitor: Monitor, { status: { id, plan, state, targets } }: Report): void {
  const refusedFor = (text: string) =>
    targets.find((target) => target.state === 'refused' && target.reason?.includes(text));
  if (refusedFor('-overwrite')) monitor.saw('host that refuses an earlier run');
  const busy = refusedFor('is still running in run');
  if (busy && isRolling(plan) && state === 'running' && targets.some((target) => target.state === 'waiting'))
    monitor.fail('busy-target-stops-run', `${id} continues although ${busy.node} is busy`);
}
