import type { RunStatus } from '../../../../../src/api/jobs.ts';
import type { Millis } from '../../../../../src/base/machine.ts';
import { separate } from '../../../../../src/sim/world/network/conditions.ts';
import { addressesOf, cutFor, type FaultName } from '../../faults.ts';
import type { Host } from '../../host.ts';
import { pick, type Stage } from '../../stage.ts';
import { passUntil } from '../../trial.ts';
import type { Workload } from '../../workload.ts';
import { Balancer } from '../balancer.ts';
import { Monitor } from './monitor.ts';
import { operatorCommand, type RunOptions, startRun } from './start-run.ts';
import { CHECK, INSTALL, jobSystemOf, type ReleaseKind, releaseOf, WebHost } from './web-host.ts';

const MAX_RUN_MS: Millis = 600_000;
/** Long enough for the members to notice a partition, or for a small cluster to deploy. */
const STEP_MS: Millis = 20_000;
const MAX_FINAL_TRIES = 4;
const HOST_LOSSES: readonly FaultName[] = ['crash', 'power loss', 'graceful stop'];

/** Operators deploy and roll back jobs with `catch_up`. The first host is the balancer, and all others serve. */
export class CatchUpWorkload implements Workload {
  readonly webs: readonly WebHost[];
  readonly #stage: Stage;
  readonly #jobs: readonly string[];
  readonly #balancer: Balancer;
  readonly #monitor: Monitor;
  #releases = 0;
  #lastId: string | undefined;

