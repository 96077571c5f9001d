import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import { AGENT, kill, launch, reeveOutput } from '../agents.ts';
import { type HostNetwork, loopbackNetwork, NO_NAMESPACES, namespaceNetwork } from '../host/network.ts';
import { removeFolder } from '../remove-folder.ts';
import { until } from '../until.ts';

/**
 * A small site: web servers behind a load balancer, and a client. Every host except the client's runs an
 * agent.
 */

export const WEB_PORT = 8080;
const FRONT_PORT = 8000;
export const BALANCER = 'lb';
const CLIENT = 'client';
/** The usual limit for a change to take effect in a site. */
export const MAX_CHANGE_MS = 40_000;

export interface SiteOptions {
  readonly webs: readonly string[];
  readonly haproxy: string;
  /** The options that follow each server's address in HAProxy's configuration. */
  readonly server: string;
  /** The loopback prefix to use if namespaces are unavailable, as `127.a.b`. */
  readonly loopback: string;
  /** Requests per second. */
  readonly rate: number;
  /** True for one backend per service, updated by the recipe's socket script. */
  readonly usesSocket?: boolean;
  /** Lines to append to the `defaults` section of HAProxy's configuration. */
  readonly defaults?: readonly string[];
}

/** One request, as the client measured it. Timestamps are in milliseconds since the epoch. */
export interface Asked {
  /** How many requests began before this one. */
  readonly number: number;
  readonly at: number;
  readonly tookMs: number;
  /** The server that answered, or undefined if the request failed. */
  readonly by: string | undefined;
  readonly trouble: string | undefined;
}

/** An applied version of the balancer's configuration. */
export interface Version {
  readonly at: number;
  readonly path: string;
}

export class Site {
  readonly folder = mkdtempSync(join(tmpdir(), 'reeve-balanced-'));
  readonly config = join(this.folder, 'haproxy.cfg');
  readonly net: HostNetwork;
  readonly #options: SiteOptions;
  readonly #agents = new Map<string, ChildProcess>();
  readonly #webs = new Map<string, ChildProcess>();
  readonly #others: ChildProcess[] = [];
  readonly #asked: Asked[] = [];
  /** When haproxy last reported that it had loaded its configuration. */
  #loadedAt = 0;

  static async open(options: SiteOptions): Promise<Site> {
    const hosts = [BALANCER, CLIENT, ...options.webs];
    if (NO_NAMESPACES === undefined) return new Site(options, await namespaceNetwork(hosts));
    console.warn(
      `NOTE: no network namespaces (${NO_NAMESPACES}): loopback addresses stand in, and a cut is other agents stopped.`,
    );
    const sites: Site[] = [];
    const silence = (apart: readonly string[]): void => {
      for (const site of sites) site.#silence(apart);
    };
    sites.push(new Site(options, loopbackNetwork(hosts, options.loopback, NO_NAMESPACES, silence)));
    return sites[0]!;
  }

  private constructor(options: SiteOptions, net: HostNetwork) {
    this.#options = options;
    this.net = net;
    mkdirSync(join(this.folder, 'versions'));
    writeFileSync(
      this.config,
      baseConfig(this.folder) + (options.defaults ?? []).map((line) => `    ${line}\n`).join(''),
    );
    const reload = join(this.folder, 'reload.sh');
    writeFileSync(reload, reloadScript(this.folder));
    const settings = {
      bind: `${net.address(BALANCER)}:${FRONT_PORT}`,
      server: options.server,
      check: `${options.haproxy} -c -f {staged}`,
      reload: `sh ${reload}`,
      ...(options.usesSocket && {
        provides: '*',
        reload: `${join(this.folder, 'recipe/haproxy.sh')} --all sh ${reload}`,
      }),
    };
    const words = Object.entries(settings).map(([name, value]) => `-set=${name}=${value}`);
    const places = [`-config-dir=${join(this.folder, 'recipe')}`, `-target=${this.config}`];
    reeveOutput(['recipe', 'add', ...places, ...words, 'haproxy']);
  }

