import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { kill, launch, reeveCommand } from '../agents.ts';
import { type HostNetwork, namespaceNetwork } from '../host/network.ts';
import { removeFolder } from '../remove-folder.ts';
import { until } from '../until.ts';
import { askSentinel, isSentinelReady, sentinelConfiguration } from './sentinel.ts';
import { REDIS_PORT, RedisServer } from './server.ts';

const NAMES = ['db1', 'db2', 'db3'];
const WRITER = fileURLToPath(new URL('writer.mjs', import.meta.url));
const MAX_RECOVERY_MS = 90_000;

/** The program that manages failover. With Sentinel, a host's "agent" is its Sentinel process. */
export type Manager = 'reeve' | 'Sentinel';

/** With `voters`, the include is written by hand. With `quorum`, the recipe has no voters, and must add its include itself. */
export type Setup = 'voters' | 'quorum';

/** A host in its own network namespace, with an agent, the redis recipe and a Redis server. */
export class RedisHost {
  readonly name: string;
  readonly server: RedisServer;
  readonly manager: Manager;
  readonly #network: HostNetwork;
  readonly #directory: string;
  #agent: ChildProcess | undefined;

  constructor(name: string, network: HostNetwork, directory: string, manager: Manager) {
    this.manager = manager;
    this.name = name;
    this.#network = network;
    this.#directory = directory;
    this.server = new RedisServer({ address: network.address(name), directory, enter: network.enter(name) });
  }

  async install(lease: string, setup: Setup): Promise<void> {
    const at = this.#directory;
    mkdirSync(at);
    if (this.manager === 'Sentinel') return this.#installSentinel();
    const flags = [
      `-config-dir=${at}/conf`,
      `-target=${at}/reeve.conf`,
      '-systemd=false',
      `-set=lease=${lease}`,
    ];
    if (setup === 'voters') flags.push(`-set=voters=${NAMES}`);
    await this.reeve('recipe', 'add', 'redis', ...flags, `-set=port=${REDIS_PORT}`);
    this.startAgent();
    await until(
      'the agent to write the included file',
      () => existsSync(`${at}/reeve.conf`),
      MAX_RECOVERY_MS,
    );
    await this.server.start(...(setup === 'voters' ? [`include ${at}/reeve.conf`] : []));
  }

