import { mkdirSync, writeFileSync } from 'node:fs';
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

/** Two HAProxy processes for each backend, in front of the same hosts. */
export class Site {
  readonly pairs: Pair[] = [];
  readonly apps = {} as Record<HostName, Application>;
  readonly agents = {} as Record<HostName, Daemon>;
  readonly #folder = folderOfTest();
  readonly #config = join(this.#folder, 'conf');
  readonly #env = { PATH: `${this.#folder}:${process.env['PATH']}:/usr/sbin` };

  /** @param net the first three bytes of the hosts' addresses */
  async start(net: string, names: readonly BackendName[]): Promise<void> {
    onTestFinished(stopAll);
    mkdirSync(this.#config);
    writeFileSync(join(this.#folder, 'systemctl'), SYSTEMCTL, { mode: 0o755 });
    const ports = { http: await nextFreePort(), agent: await nextFreePort() };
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

  /** Returns the command's warnings. */
  async #adopt(pair: Pair, name: string, section: string): Promise<string[]> {
    const { code, stdout, stderr } = await this.reeve(
      'lb',
      ...[
        'recipe',
        'add',
        'haproxy',
        `-name=${name}`,
        `-config-dir=${this.#config}`,
        '-systemd=false',
        '-now',
      ],
      ...[
        `-target=${pair.adopted.file}`,
        `-set=backend=${section}`,
        `-tag=${pair.backend.tag ?? 'role=web'}`,
      ],
    );
    expect(code, stdout + stderr).toBe(0);
    return (stdout + stderr).match(/Warning: .*/g) ?? [];
  }

  async startAgent(name: HostName): Promise<void> {
    const args =
      name === 'lb'
        ? ['-tag=role=lb', `-config-dir=${this.#config}`]
        : ['-tag=role=web', `-join=${this.agents.lb.ip}`];
    const ip = this.apps[name].addresses[0]!;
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
  }

  async addStatic(host: HostName): Promise<void> {
    for (const { static: balancer } of this.pairs) {
      balancer.write([this.apps.web1, this.apps.web2, this.apps[host]]);
      await runProgram(['systemctl', 'try-reload-or-restart'], {
        env: { ...this.#env, REEVE_TARGET: balancer.file },
      });
    }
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
