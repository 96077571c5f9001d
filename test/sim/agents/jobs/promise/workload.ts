import { BY_CATCH_UP, type RunSummary } from '../../../../../src/api/jobs.ts';
import type { Millis } from '../../../../../src/base/machine.ts';
import type { Host } from '../../host.ts';
import { pick, type Stage, upTo } from '../../stage.ts';
import type { Workload } from '../../workload.ts';
import { Balancer } from '../balancer.ts';
import { operatorCommand, type RunOptions, startRun } from '../catch-up/start-run.ts';
import { CHECK, INSTALL, jobSystemOf, WebHost } from '../catch-up/web-host.ts';
import { followAdvice } from './advice.ts';
import { JOB, Monitor } from './monitor.ts';

const REBOOT = 'reboot';
const REBOOT_JOB = {
  command: [INSTALL],
  signers: 'none',
  drain: true,
  reboot: true,
  drain_wait: '500ms',
  checks_timeout: '12s',
  reboot_timeout: '40s',
};
const KINDS = ['good', 'good', 'good', 'good', 'fading', 'fading', 'broken', 'missing'];
/** The moments of a run at which something else happens. */
const DELAYS_MS: readonly Millis[] = [3_000, 15_000, 45_000];
const ENDED = /^Run (\S+) of job 'deploy' (succeeded|failed)/;

/** Operators deploy releases that may fail late, while hosts join, reboot and enter maintenance. The first host is the balancer. */
export class PromiseWorkload implements Workload {
  readonly webs: readonly WebHost[];
  readonly #stage: Stage;
  readonly #balancer: Balancer;
  readonly #monitor: Monitor;
  readonly #job: object;
  /** The deploys so far, oldest first. */
  readonly #deploys: { readonly id: string; readonly release: string; readonly events: Set<string> }[] = [];
  #releases = 0;