  readonly commands: NonNullable<Workload['commands']> = {
    deploy: (host) => void this.#deploy(host, 'good'),
    'deploy to one host': (host) => {
      const { name } = pick(this.#stage.random, this.webs);
      void this.#deploy(host, pick(this.#stage.random, ['good', 'missing']), { nodes: [name] });
    },
    'deploy a broken release, and roll back': (host, forMs) => {
      const job = pick(this.#stage.random, this.#jobs);
      void this.start(host, job, this.#newRelease('broken'));
      this.#stage.endAfter(Math.min(forMs, STEP_MS), () => void this.#rollBack(this.#balancer.host, job));
    },
    'deploy while hosts are cut off': () => this.#deployBehindPartition(),
    'make a host that is behind the last server': () => this.#stopAllButOutdatedHost(),
    'resume the last run': (host) => void this.#resume(host),
    'replace a host': (host, forMs) => {
      if (host === this.#balancer.host) return;
      this.#monitor.hostIsLost();
      this.#monitor.forget(host);
      this.#webOf(host).replace(forMs);
    },
  };

  constructor(stage: Stage) {
    const [first, ...others] = stage.hosts as [Host, ...Host[]];
    this.#stage = stage;
    this.#jobs = pick(stage.random, [['deploy'], ['deploy', 'assets']]);
    for (const host of stage.hosts) host.anchors = stage.hosts.slice(0, 3);
    this.#balancer = new Balancer(first);
    this.webs = others.map((host) => new WebHost(host, this.#jobs));
    this.#monitor = new Monitor(stage, this.webs, this.#jobs);
    stage.scripts.set(CHECK, ({ agent }) => ({ tookMs: 1, code: this.#webOf(agent.host).isWorking ? 0 : 2 }));
    stage.scripts.set(INSTALL, ({ agent, args: [id = ''] }) => {
      const web = this.#webOf(agent.host);
      const script = web.install(agent, id);
      this.#monitor.scriptStarts(web, script.plan);
      return script;
    });
  }

  readonly hostFeatures: Workload['hostFeatures'] = (agent) => ({ jobSystem: jobSystemOf(agent) });

  readonly onStart: Workload['onStart'] = (agent) => {
    const renderers = agent.host === this.#balancer.host ? [this.#balancer.rendererOf(agent)] : [];
    agent.features.runner.balancers = () => renderers;
    this.#monitor.agentStarts(agent);
  };

  onFault(fault: FaultName): void {
    if (HOST_LOSSES.includes(fault)) this.#monitor.hostIsLost();
  }

  /** A fault on a coordinator makes it return late. */
  favorite(): Host | undefined {
    return pick(this.#stage.random, this.#coordinators());
  }

  isReady(): boolean {
    return this.webs.every(({ isInService }) => isInService);
  }

  check(): void {
    this.#monitor.check();
  }

  unsettled(): ReturnType<Monitor['unsettled']> {
    const problem = this.#monitor.unsettled();
    if (problem !== undefined || this.#coordinators().length === 0) return problem;
    return { check: 'ends-on-current-run', text: 'a run does not end' };
  }

  /** Whatever the faults have left behind, one deploy of each job must bring every host back. */
  async finish(): Promise<void> {
    const isBroken = (job: string): boolean =>
      this.webs.some(({ installed }) => installed.get(job)?.request.args[0]?.startsWith('broken'));
    // The check covers both jobs, so a host on which both are broken needs two deploys of the first.
    const jobs = [...this.#jobs.filter(isBroken), ...this.#jobs];
    for (const job of jobs) await this.#deployFinal(job);
    const isDone = ({ isInService, installed }: WebHost): boolean =>
      isInService &&
      [...installed.values()].filter((plan) => releaseOf(plan) === 'final').length === this.#jobs.length;
    if (await passUntil(this.#stage, () => this.webs.every(isDone), MAX_RUN_MS)) return;
    const names = this.webs.filter((web) => !isDone(web)).map(({ name }) => name);
    this.#stage.fail('ends-on-current-run', `the last deploy has not reached ${names}`);
  }

  /** A host refuses a run during its attempt at another job. The operator then waits and tries again, as the message advises. */
  async #deployFinal(job: string): Promise<void> {
    const { host } = this.#balancer;
    for (let tries = 0; tries < MAX_FINAL_TRIES; tries += 1) {
      let hasStarted = false;
      void this.start(host, job, 'final').finally(() => {
        hasStarted = true;
      });
      await passUntil(this.#stage, () => hasStarted && this.#coordinators().length === 0, MAX_RUN_MS);
      const run = host.agent?.features.coordinator.runs().find(({ id }) => id === this.#lastId);
      if (!run?.counts['refused']) return;
      const isIdle = ({ agent }: WebHost): boolean => agent?.features.target.isOccupied() !== true;
      await passUntil(this.#stage, () => this.webs.every(isIdle), MAX_RUN_MS);
    }
  }

  #webOf(host: Host): WebHost {
    return this.webs.find(({ base }) => base === host) as WebHost;
  }

  #coordinators(): Host[] {
    return this.#stage.hosts.filter(
      ({ agent }) =>
        agent?.running && agent.features.coordinator.runs().some(({ state }) => state === 'running'),
    );
  }

  #newRelease(kind: ReleaseKind): string {
    this.#releases += 1;
    return `${kind}-${this.#releases}`;
  }

  #deploy(host: Host, kind: ReleaseKind, options?: RunOptions): Promise<unknown> {
    return this.start(host, pick(this.#stage.random, this.#jobs), this.#newRelease(kind), options);
  }

  /** A second, broken deploy can leave the returning hosts as the only servers. */
  #deployBehindPartition(): void {
    const stage = this.#stage;
    const side = this.webs.slice(1 + stage.random.below(this.webs.length - 1)).map(({ base }) => base);
    const kinds: ReleaseKind[] = ['good', pick(stage.random, ['good', 'broken'])];
    cutFor(stage, (kinds.length + 1) * STEP_MS, separate(addressesOf(side)));
    for (const [at, kind] of kinds.entries())
      stage.endAfter(
        (at + 1) * STEP_MS,
        () => void this.#deploy(this.#balancer.host, kind, { minHealthy: 0 }),
      );
  }

  /** One host misses a deploy. When its partition ends, all other servers have stopped. */
  #stopAllButOutdatedHost(): void {
    const stage = this.#stage;
    const { base: outdated } = pick(stage.random, this.webs);
    cutFor(stage, 3 * STEP_MS, separate(addressesOf([outdated])));
    stage.endAfter(STEP_MS, () => void this.#deploy(this.#balancer.host, 'good', { minHealthy: 0 }));
    stage.endAfter(2 * STEP_MS, () => {
      this.#monitor.hostIsLost();
      for (const { base } of this.webs) if (base !== outdated && base.isAwake) base.stop(4 * STEP_MS);
    });
  }

  async #rollBack(host: Host, job: string): Promise<void> {
    const [release] = this.#monitor.currentOn(host, job)?.args ?? [];
    const isCanary = ({ agent, installed, isWorking }: WebHost): boolean =>
      !isWorking && installed.get(job)?.request.id === agent?.features.target.drainingRun();
    const hasCanary = this.webs.some(isCanary);
    const status = release && (await this.start(host, job, release));
    if (status && hasCanary) this.#monitor.saw('rollback of a failing canary');
  }

  start(host: Host, job: string, release: string, options?: RunOptions): Promise<RunStatus | undefined> {
    return operatorCommand(host, async () => {
      const status = await startRun(host, job, release, options);
      this.#lastId = status.plan.request.id;
      return status;
    });
  }

  #resume(host: Host): Promise<unknown> {
    return operatorCommand(host, async () => {
      if (this.#lastId === undefined) return undefined;
      const { plan } = await host.call('job-status', { id: this.#lastId, version: 0, waitMs: 0 });
      return host.call('job-resume', { plan: JSON.stringify(plan), force: false });
    });
  }
}