  async #installSentinel(): Promise<void> {
    const primary = this.#network.address(NAMES[0] ?? '');
    const { address } = this.server;
    const role = address === primary ? [] : [`replicaof ${primary} ${REDIS_PORT}`];
    // The recipe sets the same minimum.
    await this.server.start('min-replicas-to-write 1', ...role);
    writeFileSync(join(this.#directory, 'sentinel.conf'), sentinelConfiguration(address, primary));
    this.startAgent();
  }

  startRedis(): Promise<void> {
    return this.server.startAgain();
  }

  startAgent(): void {
    const at = this.#directory;
    const flags = [`-node=${this.name}`, `-bind=${this.server.address}`, '-retry-interval=1s'];
    const joins = NAMES.map((name) => `-retry-join=${this.#network.address(name)}`);
    const paths = [`-config-dir=${at}/conf`, `-state-dir=${at}/state`];
    const command =
      this.manager === 'Sentinel'
        ? ['redis-server', `${at}/sentinel.conf`, '--sentinel']
        : [...reeveCommand(), 'run', ...flags, ...joins, ...paths];
    const log = openSync(join(at, 'agent.log'), 'a');
    this.#agent = launch(command, { within: this.#network.enter(this.name), stdio: ['ignore', log, log] });
    closeSync(log);
  }

  killAgent(): Promise<void> {
    return kill(this.#agent);
  }

  async stopAgent(): Promise<void> {
    if (this.#agent?.kill('SIGTERM')) await once(this.#agent, 'exit');
  }

  /** Makes the stopped agent's duties assume at the next start that the host was off for this long. */
  backdateDuties(ms: number): void {
    const path = join(this.#directory, 'state/duties.json');
    const state = JSON.parse(readFileSync(path, 'utf8')) as { at: number };
    writeFileSync(path, JSON.stringify({ ...state, at: state.at - ms }));
  }

  /** Starts a planned move away from this host. Sentinel chooses the successor itself. */
  async handOver(successor: RedisHost): Promise<void> {
    if (this.manager === 'reeve') await this.reeve('duty', 'move', 'redis', successor.name);
    else {
      const ask = (subcommand: string) => askSentinel(this.#network.enter(this.name), subcommand);
      // Another Sentinel can undo the promotion, which aborts the failover. A request during a failover has no effect.
      const hasMoved = async (): Promise<boolean> => {
        if (!(await ask('GET-MASTER-ADDR-BY-NAME')).startsWith(`${this.server.address}\n`)) return true;
        await ask('FAILOVER');
        return false;
      };
      await until('Sentinel to promote a replica', hasMoved, MAX_RECOVERY_MS);
    }
  }

  /** True if the manager regards this host as a primary with two healthy replicas. */
  async isSettledPrimary(): Promise<boolean> {
    if (this.manager === 'Sentinel') {
      const ready = NAMES.map((name) => isSentinelReady(this.#network.enter(name), this.server.address));
      return (await Promise.all(ready)).every(Boolean);
    }
    const passing = await this.reeve('members', '-status=alive', '-tag=redis-replication=passing');
    return NAMES.every((name) => passing.includes(name));
  }

  /** Runs a reeve command on this host. Rejects if the command fails. */
  async reeve(...words: readonly string[]): Promise<string> {
    const [program = '', ...args] = [...this.#network.enter(this.name), ...reeveCommand(), ...words];
    const env = { ...process.env, SERF_RPC_ADDR: '127.0.0.1:7373' };
    return (await promisify(execFile)(program, args, { env })).stdout;
  }
}

/** Three hosts, which by default are also the voters. Each has a client that keeps trying to write to the local server. */
export class RedisCluster {
  readonly folder = mkdtempSync(join(tmpdir(), 'reeve-redis-'));
  readonly hosts: readonly RedisHost[];
  readonly network: HostNetwork;
  /** Every value for which `WAIT 1` reported a replica. */
  readonly acknowledged: string[] = [];
  readonly #writers: ChildProcess[] = [];
  #lastWriteAt = 0;
  #longestGapMs = 0;

  private constructor(network: HostNetwork, manager: Manager) {
    this.network = network;
    this.hosts = NAMES.map((name) => new RedisHost(name, network, join(this.folder, name), manager));
  }

  static async create(manager: Manager = 'reeve'): Promise<RedisCluster> {
    return new RedisCluster(await namespaceNetwork(NAMES), manager);
  }

  async start(lease: string, setup: Setup = 'voters'): Promise<void> {
    await Promise.all(this.hosts.map((host) => host.install(lease, setup)));
    // Without the include, the servers start as primaries, and writes to each would make their data unrelated.
    if (setup === 'quorum')
      await until('replication', () => this.hosts[0]?.isSettledPrimary(), MAX_RECOVERY_MS);
    for (const { name, server } of this.hosts) {
      const [program = '', ...args] = [...this.network.enter(name), process.execPath, WRITER];
      const writer = spawn(program, [...args, server.address, REDIS_PORT], {
        stdio: ['pipe', 'pipe', 'inherit'],
      });
      this.#writers.push(writer);
      createInterface({ input: writer.stdout }).on('line', (value) => {
        const now = performance.now();
        if (this.acknowledged.push(value) > 1)
          this.#longestGapMs = Math.max(this.#longestGapMs, now - this.#lastWriteAt);
        this.#lastWriteAt = now;
      });
    }
  }

  /** Returns the longest time without an acknowledged write since the previous call. */
  takeLongestGapMs(): number {
    const gap = this.#longestGapMs;
    this.#longestGapMs = 0;
    return gap;
  }

  /** Waits until another write is acknowledged. Writes on the host `except` do not count. */
  async written(except?: RedisHost): Promise<void> {
    const from = this.acknowledged.length;
    const counts = (value: string): boolean => !value.startsWith(`${except?.server.address}-`);
    await until('an acknowledged write', () => this.acknowledged.slice(from).some(counts), MAX_RECOVERY_MS);
  }

  /** Waits until there is one primary that accepts writes and has two replicas, and returns its host. */
  recovered(): Promise<RedisHost> {
    const from = this.acknowledged.length;
    const probe = async (): Promise<RedisHost | false> => {
      const links = await Promise.all(this.hosts.map(({ server }) => server.info('master_link_status')));
      const primary = this.hosts[links.indexOf(undefined)];
      if (primary === undefined || links.filter((link) => link === 'up').length !== 2) return false;
      if ((await primary.server.info('connected_slaves')) !== '2' || this.acknowledged.length === from)
        return false;
      return (await primary.isSettledPrimary()) && primary;
    };
    return until('one primary with two replicas', probe, MAX_RECOVERY_MS);
  }

  /** Returns the acknowledged values that the server on this host does not have. */
  async lostOn({ server }: RedisHost): Promise<readonly string[]> {
    const expected = [...this.acknowledged];
    const present = new Set((await server.run('SMEMBERS', 'writes')).split('\n'));
    return expected.filter((value) => !present.has(value));
  }

  async stop(): Promise<void> {
    await Promise.all(this.#writers.map(kill));
    await Promise.all(this.hosts.flatMap((host) => [host.killAgent(), host.server.kill()]));
    this.network.close();
  }

  removeFiles(): void {
    removeFolder(this.folder);
  }
}
