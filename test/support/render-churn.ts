import { type ChildProcess, execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { RpcClient } from '../../src/servers/rpc/client/client.ts';
import { kill, spawnReeve } from './agents.ts';
import { removeFolder } from './remove-folder.ts';
import { until } from './until.ts';

/** Tests an agent that rewrites a hosts file repeatedly, while it is killed at random times and restarted. */

const BEGIN = '# BEGIN reeve hosts';
const END = '# END reeve hosts';
/** The number of lines in the block, which is large enough to make a partial write visible. */
const LINES = 300;
/** Content outside reeve's block, with a byte that is not valid UTF-8. */
const HEAD = '127.0.0.1 localhost\n# caf\xe9 is theirs\n';
const TAIL = '\n203.0.113.9 printer\n# theirs too, without an end';
const MODE = 0o640;
const CHECK_INTERVAL_MS = 1;
const START_WITHIN_MS = 30_000;

export interface ChurnOptions {
  readonly rewrites: number;
  /** The number of kills, spread over the rewrites. */
  readonly kills: number;
  readonly address: string;
  /** Makes the target a mount point, which a rename cannot replace. */
  readonly inPlace: boolean;
}

export interface ChurnReport {
  readonly rewrites: number;
  readonly kills: number;
  /** The kills that interrupted an in-place write, and therefore left a journal. */
  readonly journals: number;
  /** The kills that left the file partially written. */
  readonly torn: number;
  /** The kills between the replacement of the file and the end of the reload. */
  readonly pending: number;
  /** How often the file was checked during the run. */
  readonly checks: number;
  /** The problems that the checks found. */
  readonly problems: readonly string[];
}

function problemOf(path: string): string | undefined {
  const text = readFileSync(path, 'latin1');
  if (text === '') return 'it is empty';
  if (!text.startsWith(HEAD) || !text.endsWith(TAIL)) return 'foreign lines are missing';
  const block = text.slice(HEAD.length, text.length - TAIL.length).split('\n');
  if (block[0] !== BEGIN || block.at(-2) !== END || block.at(-1) !== '') return 'a marker is missing';
  const lines = block.slice(1, -2);
  const versions = new Set(lines.map((line) => line.split(' ')[2]));
  if (lines.length !== LINES || versions.size !== 1)
    return `${lines.length} lines of ${versions.size} versions`;
  return undefined;
}

class Churn {
  readonly directory = mkdtempSync(join(tmpdir(), 'reeve-churn-'));
  /** The target has its own directory, so that the only other entries are its auxiliary files. */
  readonly etc = join(this.directory, 'etc');
  readonly target = join(this.etc, 'hosts');
  readonly problems: string[] = [];
  checks = 0;
  kills = 0;
  journals = 0;
  torn = 0;
  pending = 0;
  readonly #options: ChurnOptions;
  #agent: ChildProcess | undefined;
  #client: RpcClient | undefined;
  #watching = true;
  /**
   * The first render after a start may write in place: if the kill left the backup as a hard link, or if the first scan
   * for mounts times out. The file is therefore checked only before and after that render.
   */
  #isStarting = false;

  constructor(options: ChurnOptions) {
    this.#options = options;
    mkdirSync(this.etc);
    const old = Array.from({ length: LINES }, (_, at) => `192.0.2.1 n-${at + 1} old\n`).join('');
    writeFileSync(this.target, `${HEAD}${BEGIN}\n${old}${END}\n${TAIL}`, 'latin1');
    execFileSync('chmod', [MODE.toString(8), this.target]);
    const template =
      '{% for i in (1..300) %}\n{% for m in members %}\n{{ m.addr }} {{ m.name }}-{{ i }} {{ m.tags.version }}\n{% endfor %}\n{% endfor %}\n';
    writeFileSync(join(this.directory, 'hosts.liquid'), template);
    const renderer = {
      template: join(this.directory, 'hosts.liquid'),
      target: this.target,
      block: {},
      // Copies the last applied version, which reveals a reload that was lost to a kill.
      reload: ['cp', '{target}', join(this.directory, 'reloaded')],
    };
    const config = { tags: { version: 'v0' }, renderers: { hosts: renderer } };
    writeFileSync(join(this.directory, 'config.json'), JSON.stringify(config));
  }

  async start(): Promise<void> {
    const { address, inPlace } = this.#options;
    this.#isStarting = true;
    const words = [
      ...['run', '-node=n', `-bind=${address}`, `-rpc-addr=${address}:7373`, '-profile=local'],
      ...[`-rpc-socket=${join(this.directory, 's')}`, `-config-file=${join(this.directory, 'config.json')}`],
    ];
    const mount = `mount --bind ${this.target} ${this.target} && exec "$@"`;
    const within = inPlace ? ['unshare', '--mount', 'sh', '-c', mount, 'sh'] : [];
    this.#agent = spawnReeve(words, { within });
    const socket = { path: join(this.directory, 's') };
    const connect = () => RpcClient.connect({ address: socket });
    this.#client = await until('the RPC socket', connect, { limitMs: START_WITHIN_MS, pollMs: 5 });
  }

  /** Gives the agent the next version, without waiting for a write. */
  async change(version: number): Promise<void> {
    await this.#client?.updateTags(new Map([['version', `v${version}`]]));
  }

  /** Requests a render. Returns early if the agent is killed in the meantime. */
  async rewrite(version: number): Promise<void> {
    try {
      const { attempt } = (await this.#client?.runRenderer('hosts')) ?? {};
      const outcome = attempt?.error ?? attempt?.outcome ?? 'nothing';
      const wanted = this.#options.inPlace ? 'in-place' : 'replaced';
      // The change may have triggered a render before this request did.
      const isWritten = readFileSync(this.target, 'latin1').includes(` v${version}\n`);
      if (outcome === 'unchanged' && isWritten) return;
      if (outcome !== wanted) this.problems.push(`version ${version}: ${outcome}, not ${wanted}`);
    } catch {
      // The agent was killed. `kill` checks the files that it left.
    }
  }

  /** Kills the agent at a random point of a render that takes `renderMs`, and checks the file. */
  async kill(renderMs: number): Promise<void> {
    const killDelayMs = Math.random() * renderMs;
    await sleep(killDelayMs);
    await kill(this.#agent);
    await this.#client?.close();
    this.kills += 1;
    if (existsSync(join(this.etc, '.hosts.reeve-journal'))) this.journals += 1;
    if (existsSync(join(this.etc, '.hosts.reeve-pending'))) this.pending += 1;
    const problem = problemOf(this.target);
    if (problem === undefined) return;
    if (this.#options.inPlace) this.torn += 1;
    else this.problems.push(`after kill ${this.kills}: ${problem}`);
  }

  /** Waits for the render at startup, which repairs the effects of a kill. */
  async repaired(): Promise<void> {
    const rendered = async (): Promise<boolean> =>
      ((await this.#client?.renderers())?.[0]?.attempts.length ?? 0) > 0;
    await until('the first render', rendered, { limitMs: START_WITHIN_MS, failFast: true, pollMs: 5 });
    this.#isStarting = false;
    this.check(`after start ${this.kills}`);
  }

  /** Checks the file continuously. An in-place write may be seen incomplete, but a rename must be atomic. */
  async watch(): Promise<void> {
    while (this.#watching) {
      this.checks += 1;
      if (!this.#options.inPlace && !this.#isStarting) this.check('while it ran');
      await sleep(CHECK_INTERVAL_MS);
    }
  }

  check(when: string): void {
    const problem = problemOf(this.target);
    if (problem !== undefined) this.problems.push(`${when}: ${problem}`);
    const mode = statSync(this.target).mode & 0o7777;
    if (mode !== MODE) this.problems.push(`${when}: mode ${mode.toString(8)}`);
  }

  /** Checks that the last start has repaired the file, and has reloaded the current version. */
  async end(): Promise<void> {
    const reloaded = join(this.directory, 'reloaded');
    const isReloaded = (): boolean =>
      existsSync(reloaded) && readFileSync(reloaded).equals(readFileSync(this.target));
    await until('the reload of the last version', isReloaded, { limitMs: START_WITHIN_MS, failFast: true });
    this.check('in the end');
    this.#watching = false;
    const gone = new Promise((resolve) => this.#agent?.once('exit', resolve));
    this.#agent?.kill('SIGTERM');
    await gone;
    await this.#client?.close();
  }

  remove(): void {
    this.#watching = false;
    this.#agent?.kill('SIGKILL');
    removeFolder(this.directory);
  }
}

/** Runs the whole test. Requires `dist`, and permission to mount if the writes are in place. */
export async function churn(options: ChurnOptions): Promise<ChurnReport> {
  const subject = new Churn(options);
  const each = Math.max(1, Math.floor(options.rewrites / options.kills));
  let done = 0;
  try {
    await subject.start();
    await subject.repaired();
    const watching = subject.watch();
    while (done < options.rewrites) {
      let renderMs = 0;
      for (let turn = 0; turn < each - 1 && done < options.rewrites - 1; turn += 1) {
        done += 1;
        await subject.change(done);
        const began = performance.now();
        await subject.rewrite(done);
        renderMs = performance.now() - began;
      }
      // The kill happens at some point during this rewrite.
      done += 1;
      await subject.change(done);
      const last = subject.rewrite(done);
      await subject.kill(renderMs);
      await last;
      await subject.start();
      await subject.repaired();
    }
    await subject.end();
    await watching;
    const { kills, journals, torn, pending, checks, problems } = subject;
    return { rewrites: done, kills, journals, torn, pending, checks, problems };
  } finally {
    subject.remove();
  }
}
