import { isFailure, MAX_JOB_TARGETS, type RunStatus } from '../../../../src/api/jobs.ts';
import type { Millis } from '../../../../src/base/machine.ts';
import { runToEnd } from '../../platform/run.ts';
import { DUTY } from '../duties/work.ts';
import type { DutyWorkload } from '../duties/workload.ts';
import type { Host } from '../host.ts';
import { pick, type Stage, upTo } from '../stage.ts';
import { isFormed, pass, passUntil } from '../trial.ts';
import type { Workload } from '../workload.ts';
import { setMaintenance } from './commands.ts';
import type { JobHost } from './job-host.ts';
import { cancelRun, lookUp, resumeRun, startRun } from './operator.ts';
import { isBusy } from './recovery.ts';
import type { Scene } from './scene.ts';

/** The longest time from the end of one host's `lost` to the start of the next host's `acquired`. */
const MAX_HANDOVER_MS: Millis = 2_500;
const MAX_WAIT_MS: Millis = 300_000;
const DRAIN_TIMEOUT_MS: Millis = 20_000;
/** Scripts and reboots must often outlast a handover and a lease. A reboot takes up to a third of its timeout. */
const MAX_SCRIPT_MS: Millis = 6_000;
const REBOOT_TIMEOUT = '45s';
const RELOAD_MS: Millis = 500;
/** With fewer voters, the plan only warns about a reboot. */
const MIN_PROTECTED_VOTERS = 3;

export const HANDICAPS = ['no handicap', 'a host off', 'drained standbys', 'failing scripts'] as const;
type Handicap = (typeof HANDICAPS)[number];

/**
 * Drains or reboots the recovered cluster in one run, during which no fault begins.
 *
 * - `run-spares-duty`: the duty never lacks an owner for longer than a handover.
 * - `run-ends`: the run ends, and a duty with all its candidates and voters makes it skip no host.
 */
export async function patchFleet(scene: Scene, duty: DutyWorkload): Promise<void> {
  const { stage } = scene;
  const handicap = pick<Handicap>(stage.random, ['no handicap', ...HANDICAPS]);
  stage.note?.(`PATCHING with ${handicap}`);
  stage.count(`patching: ${handicap}`);
  await prepare(scene, duty);
  const off = await impose(handicap, scene, duty);
  if (stage.violation !== undefined) return;
  stage.workloads.push(ownerWatch(scene, duty));
  const hosts = scene.hosts.filter(({ base }) => base !== off);
  const { state, targets = [] } = (await run(scene, hosts, duty)) ?? {};
  await passUntilOrFail(stage, 'the duty has no owner', () => duty.isReady());
  stage.workloads.pop();
  if (stage.violation !== undefined) return;

  const spared = targets.find((one) => one.state === 'not-started' && one.reason?.includes(`'${DUTY}'`));
  stage.count(`patching: run that ${spared ? 'stops for the duty' : `has ${state ?? 'been refused'}`}`);
  if (spared && handicap === 'no handicap' && !targets.some((one) => isFailure(one.state)))
    stage.fail('run-ends', `the run skips ${spared.node} in a healthy cluster: ${spared.reason}`);
  off?.start();
  await passUntilOrFail(stage, 'the hosts do not all return', () => isFormed(stage));
}

async function passUntilOrFail(stage: Stage, problem: string, isDone: () => boolean): Promise<void> {
  if (!(await passUntil(stage, isDone, MAX_WAIT_MS))) stage.fail('run-ends', problem);
}

async function prepare(scene: Scene, duty: DutyWorkload): Promise<void> {
  scene.maxScriptMs = MAX_SCRIPT_MS;
  for (const host of scene.hosts) {
    if (host.isInMaintenance) setMaintenance(host, false);
    const jobs = host.base.config['jobs'] as Record<string, object> | undefined;
    Object.assign(jobs?.['drain-and-reboot'] ?? {}, { reboot_timeout: REBOOT_TIMEOUT });
    host.base.reload();
  }
  await pass(scene.stage, RELOAD_MS);
  await passUntilOrFail(scene.stage, 'the duty does not settle', () => duty.unsettled() === undefined);
}

