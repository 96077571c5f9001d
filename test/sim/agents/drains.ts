import { dutyStatusesOf } from '../../../src/api/duties.ts';
import { outOfService } from '../../../src/api/service.ts';
import type { FeatureHost } from '../../../src/feature-api/feature-host.ts';
import type { SavedRun } from '../../../src/features/jobs/core/messages.ts';
import type { Agent } from './agent.ts';
import { DUTY } from './duties/work.ts';
import type { Host } from './host.ts';
import type { Stage } from './stage.ts';
import type { Workload } from './workload.ts';

/** These workloads check that a drain protects the whole service. They must be created after those of duties and jobs. */

/** A service on exactly two hosts, so that one vanished instance leaves only one. */
const PAIR = 'pair';
const VANISH_MS = 5_000;

interface WatchedRun {
  readonly coordinators: Set<Host>;
  /** The hosts that the run has drained, and that have not returned to service. */
  readonly drained: Set<Host>;
  /** False once `-min-healthy` may allow the run to drain both hosts. */
  isProtected: boolean;
}

function setPair({ config }: Host, isProvided: boolean): void {
  const { [PAIR]: _pair, ...others } = config['services'] as Record<string, object>;
  config['services'] = isProvided ? { ...others, [PAIR]: { port: 81 } } : others;
}

/** Removes the host's instance for a while, as a job's script may do. */
function vanish(host: Host): void {
  const change = (isProvided: boolean) => (): void => {
    setPair(host, isProvided);
    if (host.isAwake) host.reload();
  };
  host.stage.endAfter(0, change(false));
  host.stage.endAfter(VANISH_MS, change(true));
}

/** `last-instance`: a run never has both instances of a service drained, even if the first has vanished from the catalog. */
export function lastInstanceWorkload(stage: Stage): Workload {
  const pair = stage.hosts.filter(({ config }) => config['jobs'] !== undefined).slice(0, 2);
  // The service blocks every run with a `-min-healthy` above 1, so only some seeds have it.
  if (pair.length < 2 || stage.random.below(2) === 0) return {};
  for (const host of pair) setPair(host, true);
  const runs = new Map<string, WatchedRun>();
  /** Draining an instance that the coordinator considers unhealthy is always allowed. */
  const readCatalog = (host: Host, { services }: FeatureHost): void => {
    const instances = services.instances(PAIR);
    for (const run of runs.values()) {
      if (!run.coordinators.has(host)) continue;
      if (instances.some(({ node, healthy }) => !healthy && !run.drained.has(stage.host(node))))
        run.isProtected = false;
      if (run.isProtected && instances.length === 1 && run.drained.size > 0)
        stage.count('drained instance that vanishes');
    }
  };
  const coordinates = (host: Host, node: FeatureHost, id: string, isNew: boolean): void => {
    const bytes = node.stores.files.read(`coordinated-runs/${id}.json`) as Uint8Array;
    const { run: stored, isForced } = JSON.parse(Buffer.from(bytes).toString()).saved as SavedRun;
    const isProtected = isNew && node.services.instances(PAIR).length === 2 && stored.witnesses.length > 0;
    const run = runs.get(id) ?? { coordinators: new Set(), drained: new Set(), isProtected };
    runs.set(id, run);
    run.coordinators.add(host);
    if (isForced === true || stored.plan.rollout.minHealthy === 0) run.isProtected = false;
    readCatalog(host, node);
  };
  const returns = (host: Host): void => {
    for (const run of runs.values()) if (run.drained.delete(host)) run.isProtected = false;
  };
  return {
    hostFeatures({ host }, node) {
      const record = node.history.job.bind(node.history);
      node.history.job = (change) => {
        record(change);
        if (change.node !== host.name && (change.state === 'started' || change.state === 'resumed'))
          coordinates(host, node, change.id, change.state === 'started');
      };
      node.services.onChange(() => readCatalog(host, node));
      return {};
    },
    onStart({ host, features: { drain } }) {
      if (!pair.includes(host)) return;
      const enter = drain.service.enter.bind(drain.service);
      drain.service.enter = (id, job) => {
        const run = runs.get(id);
        run?.drained.add(host);
        if (run?.isProtected === true && run.drained.size === 2)
          stage.fail('last-instance', `${id} drains ${host.name} while the other instance is drained`);
        if (run?.isProtected === true && stage.random.below(2) === 0) vanish(host);
        return enter(id, job);
      };
    },
    onFault(fault) {
      if (fault === 'lost state directory' || fault === 'restored backup')
        for (const run of runs.values()) run.isProtected = false;
    },
    check() {
      for (const host of pair)
        if (host.agent?.running && !host.agent.features.maintenance.mode.isKeptByJob) returns(host);
    },
    isReady: () =>
      stage.hosts.every(({ agent }) => agent?.features.host.services.instances(PAIR).length === 2),
  };
}

