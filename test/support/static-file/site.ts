import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import {
  AGENT,
  type Daemon,
  type Finished,
  LAN,
  nextFreePort,
  runProgram,
  startReeve,
  stopAll,
  waitForMember,
} from '../agents.ts';
import { folderOfTest } from '../folder.ts';
import { until } from '../until.ts';
import { Application } from './application.ts';
import { BACKENDS, type Backend, type BackendName } from './backends.ts';
import { Balancer, SYSTEMCTL } from './balancer.ts';
import { SiteProxy } from './proxy.ts';
import { DNS_PORT, SETUPS, type Setup, type SetupName, STATIC_CONFIGS } from './setups.ts';

const HOSTS = ['lb', 'web1', 'web2', 'web3'] as const;
export type HostName = (typeof HOSTS)[number];

/** Another executable, such as an earlier release. */
const BINARY = process.env['REEVE_BINARY'] ?? AGENT;
const MAX_WAIT_MS = 60_000;

export interface Pair {
  readonly name: BackendName;
  readonly backend: Backend;
  readonly static: Balancer;
  readonly adopted: Balancer;
  readonly warnings: string[];
}

export interface SetupPair {
  readonly name: SetupName;
  readonly setup: Setup;
  readonly static: SiteProxy;
  readonly shipped: SiteProxy;
}

/** Two balancers for each HAProxy backend and each other setup, in front of the same hosts. */
export class Site {
  readonly pairs: Pair[] = [];
  readonly setups: SetupPair[] = [];
  readonly apps = {} as Record<HostName, Application>;
  readonly agents = {} as Record<HostName, Daemon>;
  /** How long the balancer's agent is stopped or isolated. */
  agentOutageMs = 60_000;
  readonly #folder = folderOfTest();
  readonly #config = join(this.#folder, 'conf');
  readonly #services = join(this.#folder, 'services.json');
  readonly #staticHosts = new Set<HostName>(['web1', 'web2']);
  #appPort = 0;
  readonly #env = { PATH: `${this.#folder}:${process.env['PATH']}:/usr/sbin` };

