import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { recipeDirectory } from '../../../src/cli/entry.ts';
import { findProgram } from '../../../src/recipes/checker.ts';
import { removeFolder } from '../remove-folder.ts';
import { until } from '../until.ts';
import { REDIS_PORT, RedisServer } from './server.ts';

/** The line with which the recipe's file starts every server. */
export const DETACHED = 'replicaof 127.0.0.1 0';

const SCRIPT = join(recipeDirectory(), 'redis/redis.sh');
/**
 * A stand-in for `timeout` that replaces the limit. The script waits only one or two seconds for a reply. An agent would
 * repeat a run that fails on a busy machine, but these tests assert the result of a single run.
 */
const LONG_TIMEOUT = `#!/bin/sh\nshift\nexec '${findProgram('timeout', process.env['PATH'])}' 20 "$@"\n`;
let nextBlock = 1;

export interface ScriptRun {
  readonly ok: boolean;
  readonly output: string;
}

type Variables = Readonly<Record<string, string>>;

/** Three servers on loopback addresses. The test takes the place of the agents, and runs the recipe's script itself. */
export class ScriptedServers {
  readonly a: RedisServer;
  readonly b: RedisServer;
  readonly c: RedisServer;
  /** The servers whose agents are alive. */
  candidates: readonly RedisServer[];
  readonly #folder = mkdtempSync(join(tmpdir(), 'reeve-redis-'));
  readonly #passwordFile: string;

  constructor(password?: string) {
    const block = nextBlock++;
    const server = (host: number): RedisServer =>
      new RedisServer({ address: `127.63.${block}.${host}`, directory: `${this.#folder}/${host}`, password });
    // Each address is a prefix of the next, so the script must compare whole addresses.
    [this.a, this.b, this.c] = [server(1), server(10), server(100)];
    this.candidates = [this.a, this.b, this.c];
    this.#passwordFile = password === undefined ? '' : join(this.#folder, 'password');
    if (password !== undefined) writeFileSync(this.#passwordFile, `${password}\n`);
    mkdirSync(join(this.#folder, 'bin'));
    writeFileSync(join(this.#folder, 'bin/timeout'), LONG_TIMEOUT, { mode: 0o755 });
  }

  async start(...lines: readonly string[]): Promise<void> {
    await Promise.all(this.candidates.map((server) => server.start(...lines)));
  }

  /** Starts all servers with `a` as the primary, and waits until the key `first` is on all of them. */
  async startReplicating(...lines: readonly string[]): Promise<void> {
    await this.start(DETACHED, ...lines);
    await this.promote(this.a);
    await this.write(this.a, 'first', this.b, this.c);
  }

  /** Sets a key to 1, and waits until these replicas have it. */
  async write(primary: RedisServer, key: string, ...replicas: readonly RedisServer[]): Promise<void> {
    await until(`the write of ${key}`, async () => (await primary.run('SET', key, '1')) === 'OK');
    await this.replicated(key, ...replicas);
  }

  async replicated(key: string, ...replicas: readonly RedisServer[]): Promise<void> {
    for (const replica of replicas)
      await until(`${key} on ${replica.address}`, async () => (await replica.run('GET', key)) === '1');
  }

  async promote(server: RedisServer, variables: Variables = {}): Promise<void> {
    const { ok, output } = await this.event(server, 'acquired', variables);
    if (!ok) throw new Error(output);
  }

  event(server: RedisServer, name: string, variables: Variables = {}): Promise<ScriptRun> {
    const others = this.candidates.filter((one) => one !== server).map(({ address }) => address);
    const about = { SERF_EVENT: `duty-${name}`, REEVE_DUTY_CANDIDATES: others.join(' '), ...variables };
    return this.#run(server, '', about);
  }

  /** Runs the replication check on a server, as if `owner` owned the duty. */
  follow(server: RedisServer, owner: RedisServer): Promise<ScriptRun> {
    return this.check('follow', server, owner);
  }

  check(name: 'follow' | 'server', server: RedisServer, owner: RedisServer): Promise<ScriptRun> {
    const lines = this.candidates.map(
      (one) => `# ${one === owner ? 'primary' : 'replica'}: ${one.address}\n`,
    );
    writeFileSync(this.targetOf(server), [`${DETACHED}\n`, ...lines].join(''));
    return this.#run(server, name, {});
  }

  async close(): Promise<void> {
    await Promise.all([this.a, this.b, this.c].map((server) => server.kill()));
    removeFolder(this.#folder);
  }

  /** The file that the agent of this server would write. */
  targetOf({ address }: RedisServer): string {
    return join(this.#folder, `${address}.conf`);
  }

  #run(server: RedisServer, check: string, variables: Variables): Promise<ScriptRun> {
    const args = [this.targetOf(server), REDIS_PORT, this.#passwordFile, check];
    const PATH = `${join(this.#folder, 'bin')}:${process.env['PATH']}`;
    const env = { PATH, REEVE_SELF_ADDR: server.address, ...variables };
    return new Promise((resolve) => {
      execFile(SCRIPT, args, { env }, (error, stdout, stderr) =>
        resolve({ ok: error === null, output: (stdout + stderr).trim() }),
      );
    });
  }
}