/** What the script `duty` has done on a host. */
interface DutyRun {
  readonly agent: Agent;
  readonly boots: number;
  state: 'acquiring' | 'acquired' | 'releasing';
}

interface WatchedDrain {
  readonly agent: Agent;
  /** The members that the drained host has seen as eligible throughout. Empty if that host did not own the duty. */
  successors: readonly string[];
  hasSuccessorAcquired: boolean;
}

/** `duty-handover`: a drain ends only after the host's `lost`, and after the `acquired` of a successor if there is one. */
export function handoverWorkload(stage: Stage): Workload {
  const script = stage.scripts.get('duty');
  if (script === undefined) return {};
  const scripts = new Map<Host, DutyRun>();
  const drains = new Map<Host, WatchedDrain>();
  stage.scripts.set('duty', (call) => {
    const { agent, env } = call;
    const plan = script(call);
    const isAcquiring = env.get('SERF_EVENT') === 'duty-acquired';
    const run: DutyRun = {
      agent,
      boots: agent.host.machine.boots,
      state: isAcquiring ? 'acquiring' : 'releasing',
    };
    if (isAcquiring || scripts.has(agent.host)) scripts.set(agent.host, run);
    const onEnd = (isComplete: boolean): void => {
      plan.onEnd?.(isComplete);
      if (!isComplete || plan.code || scripts.get(agent.host) !== run) return;
      if (isAcquiring) run.state = 'acquired';
      else scripts.delete(agent.host);
    };
    return { ...plan, onEnd };
  });
  const eligibleFor = ({ host, features }: Agent): string[] =>
    features.host.cluster
      .members()
      .filter(
        (member) =>
          member.name !== host.name &&
          outOfService(member) === undefined &&
          (dutyStatusesOf(member).get(DUTY)?.weight ?? 0) > 0,
      )
      .map(({ name }) => name);
  const update = (drain: WatchedDrain, host: Host): void => {
    // An operator may end the maintenance, and the host may then acquire the duty again.
    if (!drain.agent.features.maintenance.mode.record.on) drains.delete(host);
    if (drain.hasSuccessorAcquired || drain.successors.length === 0) return;
    drain.hasSuccessorAcquired = [...scripts].some(
      ([other, { state }]) => other !== host && state === 'acquired',
    );
    const eligible = eligibleFor(drain.agent);
    drain.successors = drain.successors.filter((name) => eligible.includes(name));
  };
  const verify = (agent: Agent): void => {
    const { host } = agent;
    const drain = drains.get(host);
    if (drain?.agent !== agent) return;
    drains.delete(host);
    if (scripts.get(host)?.boots === host.machine.boots)
      stage.fail('duty-handover', `the drain of ${host.name} ends before it has released the duty`);
    if (drain.hasSuccessorAcquired) stage.count('drain that hands a duty over');
    else if (drain.successors.length > 0)
      stage.fail(
        'duty-handover',
        `the drain of ${host.name} ends before ${drain.successors} has acquired the duty`,
      );
  };
  return {
    onStart(agent) {
      const { service } = agent.features.drain;
      const [enter, awaitDrained] = [service.enter.bind(service), service.awaitDrained.bind(service)];
      service.enter = (id, job) => {
        const own = scripts.get(agent.host);
        const successors = own?.agent === agent && own.state === 'acquired' ? eligibleFor(agent) : [];
        drains.set(agent.host, { agent, successors, hasSuccessorAcquired: false });
        return enter(id, job);
      };
      service.awaitDrained = (peers, options) => {
        const drained = awaitDrained(peers, options);
        drained.then(
          () => verify(agent),
          () => undefined,
        );
        return drained;
      };
    },
    onEnd: ({ host }) => void drains.delete(host),
    check: () => drains.forEach(update),
  };
}