  /** @param net the first three bytes of the hosts' addresses */
  async start(net: string, names: readonly BackendName[], setups: readonly SetupName[]): Promise<void> {
    onTestFinished(stopAll);
    mkdirSync(this.#config);
    writeFileSync(join(this.#folder, 'systemctl'), SYSTEMCTL, { mode: 0o755 });
    const ports = { http: await nextFreePort(), agent: await nextFreePort() };
    this.#appPort = ports.http;
    // The manual's DNS setups use these two names.
    writeFileSync(
      this.#services,
      JSON.stringify({ services: { web: { port: ports.http }, api: { port: ports.http } } }),
    );
    for (const [index, host] of HOSTS.entries()) {
      const app = new Application(
        host,
        [`${net}.${index + 1}`, ...(host === 'lb' ? ['127.0.0.1'] : [])],
        ports,
      );
      onTestFinished(() => app.stop());
      this.apps[host] = app;
      await app.start();
    }
    this.promote('web2');
    for (const host of ['lb', 'web1', 'web2'] as const) {
      await this.startAgent(host);
      await waitForMember(this.agents.lb, host, 'alive');
    }
    for (const [index, name] of names.entries()) {
      const backend = BACKENDS[name];
      const side = (kind: string, port: number): Balancer =>
        new Balancer(join(this.#folder, `${name}-${kind}.cfg`), backend, ports, {
          host: `${net}.1`,
          port: port + index,
        });
      await this.#add({
        name,
        backend,
        static: side('static', 8100),
        adopted: side('adopted', 8200),
        warnings: [],
      });
    }
    for (const [index, name] of setups.entries()) await this.#addSetup(name, `${net}.1`, index);
  }

  async #addSetup(name: SetupName, host: string, index: number): Promise<void> {
    const setup: Setup = SETUPS[name];
    const side = (kind: string, port: number): SiteProxy =>
      new SiteProxy(join(this.#folder, `${name}-${kind}`), setup.program, { host, port: port + index });
    const pair = { name, setup, static: side('static', 8300), shipped: side('shipped', 8400) };
    const target = join(pair.shipped.folder, 'servers');
    if (setup.hasRecipe) {
      await this.#addRecipe(
        setup.program,
        `-name=${name}`,
        `-target=${target}`,
        `-set=port=${this.#appPort}`,
        `-set=reload=${pair.shipped.reloadCommand}`,
      );
      await until(
        `both hosts in ${target}`,
        () => readFileSync(target, 'utf8').split(`:${this.#appPort}`).length === 3,
        MAX_WAIT_MS,
      );
    }
    pair.shipped.write(
      setup.config({
        listen: pair.shipped.address,
        dns: `${host}:${DNS_PORT}`,
        target,
        appPort: this.#appPort,
      }),
    );
    this.#writeStatic(pair);
    pair.static.start();
    pair.shipped.start();
    this.setups.push(pair);
  }

  #writeStatic({ setup, static: proxy }: SetupPair): void {
    const servers = [...this.#staticHosts].map((host) => `${this.apps[host].addresses[0]}:${this.#appPort}`);
    proxy.write(STATIC_CONFIGS[setup.program](proxy.address, servers));
  }

  /** Adds or removes a host in the static file of each setup. */
  async #editStatic(host: HostName, isListed: boolean): Promise<void> {
    if (isListed) this.#staticHosts.add(host);
    else this.#staticHosts.delete(host);
    for (const pair of this.setups) {
      this.#writeStatic(pair);
      const { code, stderr } = await runProgram([pair.static.reloadCommand], { env: this.#env });
      expect(code, stderr).toBe(0);
    }
  }

  async #add(pair: Pair): Promise<void> {
    for (const balancer of [pair.static, pair.adopted]) {
      balancer.write([this.apps.web1, this.apps.web2]);
      await balancer.start();
    }
    let warnings = await this.#adopt(pair, pair.name, 'app');
    if (pair.backend.hasSecondBackend) warnings = await this.#adopt(pair, `${pair.name}-second`, 'second');
    pair.warnings.push(...warnings);
    this.pairs.push(pair);
  }

  #adopt(pair: Pair, name: string, section: string): Promise<string[]> {
    const tag = pair.backend.tag ?? 'role=web';
    return this.#addRecipe(
      'haproxy',
      `-name=${name}`,
      `-target=${pair.adopted.file}`,
      `-set=backend=${section}`,
      `-tag=${tag}`,
    );
  }

  /** Returns the command's warnings. */
  async #addRecipe(...args: string[]): Promise<string[]> {
    const flags = [`-config-dir=${this.#config}`, '-systemd=false', '-now'];
    const { code, stdout, stderr } = await this.reeve('lb', 'recipe', 'add', ...args, ...flags);
    expect(code, stdout + stderr).toBe(0);
    return (stdout + stderr).match(/Warning: .*/g) ?? [];
  }

  async startAgent(name: HostName): Promise<void> {
    const ip = this.apps[name].addresses[0]!;
    const args =
      name === 'lb'
        ? [
            '-tag=role=lb',
            `-config-dir=${this.#config}`,
            `-dns-addr=${ip}:${DNS_PORT}`,
            `-state-dir=${this.#folder}/state`,
          ]
        : ['-tag=role=web', `-config-file=${this.#services}`, `-join=${this.agents.lb.ip}`];
    this.agents[name] = await startReeve({ name, ip, binary: BINARY, env: this.#env, args: [LAN, ...args] });
  }

  reeve(host: HostName, ...args: string[]): Promise<Finished> {
    return runProgram([BINARY, ...args], {
      env: { ...this.#env, REEVE_RPC_ADDR: this.agents[host].rpcAddr },
    });
  }

  promote(primary: HostName): void {
    for (const host of HOSTS) this.apps[host].isPrimary = host === primary;
  }

  /** What the operator of a static file does instead of `reeve maint`. */
  async setStatic(host: HostName, state: 'drain' | 'maint' | 'ready'): Promise<void> {
    const command = `set server app/${host === 'lb' ? 'local' : host} state ${state}`;
    await Promise.all(this.pairs.map((pair) => pair.static.ask(command)));
    if (host !== 'lb') await this.#editStatic(host, state === 'ready');
  }

  async addStatic(host: HostName): Promise<void> {
    await this.#editStatic(host, true);
    for (const { static: balancer } of this.pairs) {
      balancer.write([this.apps.web1, this.apps.web2, this.apps[host]]);
      await runProgram(['systemctl', 'try-reload-or-restart'], {
        env: { ...this.#env, REEVE_TARGET: balancer.file },
      });
    }
  }

  /** Waits until both sides of every other setup send requests to the host. */
  async untilReached(host: HostName): Promise<void> {
    for (const proxy of this.setups.flatMap((pair) => [pair.static, pair.shipped]))
      await until(`the use of ${host} in ${proxy.file}`, () => proxy.reaches(host), MAX_WAIT_MS);
  }

  /** Waits until the condition holds on both sides of every backend. */
  async untilAll(
    what: string,
    holds: (balancer: Balancer, name: BackendName) => boolean | Promise<boolean>,
  ): Promise<void> {
    const options = { limitMs: MAX_WAIT_MS, pollMs: 100, context: () => this.agents.lb.logs().slice(-3_000) };
    for (const pair of this.pairs) {
      for (const balancer of [pair.static, pair.adopted])
        await until(`${what} in ${balancer.file}`, () => holds(balancer, pair.name), options);
    }
  }
}
