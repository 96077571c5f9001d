import { type JobPlan, type Rollout, type RunStatus, retryRound } from '../../../../src/api/jobs.ts';
import { encodeBase64 } from '../../../../src/base/base64.ts';
import { bytesOfText } from '../../../../src/base/bytes.ts';
import { CodedError } from '../../../../src/base/errors.ts';
import { sha256Hex } from '../../../../src/wire/digest.ts';
import { pick } from '../stage.ts';
import { isUnsaved } from './history.ts';
import type { JobHost } from './job-host.ts';

/** The commands of an operator. Each sends the same requests to the agent as the command line does. */

/** An error with a code is a refusal that the operator would read. Any other error is a bug. */
async function command<T>(host: JobHost, work: () => Promise<T>): Promise<T | undefined> {
  const { scene, base } = host;
  scene.pendingCommands += 1;
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof CodedError) && base.isAwake) throw error;
    const { message } = error as Error;
    base.note?.(`the command fails: ${message}`);
    if (message.includes('too few')) scene.monitor.saw('resume refused without witnesses');
    if (message.includes('is still active')) scene.monitor.saw('run refused because of an active run');
    return undefined;
  } finally {
    scene.pendingCommands -= 1;
  }
}

/** Runs `reeve job run`, by default with a random job, random targets and random options. */
export function startRun(
  host: JobHost,
  givenJob?: string,
  given?: { readonly rollout: Rollout; readonly nodes: string[] },
): Promise<RunStatus | undefined> {
  const {
    stage: { random, world },
    focus,
    hosts,
    monitor,
  } = host.scene;
  const input = bytesOfText(pick(random, ['', 'v42']));
  // Half of the runs repeat the job of the previous run, so that runs of one job often overlap.
  const fresh = pick(random, focus.jobs);
  const job = givenJob ?? pick(random, [fresh, [...monitor.runs.values()].at(-1)?.plan.request.job ?? fresh]);
  const maxFailures = pick(random, [undefined, undefined, 0, 0, 1, 2]);
  const minHealthy = pick(random, [undefined, undefined, 0, 1, 2, 3]);
  const rollout = given?.rollout ?? {
    batch: pick(random, [0, 1, 1, 1, 2, 2, 3]),
    drainTimeoutMs: focus.drainTimeoutMs,
    ...(maxFailures !== undefined && { maxFailures }),
    ...(minHealthy !== undefined && { minHealthy }),
    ...pick(random, focus.rollouts),
  };
  const nodes =
    given?.nodes ??
    hosts
      .filter(({ service }, at) => at === 0 || random.below(8) < (service ? 7 : 2))
      .map(({ name }) => name);
  return command(host, async () => {
    const { id, now, targets } = await host.base.call('job-targets', { job, nodes, tags: [], services: [] });
    const names = targets.map(({ node }) => node);
    const request = {
      id,
      job,
      args: [],
      inputDigest: sha256Hex(input),
      targets: names,
      round: 1,
      expires: now,
    };
    const plan: JobPlan = { request, rollout: { ...rollout, watchTimeMs: 0 }, by: 'operator' };
    host.base.note?.(`starts ${id} of ${job} on ${names}, ${JSON.stringify(rollout)}`);
    const empty = {
      terms: [],
      works: [],
      reports: new Map(),
      cancels: [],
      knownSuccesses: new Set<string>(),
      overwrites: new Set<string>(),
      askedAt: world.now,
    };
    monitor.runs.set(id, { ...empty, plan, origin: host, isForced: false, hasLostState: false });
    const body = { plan: JSON.stringify(plan), input: encodeBase64(input) };
    return host.base.call('job-start', body).catch((error: CodedError) => {
      // A refused run does not exist, so it must not use up one of the seed's runs.
      if (error.code === 'ERR_JOB_BUSY') monitor.runs.delete(id);
      throw error;
    });
  });
}

/** Runs `reeve job status`, and checks the status. */
export function lookUp(host: JobHost, id: string): Promise<RunStatus | undefined> {
  const { stage, monitor } = host.scene;
  const readAt = stage.world.now;
  return command(host, async () => {
    const status = await host.base.call('job-status', { id, version: 0, waitMs: 0 });
    host.base.note?.(
      `finds ${id} ${status.state} on ${status.coordinator}: ${JSON.stringify(status.counts)}`,
    );
    // A status names its coordinator but not its term, so assume the coordinator's first term.
    const term = monitor.runOf(id).terms.find(({ coordinator }) => coordinator === status.coordinator);
    if (term !== undefined) monitor.checkReport(host, { status, term }, readAt);
    return status;
  });
}

export interface ResumeOptions {
  readonly retryFailed?: boolean;
  readonly force?: boolean;
  readonly overwrite?: boolean;
  readonly rollout?: Partial<Rollout>;
}

/** Runs `reeve job resume`. */
export function resumeRun(host: JobHost, id: string, options: ResumeOptions): Promise<RunStatus | undefined> {
  const { retryFailed = false, force = false, overwrite = false, rollout } = options;
  return command(host, async () => {
    const status = await lookUp(host, id);
    if (status === undefined || status.state === 'succeeded') return status;
    const { plan, targets } = status;
    const request = { ...plan.request, round: retryFailed ? retryRound(plan, targets) : plan.request.round };
    host.base.note?.(
      `resumes ${id} in round ${request.round}${force ? ' with -force' : ''}${overwrite ? ' with -overwrite' : ''}`,
    );
    host.scene.monitor.runOf(id).isOverwriteRequested ||= overwrite;
    const next = { ...plan, request, rollout: { ...plan.rollout, ...rollout } };
    return host.base.call('job-resume', { plan: JSON.stringify(next), force, overwrite });
  });
}

/** Runs `reeve job cancel`. */
export function cancelRun(host: JobHost, id: string, kill: boolean): Promise<void> {
  const { monitor, hosts } = host.scene;
  const run = monitor.runOf(id);
  const knownTerms = run.terms.length;
  return command(host, async () => {
    const status = await host.base.call('job-cancel', { id, kill });
    host.base.note?.(`has cancelled ${id}: ${status.state} ${JSON.stringify(status.counts)} ${status.notes}`);
    const coordinator = hosts.find(({ name }) => name === status.coordinator) as JobHost;
    const { term } = coordinator.savedRun(id) ?? {};
    // After a concurrent resume, the reply may describe a term that was never cancelled.
    const isCancelled = run.terms.length === knownTerms && ['running', 'cancelled'].includes(status.state);
    if (isUnsaved(status)) monitor.saw('cancel that is not on disk');
    if (isCancelled && coordinator.base.isAwake && term?.coordinator === status.coordinator)
      run.cancels.push({ status, term });
  });
}