  /** Starts an agent. A killed agent restarts with its previous state. `more` adds to its configuration. */
  startAgent(host: string, role = 'web', more: object = {}, program = AGENT): void {
    const { net, folder } = this;
    const ip = net.address(host);
    const config = {
      ...(host === BALANCER
        ? { state_dir: join(folder, 'state') }
        : { tags: { role, port: String(WEB_PORT) } }),
      retry_join: [BALANCER, ...this.#options.webs.slice(0, 2)]
        .filter((one) => one !== host)
        .map((one) => net.address(one)),
      retry_interval: '1s',
      profile: 'local',
      ...more,
    };
    const file = join(folder, `${host}.json`);
    writeFileSync(file, JSON.stringify(config));
    const words = [`-node=${host}`, `-bind=${ip}`, `-rpc-addr=${ip}:7373`, '-log-level=INFO'];
    const child = this.#spawn(host, [
      process.execPath,
      program,
      'run',
      ...words,
      `-rpc-socket=${this.socket(host)}`,
      `-config-file=${file}`,
      ...(host === BALANCER ? [`-config-dir=${join(folder, 'recipe')}`] : []),
    ]);
    const log = join(folder, `${host}.log`);
    // Output can arrive after the agent has exited and `close` has removed the folder.
    const keep = (chunk: Buffer): void => {
      if (existsSync(folder)) writeFileSync(log, chunk, { flag: 'a' });
    };
    child.stdout?.on('data', keep);
    child.stderr?.on('data', keep);
    child.once('exit', (code, signal) => keep(Buffer.from(`the agent ended: ${code ?? signal}\n`)));
    this.#agents.set(host, child);
  }

  /** Starts a Serf agent on the host instead of a reeve agent. */
  startSerf(host: string, serf: string): void {
    const ip = this.net.address(host);
    const words = [
      `-node=${host}`,
      `-bind=${ip}`,
      `-rpc-addr=${ip}:7373`,
      `-join=${this.net.address(BALANCER)}`,
    ];
    const child = this.#spawn(host, [serf, 'agent', ...words, '-tag=role=web', `-tag=port=${WEB_PORT}`]);
    child.stdout?.resume();
    child.stderr?.resume();
    this.#agents.set(host, child);
  }

  /** Starts a web server that responds to every request with this body and status. */
  async startWeb(host: string, body = host, status = 200): Promise<ChildProcess> {
    const script = join(import.meta.dirname, 'web.mjs');
    const child = this.#spawn(host, [
      process.execPath,
      script,
      this.net.address(host),
      String(WEB_PORT),
      body,
      String(status),
    ]);
    this.#webs.set(host, child);
    await new Promise((resolve) => child.stdout?.once('data', resolve));
    return child;
  }

  /**
   * Starts HAProxy as its service does, with a master that keeps the sockets across reloads. Resolves when it
   * is up.
   */
  async startBalancer(): Promise<void> {
    // A render replaces the file before it runs the reload command, which must not reach the new master.
    const pending = join(this.folder, '.haproxy.cfg.reeve-pending');
    await until('the last render has ended', () => !existsSync(pending), MAX_CHANGE_MS);
    const words = [...this.net.enter(BALANCER), this.#options.haproxy, '-W', '-f', this.config];
    const child = spawn(words[0]!, words.slice(1), { stdio: ['ignore', 'ignore', 'pipe'] });
    this.#others.push(child);
    let output = '';
    child.stderr.on('data', (chunk: Buffer) => {
      output = (output + chunk.toString()).slice(-10_000);
      if (!chunk.includes('Loading success')) return;
      this.#loadedAt = Date.now();
    });
    child.once('exit', (code, signal) => {
      if (signal !== 'SIGKILL') console.warn(`haproxy ended (${code ?? signal}): ${output}`);
    });
    await until('haproxy is up', () => output.includes('Loading success'), MAX_CHANGE_MS);
    writeFileSync(join(this.folder, 'master'), String(child.pid));
  }

  startLoad(): void {
    const url = `http://${this.net.address(BALANCER)}:${FRONT_PORT}/`;
    const words = [process.execPath, join(import.meta.dirname, 'load.mjs'), url, String(this.#options.rate)];
    const child = this.#spawn(CLIENT, words);
    let rest = '';
    child.stdout?.on('data', (chunk: Buffer) => {
      const lines = (rest + chunk.toString()).split('\n');
      rest = lines.pop() ?? '';
      for (const line of lines) {
        const [at, tookMs, outcome, number] = JSON.parse(line) as [number, number, string, number];
        const failed = outcome.startsWith('!');
        this.#asked.push({
          number,
          at,
          tookMs,
          by: failed ? undefined : outcome,
          trouble: failed ? outcome.slice(1) : undefined,
        });
      }
    });
    this.#others.push(child);
  }

  signal(host: string, signal: NodeJS.Signals): void {
    this.#agents.get(host)?.kill(signal);
    this.#webs.get(host)?.kill(signal);
  }

  agent(host: string): ChildProcess | undefined {
    return this.#agents.get(host);
  }

  stopWeb(host: string): void {
    this.#webs.get(host)?.kill('SIGKILL');
  }

  socket(host: string): string {
    return join(this.folder, `${host}.sock`);
  }

  async rpc<T>(host: string, ask: (client: RpcClient) => Promise<T>): Promise<T> {
    await using client = await RpcClient.connect({ address: { path: this.socket(host) } });
    return await ask(client);
  }

  /** All requests so far, in order of completion. */
  get asked(): readonly Asked[] {
    return this.#asked;
  }

  /** The servers that the balancer's file lists now. */
  servers(): string[] {
    const text = readFileSync(this.config, 'utf8');
    return [...text.matchAll(/^\s*server (\S+)/gm)].map(([, name]) => name ?? '');
  }

  /** Every version that was reloaded, oldest first. */
  versions(): Version[] {
    const folder = join(this.folder, 'versions');
    return readdirSync(folder)
      .sort()
      .map((name) => ({ at: Number(name.split('.')[0]), path: join(folder, name) }));
  }

  log(host: string): string {
    return readFileSync(join(this.folder, `${host}.log`), 'utf8');
  }

  /** Waits until a host's agent lists `count` members as alive, including itself. */
  untilAlive(host: string, count: number): Promise<true> {
    return until(
      `${host} sees ${count} members alive`,
      async () => {
        const members = await this.rpc(host, (client) => client.members());
        return members.filter(({ status }) => status === 'alive').length === count;
      },
      MAX_CHANGE_MS,
    );
  }

  /** Waits until haproxy has loaded the current file and its old workers have exited. */
  untilReloaded(): Promise<true> {
    return until(
      'haproxy runs only the current configuration',
      () => {
        const last = this.versions().at(-1);
        if (last === undefined || this.#loadedAt < last.at) return false;
        if (!readFileSync(last.path).equals(readFileSync(this.config))) return false;
        const master = readFileSync(join(this.folder, 'master'), 'utf8');
        return execFileSync('pgrep', ['--count', '--parent', master], { encoding: 'utf8' }).trim() === '1';
      },
      MAX_CHANGE_MS,
    );
  }

  /** Waits until every request that began before now has ended. */
  untilRequestsEnded(): Promise<true> {
    const now = Date.now();
    return until(
      'the requests in flight have ended',
      () => {
        const later = this.#asked.find(({ at }) => at > now)?.number;
        return later !== undefined && this.#asked.filter(({ number }) => number < later).length === later;
      },
      MAX_CHANGE_MS,
    );
  }

  async close(keep = false): Promise<void> {
    const all = [...this.#agents.values(), ...this.#webs.values(), ...this.#others];
    await Promise.all(all.map(kill));
    this.net.close();
    if (!keep) removeFolder(this.folder);
  }

  #spawn(host: string, words: readonly string[]): ChildProcess {
    return launch(words, { within: this.net.enter(host), stdio: 'pipe', cwd: this.folder });
  }

  /** Simulates a partition without network namespaces, by suspending the agents of all other hosts. */
  #silence(apart: readonly string[]): void {
    for (const [host, agent] of this.#agents) {
      if (!apart.includes(host)) agent.kill(apart.length === 0 ? 'SIGCONT' : 'SIGSTOP');
    }
  }
}

/** The operator's part of the configuration, with Debian's timeouts. The recipe appends its block. */
function baseConfig(folder: string): string {
  return `global
    stats socket ${join(folder, 'stats')} mode 600 level admin expose-fd listeners
defaults
    mode http
    timeout connect 5s
    timeout client 50s
    timeout server 50s
`;
}

/**
 * Saves the version that is reloaded under the current time, and signals the master if it runs. The master ignores
 * SIGUSR2 while it loads and for a moment afterwards, so the script first waits for that signal's bit (0x800) in `SigCgt`.
 */
function reloadScript(folder: string): string {
  return `set -e
master=$(cat "${folder}/master" 2> /dev/null) || master=
while [ -n "$master" ] && grep -qs '^SigCgt:.*[0-7]..$' "/proc/$master/status"; do sleep 0.02; done
cp "$REEVE_TARGET" "${folder}/versions/$(date +%s%3N).cfg"
[ -n "$master" ] || exit 0
kill -USR2 "$master"
`;
}
