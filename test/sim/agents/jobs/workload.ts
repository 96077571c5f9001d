import { shuffle } from '../../../../src/base/random.ts';
import { loadCoordinator } from '../../../../src/features/jobs/coordinator/feature.ts';
import { DutyWorkload } from '../duties/workload.ts';
import type { FaultName } from '../faults.ts';
import type { Host } from '../host.ts';
import { pick, type Stage } from '../stage.ts';
import type { Action, Workload } from '../workload.ts';
import { Balancer } from './balancer.ts';
import { COMMANDS, type CommandName } from './commands.ts';
import { COMBINED, type Focus } from './focus.ts';
import { CHECK, JobHost } from './job-host.ts';
import { Monitor } from './monitor.ts';
import { observeFeatures, observeNode } from './observe.ts';
import { patchFleet } from './patching.ts';
import { Recovery } from './recovery.ts';
import { rollBack } from './rollback.ts';
import type { Scene } from './scene.ts';

// Loading a module takes real time, which must not pass during a simulation.
await loadCoordinator();

const SERVICES = ['app', 'app', 'app', 'app', 'app', 'backend', undefined];

/** Operators start, resume and cancel runs of jobs that drain and reboot the hosts (docs/protocol/jobs.md). */
export function jobWorkload(stage: Stage, focus: Focus = COMBINED): Workload {
  const scene = createScene(stage, focus);
  const { hosts, monitor, balancer } = scene;
  const { random } = stage;
  const of = (base: Host): JobHost => hosts[stage.hosts.indexOf(base)] as JobHost;
  const recovery = new Recovery(scene);
  const kinds = focus.commands ?? someCommands(stage);
  // The other commands are of little use while no run is active.
  const startingKinds: CommandName[] = [
    'job run',
    'job resume',
    ...kinds.filter((name) => name.startsWith('job resume')),
  ];
  const seen = hosts.map(() => ({ boots: 1, isLeaving: false }));
  const streamCut = pick(random, focus.streamCuts);
  let lastFault: FaultName | undefined;
  const coordinators = (): JobHost[] =>
    hosts.filter(({ agent }) => agent?.features.coordinator.runs().some(({ state }) => state === 'running'));
  const operate: Action = (base, forMs) => {
    // A resume would replace the coordinator whose return `rollBack` tests.
    if ([...monitor.runs.values()].some(({ absence }) => absence && stage.world.now < absence.until)) return;
    const isActive = coordinators().length > 0 || (focus.isPlanned && monitor.runs.size > 0);
    const name = monitor.runs.size === 0 ? 'job run' : pick(random, isActive ? kinds : startingKinds);
    if (monitor.runs.size === 0 && streamCut > 0) Object.assign(stage.world.conditions, { streamCut });
    base.note?.(name.toUpperCase());
    stage.count(name);
    COMMANDS[name](of(base), forMs, lastFault);
  };
  return {
    commands: { 'any job command': operate },
    hostFeatures(agent, node) {
      observeNode(of(agent.host), agent, node);
      return { jobSystem: of(agent.host).scripts.systemOf(agent) };
    },
    onStart(agent) {
      observeFeatures(of(agent.host), agent);
      const renderers = agent.host === balancer.host ? [balancer.rendererOf(agent)] : [];
      agent.features.runner.balancers = () => renderers;
    },
    onEnd({ host }, how) {
      monitor.agentExits(of(host), how === 'restart');
      of(host).agentEnded();
    },
    onFault(fault, host) {
      lastFault = fault;
      if (fault === 'lost state directory') monitor.losesRuns(of(host));
      if (fault === 'lost state directory' || fault === 'restored backup') monitor.losesMaintenance(of(host));
    },
    favorite: () =>
      pick(random, [...coordinators(), ...hosts.filter(({ scripts }) => scripts.running.length > 0)])?.base,
    check() {
      for (const [at, last] of seen.entries()) {
        const host = hosts[at] as JobHost;
        const { machine, agent } = host.base;
        const isLeaving =
          agent?.isExiting === true && ['leaving', 'left'].includes(agent.running?.cluster.state ?? '');
        if (machine.boots !== last.boots) monitor.boots(host);
        if (isLeaving && !last.isLeaving) monitor.leaves(host);
        last.boots = machine.boots;
        last.isLeaving = isLeaving;
      }
    },
    isReady: () =>
      hosts.every(({ node }) =>
        hosts.every(
          ({ name, service, areChecksPassing }) =>
            service === undefined ||
            node?.services.instances(service).find((each) => each.node === name)?.healthy ===
              areChecksPassing,
        ),
      ),
    onHealed: () => void Object.assign(scene, { scriptFailureRate: 0, maxScriptMs: 300, onStep: undefined }),
    unsettled: () => recovery.unsettled(),
    async finish() {
      const duty = stage.workloads.find((one) => one instanceof DutyWorkload);
      // The balancer's web servers would make the run several times as expensive to simulate.
      if (duty !== undefined && stage.addedHosts.size === 0) await patchFleet(scene, duty);
    },
  };
}

function createScene(stage: Stage, focus: Focus): Scene {
  const { random, world } = stage;
  const scene: Scene = {
    stage,
    focus,
    hosts: [],
    monitor: new Monitor(stage),
    balancer: new Balancer(pick(random, stage.hosts)),
    scriptFailureRate: pick(random, focus.scriptFailureRates),
    maxScriptMs: pick(random, focus.maxScriptMs),
    pendingCommands: 0,
    onStep: undefined,
  };
  for (const [at, base] of stage.hosts.entries()) {
    const host = new JobHost(scene, base, at === 0 ? SERVICES[0] : pick(random, SERVICES));
    host.areChecksPassing = focus.isPlanned === true || random.below(12) > 0;
    scene.hosts.push(host);
    scene.monitor.watch(host);
  }
  stage.scripts.set(CHECK, ({ agent }) => {
    const host = scene.hosts.find(({ base }) => base === agent.host) as JobHost;
    if (host.areChecksPassing) host.passedAt = world.now;
    return { tookMs: 1, code: host.areChecksPassing ? 0 : 2 };
  });
  return scene;
}

/** Each seed uses only some commands, so that the same commands often coincide. */
function someCommands({ random }: Stage): CommandName[] {
  const names = (Object.keys(COMMANDS) as CommandName[]).filter((name) => COMMANDS[name] !== rollBack);
  shuffle(names, random);
  return [
    ...names.slice(0, 2 + random.below(3)),
    'job run',
    'job resume',
    'repeat a fault at a step of a job',
  ];
}
