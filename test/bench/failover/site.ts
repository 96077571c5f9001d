import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  closeSync,
  cpSync,
  mkdirSync,
  openSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { type Lan, signalAll } from '../../support/host/lan.ts';
import { BINARY, ENV, sleep, timeUntil, treeCpuSeconds } from '../fleet.ts';
import { AddressMonitor, Pinger } from './observers.ts';

/** Two load balancers that run both reeve and keepalived, an optional third member, and a client. */

export const [OWNER, STANDBY, VOTER, CLIENT] = ['lb1', 'lb2', 'db1', 'client'] as const;
const BALANCERS = [OWNER, STANDBY] as const;
export const AGENTS = [...BALANCERS, VOTER] as const;

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const MAX_WAIT_MS = 90_000;
/** The process name of an agent. Node.js 24 renames its main thread. */
const AGENT_NAME = /^(node|reeve|MainThread)/;
/** The time that the hosts get to become idle before a fault. */
const SETTLE_MS = 3_000;

export interface SiteOptions {
  readonly family: 4 | 6;
  /** The recipe's option. Undefined for its default. */
  readonly lease: string | undefined;
  readonly hasVoters: boolean;
  readonly isPair: boolean;
}

/** The virtual IP of either reeve or keepalived. */
export interface VirtualIp {
  readonly ip: string;
  readonly pinger: Pinger;
  readonly monitor: AddressMonitor;
}

export class Site {
  readonly net: Lan;
  readonly agents: readonly string[];
  readonly reeve: VirtualIp;
  readonly keepalived: VirtualIp;
  readonly #folder: string;
  readonly #options: SiteOptions;
  readonly #key = randomBytes(32).toString('base64');

  constructor(net: Lan, folder: string, options: SiteOptions) {
    this.net = net;
    this.agents = options.isPair ? BALANCERS : AGENTS;
    this.#folder = folder;
    this.#options = options;
    const observe = (number: number): VirtualIp => {
      const ip = `${options.family === 4 ? '10.78.0.' : 'fd78::'}${number}`;
      return { ip, pinger: new Pinger(net, CLIENT, ip), monitor: new AddressMonitor(net, BALANCERS, ip) };
    };
    this.reeve = observe(100);
    this.keepalived = observe(200);
  }

