import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { type NetworkInterfaceInfo, networkInterfaces } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, vi } from 'vitest';
import { ipBytes } from '../../../src/base/address.ts';
import { encodeBase64 } from '../../../src/base/base64.ts';
import type { AgentClient } from '../../../src/cli/command.ts';
import { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import { type Answer, type Miss, ping, probe } from '../../../src/setup/join/probe.ts';
import { encodeToken } from '../../../src/setup/join/token.ts';
import { processesHere } from '../../../src/system/programs/local-agents.ts';
import { hasServiceUnit } from '../../../src/system/systemd/installed-unit.ts';
import { systemctl, unitProperties } from '../../../src/system/systemd/systemctl.ts';
import { sleep } from '../../../src/system/timers.ts';
import { folderOfTest } from '../../support/folder.ts';
import { skipWithout } from '../../support/machine.ts';
import { member, type Outcome, run } from '../cli/fake-context.ts';

const PORT = 7946;
export const SEED = '10.0.0.1';
export const SELF = '10.0.0.2';
export const CLUSTER = { key: new Uint8Array(32).fill(1), label: '', addresses: [{ ip: SEED, port: PORT }] };
export const TOKEN = encodeToken(CLUSTER);
export const KEY = encodeBase64(CLUSTER.key);
export const OTHER_KEY = encodeBase64(new Uint8Array(32).fill(2));

/**
 * Simulates the host `web1` and a cluster with the member `seed`. The configuration directory is real. The interfaces, the
 * agent, systemd and the cluster are scripted through the modules that the test file mocks. Time passes only in `sleep`.
 */
export class FakeHost {
  readonly directory = join(folderOfTest(), 'conf');
  interfaces: Record<string, string> = { test0: SELF };
  /** The cluster's member list. */
  readonly listed = new Map<string, { ip: string; state: 'alive' | 'failed' }>([
    ['seed', { ip: SEED, state: 'alive' }],
  ]);
  /** Returns the reason why a probe of the address fails, or undefined if the probe succeeds. */
  missAt = (ip: string): Miss['reason'] | undefined => (ip === SEED ? undefined : 'refused');
  /** The state that the running agent reports. */
  readonly agent = {
    keys: [] as string[],
    hasPeer: false,
    reachedOver: ['udp'],
    isBlocked: false,
    isAccepted: true,
    status: 'alive' as 'alive' | 'left',
  };
  /** The operations that the agent has received. */
  readonly calls: string[] = [];
  readonly joined: string[] = [];
  readonly systemctlCalls: string[] = [];
  /** The properties of reeve.service, once it is installed. */
  readonly unit: Record<string, string> = {
    LoadState: 'loaded',
    ActiveState: 'inactive',
    UnitFileState: 'disabled',
  };
  /** Resolves when the process that stands in for the agent has exited. */
  stopAgent = async (): Promise<void> => undefined;

  constructor(config: object = {}) {
    vi.useFakeTimers({ toFake: ['performance'] });
    onTestFinished(() => {
      vi.useRealTimers();
      vi.resetAllMocks();
      vi.restoreAllMocks();
    });
    vi.mocked(sleep).mockImplementation(async (ms, { signal } = {}) => {
      // A sleep with a signal is the time limit of other work, which always finishes first here.
      if (signal === undefined) vi.advanceTimersByTime(ms);
      else if (!signal.aborted) await once(signal, 'abort');
    });
    vi.mocked(hasServiceUnit).mockReturnValue(false);
    vi.mocked(processesHere).mockReturnValue([]);
    vi.mocked(ping).mockResolvedValue(true);
    vi.mocked(probe).mockImplementation(async (token) => this.#probe(token));
    vi.mocked(networkInterfaces).mockImplementation(() =>
      Object.fromEntries(
        Object.entries(this.interfaces).map(([name, address]) => [
          name,
          [{ address, cidr: `${address}/24` } as NetworkInterfaceInfo],
        ]),
      ),
    );
    vi.spyOn(RpcClient, 'connect').mockImplementation(async () => this.client() as RpcClient);
    this.write('agent.json', { node_name: 'web1', state_dir: this.path('../state'), ...config });
  }

  path(name: string): string {
    return join(this.directory, name);
  }

  write(name: string, content: object | string): void {
    mkdirSync(dirname(this.path(name)), { recursive: true, mode: 0o700 });
    writeFileSync(this.path(name), typeof content === 'string' ? content : JSON.stringify(content), {
      mode: 0o600,
    });
  }

  json<T>(name: string): T {
    return JSON.parse(readFileSync(this.path(name), 'utf8'));
  }

  files(): Record<string, string> {
    return Object.fromEntries(
      readdirSync(this.directory).map((name) => [name, readFileSync(this.path(name), 'utf8')]),
    );
  }

  run(command: string, ...words: string[]): Promise<Outcome> {
    return run([command, `-config-dir=${this.directory}`, ...words], { client: this.client() });
  }

  /** Runs a command that must succeed without a warning. Returns its output. */
  async succeed(command: string, ...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run(command, ...words);
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
    return stdout;
  }

  /** Runs a command that must fail, and must change neither a file nor the service. Returns its error. */
  async refuse(command: string, ...words: string[]): Promise<string> {
    const before = this.files();
    const { code, stderr } = await this.run(command, ...words);
    expect([code, this.files(), this.systemctlCalls], stderr).toEqual([1, before, []]);
    return stderr;
  }

  /** An idle process stands in for the agent, because the commands read its entries in /proc. */
  async startAgent({ flags = [] as string[], isUnit = false } = {}): Promise<void> {
    skipWithout('/proc');
    const child = spawn('/bin/sh', ['-c', 'echo; read line'], { env: {} });
    onTestFinished(() => void child.kill());
    await once(child.stdout, 'data');
    this.stopAgent = async () => {
      child.kill();
      await once(child, 'exit');
      vi.mocked(processesHere).mockReturnValue([]);
    };
    if (isUnit) this.unit['ActiveState'] = 'active';
    const words = ['reeve', 'run', `-config-dir=${this.directory}`, ...flags];
    vi.mocked(processesHere).mockReturnValue([{ pid: child.pid!, parent: 1, words, directory: '/', isUnit }]);
  }

  /** Starts the agent of a host that was set up with `key`. */
  startEncrypted(key: string): Promise<void> {
    this.write('keyring', [key]);
    this.write('cluster.json', { keyring_file: this.path('keyring') });
    this.agent.keys = [key];
    return this.startAgent();
  }

  /** @param properties further lines of `systemctl show` */
  installUnit(...properties: string[]): void {
    const start = `ExecStart={ path=/usr/bin/reeve ; argv[]=/usr/bin/reeve run -config-dir=$CONF $FLAGS ; ignore_errors=no }`;
    const stdout = [start, `Environment=CONF=${this.directory}`, ...properties].join('\n');
    vi.mocked(hasServiceUnit).mockReturnValue(true);
    vi.mocked(spawnSync).mockReturnValue({ stdout } as ReturnType<typeof spawnSync>);
    vi.mocked(unitProperties).mockImplementation(async (...names) =>
      Object.fromEntries(names.map((name) => [name, this.unit[name] ?? ''])),
    );
    vi.mocked(systemctl).mockImplementation(async ([verb]) => {
      this.systemctlCalls.push(verb);
      if (verb === 'enable') this.unit['UnitFileState'] = 'enabled';
      if (verb === 'stop') await this.stopAgent();
      if (verb === 'start' || verb === 'restart') {
        this.agent.keys = 'keyring' in this.files() ? this.json('keyring') : [];
        this.agent.status = 'alive';
        await this.startAgent({ isUnit: true });
      }
      return '';
    });
  }

  client(): Partial<AgentClient> {
    const { agent } = this;
    const call = async (name: string): Promise<object> => {
      this.calls.push(name);
      const { keys, reachedOver, isBlocked } = agent;
      return name === 'join-info'
        ? { keys, reachedOver, label: '', addresses: [`${SELF}:${PORT}`] }
        : { isBlocked };
    };
    return {
      call: call as AgentClient['call'],
      close: async () => undefined,
      leave: () => this.stopAgent(),
      stats: async () =>
        new Map([
          ['agent', new Map([['name', 'web1']])],
          ['serf', new Map([['encrypted', String(agent.keys.length > 0)]])],
        ]),
      members: async () => [
        member('web1', { addr: ipBytes(SELF)!, status: agent.status }),
        ...(agent.hasPeer ? [member('seed', { addr: ipBytes(SEED)! })] : []),
      ],
      join: async (addresses) => {
        this.joined.push(...addresses);
        agent.hasPeer = true;
        if (agent.isAccepted) this.listed.set('web1', { ip: SELF, state: 'alive' });
        return 1;
      },
    };
  }

  #probe({ addresses }: Parameters<typeof probe>[0]): Answer | Miss[] {
    const address = addresses.find(({ ip }) => this.missAt(ip) === undefined);
    if (address === undefined)
      return addresses.map((one) => ({ address: one, reason: this.missAt(one.ip)! }));
    const listed = [...this.listed].map(
      ([name, { ip, state }]) => [name, { address: { ip, port: PORT }, state }] as const,
    );
    return {
      address,
      localIp: SELF,
      members: new Map(listed),
      addresses: new Map(listed.map(([name, one]) => [name, one.address])),
    };
  }
}
