import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { findProgram } from '../../../src/recipes/checker.ts';
import { kill } from '../agents.ts';
import { until } from '../until.ts';

/** The reason why Redis cannot be tested on this machine, if any. To test another version, put it first in PATH. */
export const NO_REDIS =
  findProgram('redis-server', process.env['PATH']) === undefined
    ? 'redis-server is not installed (Debian: apt-get install --no-install-recommends redis-server)'
    : undefined;

export const REDIS_PORT = '6397';
const MAX_OUTPUT_BYTES = 64 << 20;
let nextClient = 1;

export interface ServerOptions {
  readonly address: string;
  readonly directory: string;
  /** The command prefix that enters the host's network namespace. */
  readonly enter?: readonly string[];
  readonly password?: string | undefined;
}

/** A real Redis server that listens on one address and saves its data only on request. */
export class RedisServer {
  readonly address: string;
  readonly configFile: string;
  readonly #options: ServerOptions;
  readonly #clients: ChildProcess[] = [];
  #process: ChildProcess | undefined;

  constructor(options: ServerOptions) {
    this.address = options.address;
    this.configFile = join(options.directory, 'redis.conf');
    this.#options = options;
  }

  /** @param lines additional lines for redis.conf */
  async start(...lines: readonly string[]): Promise<void> {
    const { address, directory, password } = this.#options;
    mkdirSync(directory, { recursive: true });
    const common = [`bind ${address}`, `port ${REDIS_PORT}`, 'protected-mode no', 'save ""', 'hz 50'];
    const files = [`dir ${directory}/data`, `logfile ${directory}/redis.log`, 'repl-diskless-sync-delay 0'];
    const secret = password === undefined ? [] : [`requirepass ${JSON.stringify(password)}`];
    writeFileSync(this.configFile, [...common, ...files, ...secret, ...lines, ''].join('\n'));
    await this.startAgain();
  }

  /** Starts the server with its existing redis.conf, which CONFIG REWRITE may have changed. */
  async startAgain(): Promise<void> {
    const { address, directory, enter = [] } = this.#options;
    mkdirSync(join(directory, 'data'), { recursive: true });
    const [program = '', ...args] = [...enter, 'redis-server', this.configFile];
    this.#process = spawn(program, args, { stdio: 'ignore' });
    await until(`Redis at ${address} to start`, async () => (await this.info('loading')) === '0');
  }

  async kill(): Promise<void> {
    await Promise.all([this.#process, ...this.#clients.splice(0)].map(kill));
  }

  /** Deletes the snapshot and the append-only file. */
  erase(): void {
    rmSync(join(this.#options.directory, 'data'), { recursive: true, force: true });
  }

  /** Makes snapshots fail, as a full disk does, so that the server rejects writes. */
  async breakDisk(): Promise<void> {
    rmSync(this.#snapshot, { force: true });
    mkdirSync(this.#snapshot);
    await this.run('CONFIG', 'SET', 'save', '3600 1');
    await this.run('BGSAVE', 'SCHEDULE');
    await until('the snapshot to fail', async () => (await this.info('rdb_last_bgsave_status')) === 'err');
  }

  async repairDisk(): Promise<void> {
    rmSync(this.#snapshot, { recursive: true });
    await until('a snapshot', async () => (await this.run('SAVE')) === 'OK');
    await this.run('CONFIG', 'SET', 'save', '');
  }

  get #snapshot(): string {
    return join(this.#options.directory, 'data/dump.rdb');
  }

  /** Waits until this primary, which has no replicas, has discarded its backlog and changed its replication ID. */
  async expireBacklog(): Promise<void> {
    await this.run('CONFIG', 'SET', 'repl-backlog-ttl', '1');
    await until('the backlog to expire', async () => (await this.info('repl_backlog_active')) === '0');
    await this.run('CONFIG', 'SET', 'repl-backlog-ttl', '3600');
  }

  /** Opens a connection that sends one command and then idles. Returns a function that tells whether it is still open. */
  async connect(...command: readonly string[]): Promise<() => Promise<boolean>> {
    const { address, enter = [] } = this.#options;
    const name = `idle-${nextClient++}`;
    const [program = '', ...args] = [...enter, 'redis-cli', '-h', address, '-p', REDIS_PORT];
    const client = spawn(program, args, { stdio: ['pipe', 'pipe', 'ignore'] });
    let replies = '';
    client.stdout.on('data', (chunk) => {
      replies += chunk;
    });
    this.#clients.push(client);
    client.stdin.write(`CLIENT SETNAME ${name}\n${command.join(' ')}\n`);
    await until('two replies', () => /\n./.test(replies));
    return async () => (await this.run('CLIENT', 'LIST')).includes(` name=${name} `);
  }

  /** Runs a command and returns the reply, which may be an error message. */
  async run(...command: readonly string[]): Promise<string> {
    const { address, enter = [], password } = this.#options;
    const [program = '', ...args] = [...enter, 'redis-cli', '-h', address, '-p', REDIS_PORT, ...command];
    const env = { ...process.env, REDISCLI_AUTH: password };
    const { stdout } = await promisify(execFile)(program, args, { env, maxBuffer: MAX_OUTPUT_BYTES });
    return stdout.trim();
  }

  /** Returns one field of INFO. */
  async info(field: string): Promise<string | undefined> {
    return new RegExp(`^${field}:(\\S*)`, 'm').exec(await this.run('INFO'))?.[1];
  }
}