  readonly commands: NonNullable<Workload['commands']> = {
    deploy: (host) => void this.#deployNew(host),
    'deploy, and replace a host': (host, forMs) =>
      this.#during(host, 'join', (web) => web.replace(forMs / 8)),
    'deploy, and start maintenance': (host, forMs) =>
      this.#during(host, 'maintenance', ({ base }) => {
        this.setMaintenance(base, true);
        this.#stage.endAfter(forMs, () => this.setMaintenance(base, false));
      }),
    'deploy, and take the job from a host': (host, forMs) =>
      this.#during(host, 'undeclared', ({ base }) => {
        if (base === this.webs[0]?.base) return;
        this.setDeclared(base, false);
        if (this.#stage.random.below(4) > 0) this.#stage.endAfter(forMs, () => this.setDeclared(base, true));
      }),
    'deploy, and kill the coordinator': (host, forMs) =>
      this.#during(host, 'death', () => host.isAwake && host.losePower(forMs)),
    'deploy an earlier release': (host) =>
      void this.deploy(host, pick(this.#stage.random, this.#deploys)?.release ?? 'good-0'),
    'resume a deploy': (host) => void this.#resume(host),
    'reboot the hosts': (host) => void operatorCommand(host, () => startRun(host, REBOOT, '')),
  };

  constructor(stage: Stage) {
    const [first, ...others] = stage.hosts as [Host, ...Host[]];
    this.#stage = stage;
    for (const host of stage.hosts) host.anchors = stage.hosts.slice(0, 3);
    this.#balancer = new Balancer(first);
    this.webs = others.map((host) => new WebHost(host, [JOB]));
    this.#monitor = new Monitor(stage, first, this.webs);
    const { jobs } = (others[0] as Host).config as { jobs: Record<string, object> };
    this.#job = { ...jobs[JOB], tags: { role: 'web' } };
    for (const { config } of others) Object.assign(config, { tags: { role: 'web' }, jobs: this.#jobs(true) });
    stage.scripts.set(CHECK, ({ agent }) => ({ tookMs: 1, code: this.#webOf(agent.host).isWorking ? 0 : 2 }));
    stage.scripts.set(INSTALL, ({ agent, args: [id = ''] }) => {
      const web = this.#webOf(agent.host);
      if (web.planOf(id)?.request.job === JOB) return web.install(agent, id);
      stage.endAfter(500, () => agent.host.isAwake && agent.host.losePower(5_000));
      return { tookMs: 50, code: 0 };
    });
  }

  readonly hostFeatures: Workload['hostFeatures'] = (agent) => ({ jobSystem: jobSystemOf(agent) });

  readonly onStart: Workload['onStart'] = (agent) => {
    const renderers = agent.host === this.#balancer.host ? [this.#balancer.rendererOf(agent)] : [];
    agent.features.runner.balancers = () => renderers;
    const isNew = this.webs.some(({ base, installed }) => base === agent.host && installed.size === 0);
    if (isNew && this.#coordinators().length > 0) this.#monitor.saw('new host that starts during a run');
  };

  readonly onLog: Workload['onLog'] = (_agent, _level, text) => {
    const [, id, state] = ENDED.exec(text) ?? [];
    const deploy = this.#deploys.find((each) => each.id === id);
    if (deploy === undefined) return;
    if (state === 'succeeded') {
      this.#monitor.deploySucceeds(deploy.id);
      if (deploy.events.has('death'))
        this.#monitor.saw('deploy that succeeds after its coordinator has died');
    } else if (text.includes('not declared'))
      this.#monitor.saw('deploy that fails because a host lacks the job');
    else if (deploy.release.startsWith('fading'))
      this.#monitor.saw('deploy that fails after a host has returned to service');
  };

  favorite(): Host | undefined {
    return pick(this.#stage.random, this.#coordinators());
  }

  isReady(): boolean {
    return this.webs.every(({ isInService }) => isInService);
  }

  check(): void {
    this.#monitor.check();
  }

  unsettled(): ReturnType<NonNullable<Workload['unsettled']>> {
    const isOver = this.#coordinators().length === 0 && this.#stage.hosts.every(({ isAwake }) => isAwake);
    return isOver ? undefined : { check: 'advice-repairs', text: 'a run does not end' };
  }

  finish(): Promise<void> {
    return followAdvice(this.#stage, this, this.#monitor);
  }

  async deploy(
    host: Host,
    release: string,
    options: RunOptions = {},
    events = new Set<string>(),
  ): Promise<void> {
    const status = await operatorCommand(host, () =>
      startRun(host, JOB, release, { inspect: true, watchTimeMs: 10_000, ...options }),
    );
    if (status !== undefined) this.#deploys.push({ id: status.id, release, events });
  }

  setMaintenance(host: Host, on: boolean): void {
    void operatorCommand(host, () => host.call('maint-set', { on, reason: '', by: 'operator', forMs: 0 }));
  }

  setDeclared(host: Host, isDeclared: boolean): void {
    host.config['jobs'] = this.#jobs(isDeclared);
    host.reload();
  }

  #jobs(isDeclared: boolean): object {
    return { [REBOOT]: REBOOT_JOB, ...(isDeclared && { [JOB]: this.#job }) };
  }

  #webOf(host: Host): WebHost {
    return this.webs.find(({ base }) => base === host) as WebHost;
  }

  #coordinators(): Host[] {
    const isActive = ({ state, by }: RunSummary): boolean => state === 'running' && by !== BY_CATCH_UP;
    return this.#stage.hosts.filter(
      ({ agent }) => agent?.running && agent.features.coordinator.runs().some(isActive),
    );
  }

  #deployNew(host: Host, events?: Set<string>): Promise<void> {
    const { random } = this.#stage;
    this.#releases += 1;
    const options = {
      batch: pick(random, [1, 1, 2, 3]),
      maxFailures: pick(random, [0, 0, 1]),
      watchTimeMs: pick(random, [0, 5_000, 30_000]),
    };
    return this.deploy(host, `${pick(random, KINDS)}-${this.#releases}`, options, events);
  }

  /** Starts a deploy, and disturbs it a little later. */
  #during(host: Host, event: string, disturb: (web: WebHost) => unknown): void {
    const { random } = this.#stage;
    const events = new Set<string>();
    void this.#deployNew(host, events);
    this.#stage.endAfter(upTo(random, DELAYS_MS), () => {
      events.add(event);
      disturb(pick(random, this.webs));
    });
  }

  #resume(host: Host): Promise<unknown> {
    const { random } = this.#stage;
    const deploy = pick(random, this.#deploys.slice(-3));
    const overwrite = random.below(2) === 0;
    return operatorCommand(host, async () => {
      if (deploy === undefined) return undefined;
      const { plan } = await host.call('job-status', { id: deploy.id, version: 0, waitMs: 0 });
      return host.call('job-resume', { plan: JSON.stringify(plan), force: false, overwrite });
    });
  }
}