/** Removes the duty's redundancy without affecting its owner. Returns the host that is now off. */
async function impose(handicap: Handicap, scene: Scene, duty: DutyWorkload): Promise<Host | undefined> {
  const { stage, hosts } = scene;
  const { candidates, terms } = duty;
  const others = hosts.filter(({ base }) => base !== duty.favorite());
  if (handicap === 'failing scripts') scene.scriptFailureRate = 0.5;
  if (handicap === 'drained standbys')
    for (const host of others) if (candidates.includes(host.base)) setMaintenance(host, true);
  const spare = others.filter(({ name, base }) =>
    terms.voters.includes(name) ? terms.voters.length >= MIN_PROTECTED_VOTERS : candidates.includes(base),
  );
  if (handicap !== 'a host off' || spare.length === 0) return undefined;
  const { base: off } = pick(stage.random, spare);
  const fault = pick(stage.random, ['graceful stop', 'power loss'] as const);
  for (const workload of stage.workloads) workload.onFault?.(fault, off, MAX_WAIT_MS);
  off[fault === 'power loss' ? 'losePower' : 'stop'](Number.POSITIVE_INFINITY);
  const hasNoticed = ({ agent }: Host): boolean =>
    agent?.running?.cluster.directory.member(off.name)?.status !== 'alive';
  await passUntilOrFail(stage, `${off.name} stays alive`, () => !off.agent && stage.hosts.every(hasNoticed));
  return off;
}

function ownerWatch(scene: Scene, duty: DutyWorkload): Workload {
  const { stage } = scene;
  let vacantSince: Millis | undefined;
  return {
    check() {
      const { now } = stage.world;
      if (now - (vacantSince ?? now) > MAX_HANDOVER_MS)
        stage.fail('run-spares-duty', `a run has left the duty without an owner for ${MAX_HANDOVER_MS} ms`);
      // A cancel or a resume in the middle of a handover changes the candidates, so the handover begins again.
      vacantSince =
        duty.favorite() === undefined && scene.pendingCommands === 0 ? (vacantSince ?? now) : undefined;
    },
  };
}

/** Starts the run on any host, sometimes cancels it and resumes it on any host, and returns its last status. */
async function run(
  { stage }: Scene,
  hosts: readonly JobHost[],
  { terms: { voters } }: DutyWorkload,
): Promise<RunStatus | undefined> {
  const { random, world } = stage;
  const command = async <T>(send: (host: JobHost) => Promise<T>): Promise<T> => {
    const awake = hosts.filter(({ base }) => base.isAwake);
    const reply = send(pick(random, awake.length > 0 ? awake : hosts));
    let isAnswered = false;
    void reply.finally(() => {
      isAnswered = true;
    });
    await passUntilOrFail(stage, 'a command does not return', () => isAnswered);
    return runToEnd(world, reply);
  };
  const awaitEnd = (): Promise<void> =>
    passUntilOrFail(stage, 'the run does not end', () => !hosts.some(isBusy));
  const mayReboot = voters.length === 0 || voters.length >= MIN_PROTECTED_VOTERS;
  const job = mayReboot && random.below(4) > 0 ? 'drain-and-reboot' : 'deploy';
  const batch = pick(random, [0, 0, 1, 2, 2, 3]);
  const rollout = { batch, maxFailures: MAX_JOB_TARGETS, drainTimeoutMs: DRAIN_TIMEOUT_MS };
  const nodes = hosts.filter(({ service }) => service !== undefined).map(({ name }) => name);
  const { id } = (await command((host) => startRun(host, job, { rollout, nodes }))) ?? {};
  if (id === undefined) return undefined;
  if (random.below(4) === 0) {
    await pass(stage, upTo(random, [2 * MAX_SCRIPT_MS]));
    await command((host) => cancelRun(host, id, false));
    await awaitEnd();
    await command((host) => resumeRun(host, id, {}));
  }
  await awaitEnd();
  return command((host) => lookUp(host, id));
}
