import { BY_CATCH_UP, type RunStatus } from '../../../../../src/api/jobs.ts';
import type { Millis } from '../../../../../src/base/machine.ts';
import type { Host } from '../../host.ts';
import { pick, type Stage } from '../../stage.ts';
import { pass, passUntil } from '../../trial.ts';
import type { Workload } from '../../workload.ts';
import { operatorCommand, type RunOptions, startRun } from '../catch-up/start-run.ts';
import { CHECK, INSTALL, jobSystemOf, WebHost } from '../catch-up/web-host.ts';
import { JOB } from '../promise/monitor.ts';
import { LoadBalancer, PORT } from './load-balancer.ts';
import { Monitor } from './monitor.ts';

/** The situations that the simulation must produce, because its invariants would otherwise hold trivially. */
export const SITUATIONS = [
  'deploy that succeeds',
  'spared last server',
  'release that a balancer cannot use',
];

const KINDS = ['good', 'good', 'good', 'local', 'rude', 'unready'];
const TICK_MS: Millis = 500;
/** The balancers of a new cluster need a moment to notify the hosts that they list. */
const NOTICES_MS: Millis = 5_000;
const MAX_RUN_MS: Millis = 900_000;
const ENDED = /^Run (\S+) of job 'deploy' (succeeded|failed)/;

/** Operators deploy releases that pass only their local check, while balancers lose servers. The first hosts are the balancers. */
export class ServingWorkload implements Workload {
  readonly webs: readonly WebHost[];
  readonly proxies: readonly LoadBalancer[];
  readonly monitor: Monitor;
  readonly #stage: Stage;
  /** The release of each deploy, by its ID. */
  readonly #releases = new Map<string, string>();
  #deploys = 0;

  readonly commands: NonNullable<Workload['commands']> = {
    deploy: (host) => this.#deployNew(host, KINDS),
    'deploy a good release': (host) => this.#deployNew(host, ['good']),
    'block a server': (_host, forMs) => this.#takeServer('unreachable', forMs),
    'disable a server': (_host, forMs) => this.#takeServer('disabled', forMs),
  };

  constructor(stage: Stage, kinds: readonly LoadBalancer['kind'][]) {
    this.#stage = stage;
    for (const host of stage.hosts) host.anchors = stage.hosts.slice(0, 3);
    this.webs = stage.hosts.slice(kinds.length).map((host) => new WebHost(host, [JOB]));
    this.proxies = kinds.map((kind, at) => new LoadBalancer(stage.hosts[at] as Host, kind, this.webs));
    this.monitor = new Monitor(stage, this.proxies);
    for (const { base } of this.webs) base.config['tags'] = { role: 'web' };
    stage.scripts.set(CHECK, () => ({ tookMs: 1, code: 0 }));
    stage.scripts.set(INSTALL, ({ agent, args: [id = ''] }) =>
      (this.webs.find(({ base }) => base === agent.host) as WebHost).install(agent, id),
    );
    this.#tick();
  }

  readonly hostFeatures: Workload['hostFeatures'] = (agent) => ({ jobSystem: jobSystemOf(agent) });

  readonly onStart: Workload['onStart'] = (agent) => {
    this.proxies.find(({ host }) => host === agent.host)?.attach(agent);
    // The check is a script here, because a simulated agent cannot send HTTP requests.
    const http = { path: '/health', host: 'localhost', isTls: false, timeoutMs: 1_000 };
    agent.features.services.portChecks = () => [{ port: PORT, http }];
  };

  readonly onLog: Workload['onLog'] = (_agent, _level, text) => {
    const [, id = '', state] = ENDED.exec(text) ?? [];
    const release = this.#releases.get(id);
    if (release === undefined) return;
    if (state === 'succeeded') this.monitor.deploySucceeds(release);
    else if (text.includes('usable server')) this.#stage.count('serving: spared last server');
    else if (!release.startsWith('good')) this.#stage.count('serving: release that a balancer cannot use');
  };

  onFault(_fault: string, { name }: Host): void {
    this.monitor.agentIsDown(name);
  }

  isReady(): boolean {
    if (this.#stage.world.now < NOTICES_MS) return false;
    return (
      this.webs.every(({ isInService }) => isInService) &&
      this.proxies.every(({ listed }) => listed.length === this.webs.length)
    );
  }

  get isDeploying(): boolean {
    return this.#stage.hosts.some(
      ({ agent }) =>
        agent?.running &&
        agent.features.coordinator.runs().some(({ state, by }) => state === 'running' && by !== BY_CATCH_UP),
    );
  }

  unsettled(): ReturnType<NonNullable<Workload['unsettled']>> {
    return this.isDeploying ? { check: 'healthy-deploy-works', text: 'a run does not end' } : undefined;
  }

  /** No rule may keep refusing a good release once the balancers reach every host again. */
  async finish(): Promise<void> {
    const stage = this.#stage;
    const host = stage.hosts[0] as Host;
    const succeeded = (): number => stage.counts.get('serving: deploy that succeeds') ?? 0;
    await pass(stage, 60_000);
    const before = succeeded();
    void this.deploy(host, 'good-last');
    if (!(await passUntil(stage, () => succeeded() > before, MAX_RUN_MS)))
      stage.fail('healthy-deploy-works', 'a good release fails on a healthy site');
  }

  async deploy(host: Host, release: string, options: RunOptions = {}): Promise<RunStatus | undefined> {
    const status = await operatorCommand(host, () =>
      startRun(host, JOB, release, { inspect: true, ...options }),
    );
    if (status !== undefined) this.#releases.set(status.id, release);
    return status;
  }

  #deployNew(host: Host, kinds: readonly string[]): void {
    const { random } = this.#stage;
    this.#deploys += 1;
    void this.deploy(host, `${pick(random, kinds)}-${this.#deploys}`, {
      batch: pick(random, [1, 1, 2, 3]),
      maxFailures: pick(random, [0, 0, 1, 3]),
      watchTimeMs: pick(random, [0, 5_000]),
    });
  }

  #takeServer(how: 'unreachable' | 'disabled', forMs: Millis): void {
    const { random } = this.#stage;
    const servers = pick(random, this.proxies)[how];
    const web = pick(random, this.webs);
    servers.add(web);
    this.monitor.disturbed();
    this.#stage.endAfter(4 * forMs, () => servers.delete(web));
  }

  #tick(): void {
    for (const proxy of this.proxies) proxy.check();
    for (const { name, isAwake } of this.#stage.hosts) if (!isAwake) this.monitor.agentIsDown(name);
    this.monitor.sendRequests();
    this.#stage.world.after(TICK_MS, () => this.#tick());
  }
}
