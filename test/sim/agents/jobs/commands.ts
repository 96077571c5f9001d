import type { Millis } from '../../../../src/base/machine.ts';
import { separate } from '../../../../src/sim/world/network/conditions.ts';
import { addressesOf, cutFor, FAULTS, type FaultName, sideOf } from '../faults.ts';
import { pick, upTo } from '../stage.ts';
import type { JobHost } from './job-host.ts';
import { cancelRun, lookUp, resumeRun, startRun } from './operator.ts';
import { rollBack } from './rollback.ts';

type Command = (host: JobHost, forMs: Millis, lastFault: FaultName | undefined) => unknown;

/** Runs a command for a random run, which is usually the latest one. */
function withRun(host: JobHost, command: (id: string) => unknown): void {
  const { monitor, stage } = host.scene;
  const ids = [...monitor.runs.keys()];
  if (host.base.isAwake && ids.length > 0) command(pick(stage.random, [...ids, ...ids.slice(-1)]));
}

function resume(host: JobHost): void {
  withRun(host, (id) => resumeRun(host, id, { retryFailed: host.base.stage.random.below(2) === 0 }));
}

export function setMaintenance({ base }: JobHost, on: boolean): void {
  base.call('maint-set', { on, reason: '', by: 'operator', forMs: 0 }).catch(() => undefined);
}

/** Injects a fault right after a step of the protocol, on the host that took the step. */
const faultAtStep: Command = ({ scene }, forMs, fault) => {
  const { random, workloads } = scene.stage;
  const waitsForStart = random.below(2) === 0;
  let steps = waitsForStart ? 0 : random.below(16);
  scene.onStep = ({ base }, isStart) => {
    if (fault === undefined || (waitsForStart && !isStart) || steps-- !== 0) return;
    scene.stage.endAfter(upTo(random, [0, 3, 50]), () => {
      if (!base.isAwake || !workloads.every((one) => one.allows?.(fault, base) ?? true)) return;
      base.note?.(`${fault.toUpperCase()} (${forMs} ms)`);
      for (const workload of workloads) workload.onFault?.(fault, base, forMs);
      FAULTS[fault](base, forMs);
    });
  };
};

export const COMMANDS = {
  'job run': (host) => host.scene.monitor.runs.size < host.scene.focus.maxRuns && startRun(host),
  'two job runs at the same instant': (host) => {
    const { monitor, focus, stage, hosts } = host.scene;
    const other = pick(stage.random, hosts);
    if (monitor.runs.size >= focus.maxRuns || !other.base.isAwake) return;
    const job = pick(stage.random, focus.jobs);
    for (const each of [host, other]) void startRun(each, job);
  },
  'job status': (host) => withRun(host, (id) => lookUp(host, id)),
  'job resume': resume,
  'job resume -force': (host) => withRun(host, (id) => resumeRun(host, id, { force: true })),
  'job resume -overwrite': (host) => withRun(host, (id) => resumeRun(host, id, { overwrite: true })),
  'job resume on both sides of a partition': (host, forMs) => {
    const { stage, hosts } = host.scene;
    if (!stage.workloads.every((one) => one.allows?.('partition', host.base) ?? true)) return;
    for (const workload of stage.workloads) workload.onFault?.('partition', host.base, forMs);
    const side = sideOf(host.base);
    const others = hosts.filter(({ base }) => !side.includes(base));
    cutFor(stage, forMs, separate(addressesOf(side)));
    for (const each of others.length === 0 ? [host] : [host, pick(stage.random, others)])
      stage.endAfter(stage.random.float() * forMs, () => resume(each));
  },
  'job cancel': (host) => withRun(host, (id) => cancelRun(host, id, host.base.stage.random.below(2) === 0)),
  'maintenance during a job': (host, forMs) => {
    setMaintenance(host, true);
    host.base.stage.endAfter(forMs, () => setMaintenance(host, false));
  },
  'end the maintenance of a job': (host) => host.isDrainedByJob && setMaintenance(host, false),
  'held balancer': ({ scene }, forMs) => scene.balancer.hold(forMs),
  'failing check of a job': (host, forMs) => {
    host.setChecks(false);
    host.base.stage.endAfter(forMs, () => host.setChecks(true));
  },
  'repeat a fault at a step of a job': faultAtStep,
  'rollback without the coordinator': rollBack,
} satisfies Record<string, Command>;

export type CommandName = keyof typeof COMMANDS;