  async start(): Promise<void> {
    const { family, lease, hasVoters } = this.#options;
    const settings = [
      `address=${this.reeve.ip}/${family === 4 ? 32 : 128}`,
      ...(lease === undefined ? [] : [`lease=${lease}`]),
      ...(hasVoters ? [`voters=${this.agents.join(',')}`] : []),
    ].map((setting) => `-set=${setting}`);
    for (const host of this.agents) {
      this.install(host);
      mkdirSync(this.#path(host, 'conf'));
      if (host !== VOTER) {
        const place = [`-config-dir=${this.#path(host, 'conf')}`, '-systemd=false'];
        await this.#run(host, ['recipe', 'add', 'address', '-name=vip', ...place, ...settings]);
        this.startKeepalived(host);
      }
      this.startAgent(host);
    }
  }

  /** Replaces the files of a host's installation, as a package upgrade does. */
  install(host: string): void {
    rmSync(this.#path(host, 'reeve'), { recursive: true, force: true });
    for (const part of ['dist', 'handlers-examples/address', 'package.json'])
      cpSync(join(ROOT, part), this.#path(host, `reeve/${part}`), { recursive: true });
    if (BINARY !== undefined) cpSync(BINARY, this.#path(host, 'reeve/reeve'));
  }

  startAgent(host: string): void {
    const address = (name: string): string => {
      const ip = this.net.address(name, this.#options.family);
      return ip.includes(':') ? `[${ip}]` : ip;
    };
    this.#spawn(host, 'agent.log', [
      ...this.#program(host),
      'run',
      `-node=${host}`,
      `-bind=${address(host)}`,
      `-encrypt=${this.#key}`,
      `-config-dir=${this.#path(host, 'conf')}`,
      `-state-dir=${this.#path(host, 'state')}`,
      ...this.agents.filter((name) => name !== host).map((name) => `-retry-join=${address(name)}`),
      '-retry-interval=1s',
    ]);
  }

  /** Starts keepalived with its default timers. The priorities differ, because equal ones make its failover slower. */
  startKeepalived(host: string): void {
    const [config, pid, vrrpPid] = ['conf', 'pid', 'vrrp.pid'].map((end) =>
      this.#path(host, `keepalived.${end}`),
    ) as [string, string, string];
    const lines = [
      'vrrp_instance bench {',
      'interface eth0',
      'virtual_router_id 51',
      `priority ${host === OWNER ? 101 : 100}`,
    ];
    writeFileSync(config, [...lines, 'virtual_ipaddress {', this.keepalived.ip, '}', '}', ''].join('\n'));
    for (const file of [pid, vrrpPid]) rmSync(file, { force: true });
    const flags = ['--dont-fork', '--log-console', '--no-syslog', '--vrrp'];
    this.#spawn(host, 'keepalived.log', ['keepalived', ...flags, '-f', config, '-p', pid, '-r', vrrpPid]);
  }

  /** Runs a command against the agent of a host, and returns its output. */
  command(host: string, name: string, ...args: readonly string[]): Promise<string> {
    return this.#run(host, [name, ...args, '-rpc-addr=127.0.0.1:7373']);
  }

  /** Stops the agent and keepalived on a host gracefully. */
  stop(host: string): Promise<void> {
    return this.#signal(host, new RegExp(`${AGENT_NAME.source}|^keepalived`), 'SIGINT');
  }

  killAgent(host: string): Promise<void> {
    return this.#signal(host, AGENT_NAME, 'SIGKILL');
  }

  /** Disconnects a host and kills its processes. Its peers receive nothing, not even a TCP reset. */
  powerOff(host: string): void {
    this.net.connect(host, false);
    const monitors = [...this.reeve.monitor.pids, ...this.keepalived.monitor.pids];
    signalAll(
      this.net.processes(host).filter((pid) => !monitors.includes(pid)),
      'SIGKILL',
    );
    for (const { ip } of [this.reeve, this.keepalived])
      this.net.shell(host, `ip address flush dev eth0 to ${ip}`);
  }

  boot(host: string): void {
    this.net.connect(host, true);
    this.startKeepalived(host);
    this.startAgent(host);
  }

  /** Waits until `host` has each address and the client receives replies from that address. */
  async served(host: string, addresses: readonly VirtualIp[] = [this.reeve, this.keepalived]): Promise<void> {
    for (const { ip, monitor, pinger } of addresses) {
      await timeUntil(`${host} has ${ip}`, async () => monitor.holders.includes(host), MAX_WAIT_MS);
      const now = Date.now();
      await timeUntil(`${ip} replies`, async () => pinger.lastReplyAt > now, MAX_WAIT_MS);
    }
  }

  /** Waits for a complete cluster in which `OWNER` alone has both addresses. */
  async reset(): Promise<void> {
    const isComplete = async (): Promise<boolean> =>
      (await this.command(OWNER, 'members')).match(/ alive/g)?.length === this.agents.length;
    await timeUntil('all agents are alive', isComplete, MAX_WAIT_MS);
    const { monitor } = this.reeve;
    await timeUntil('one host has the address', async () => monitor.holders.length === 1, MAX_WAIT_MS);
    const isMoved = async (): Promise<boolean> => {
      if (monitor.holders.join() !== OWNER) await this.command(STANDBY, 'duty', 'move', 'vip', OWNER);
      await sleep(SETTLE_MS);
      return [this.reeve, this.keepalived].every((address) => address.monitor.holders.join() === OWNER);
    };
    await timeUntil(`only ${OWNER} has the addresses`, isMoved, MAX_WAIT_MS);
    await this.served(OWNER);
    // The delay makes the next fault occur at a random point between two heartbeats.
    await sleep(Math.random() * 1_000);
  }

  /** Returns the CPU seconds that the agent and keepalived have used on a host, including their child processes. */
  cpuSeconds(host: string): { readonly reeve: number; readonly keepalived: number } {
    const agents = this.net.processes(host).filter((pid) => AGENT_NAME.test(nameOf(pid)));
    const keepalived = Number(readFileSync(this.#path(host, 'keepalived.pid'), 'utf8'));
    return { reeve: Math.max(...agents.map(treeCpuSeconds)), keepalived: treeCpuSeconds(keepalived) };
  }

  /** Signals the matching programs of a host, and waits until they have exited. A restart may change an agent's PID. */
  async #signal(host: string, name: RegExp, signal: NodeJS.Signals): Promise<void> {
    const running = (): number[] => this.net.processes(host).filter((pid) => name.test(nameOf(pid)));
    signalAll(running(), signal);
    await timeUntil(`the programs on ${host} exit`, async () => running().length === 0, MAX_WAIT_MS);
  }

  #path(host: string, name: string): string {
    return join(this.#folder, host, name);
  }

  #program(host: string): readonly string[] {
    if (BINARY !== undefined) return [this.#path(host, 'reeve/reeve')];
    return [process.execPath, this.#path(host, 'reeve/dist/bin/agent.js')];
  }

  async #run(host: string, args: readonly string[]): Promise<string> {
    const [program = '', ...words] = [...this.net.enter(host), ...this.#program(host), ...args];
    return (await promisify(execFile)(program, words, { env: ENV, timeout: MAX_WAIT_MS })).stdout;
  }

  #spawn(host: string, logName: string, command: readonly string[]): void {
    const log = openSync(this.#path(host, logName), 'a');
    const [program = '', ...words] = [...this.net.enter(host), ...command];
    spawn(program, words, { env: ENV, stdio: ['ignore', log, log], detached: true });
    closeSync(log);
  }
}

function nameOf(pid: number): string {
  try {
    return basename(readlinkSync(`/proc/${pid}/exe`));
  } catch {
    return '';
  }
}
