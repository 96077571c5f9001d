import { type ChildProcess, execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { RpcClient } from '../../src/servers/rpc/client/client.ts';
import { kill, spawnReeve } from './agents.ts';
import { removeFolder } from './remove-folder.ts';
import { until } from './until.ts';

/** An agent that rewrites a hosts file again and again, is killed at random moments, and is started again. */

const BEGIN = '# BEGIN reeve hosts';
const END = '# END reeve hosts';
/** Lines of the block: enough that half a file would be seen. */
const LINES = 300;
/** Bytes that are no UTF-8, and none of ours. */
const HEAD = '127.0.0.1 localhost\n# caf\xe9 is theirs\n';
const TAIL = '\n203.0.113.9 printer\n# theirs too, without an end';
const MODE = 0o640;
const CHECK_INTERVAL_MS = 1;
const START_WITHIN_MS = 30_000;

export interface ChurnOptions {
  /** Rewrites in all. */
  readonly rewrites: number;
  /** Kills spread over them. */
  readonly kills: number;
  readonly address: string;
  /** Makes the target a mount of its own, which no rename can replace. */
  readonly inPlace: boolean;
}

export interface ChurnReport {
  readonly rewrites: number;
  readonly kills: number;
  /** Kills that hit while a write in place was under way: a journal was left. */
  readonly journals: number;
  /** Kills after which the file itself was torn. */
  readonly torn: number;
  /** Kills that hit between the swap and the end of the reload. */
  readonly pending: number;
  /** Times the file was looked at while all this went on. */
  readonly checks: number;
  /** What was wrong with it, if anything. */
  readonly problems: readonly string[];
}

/** What is wrong with the file, or undefined. */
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
  /** The target's own directory, so that nothing but the file's helpers is beside it. */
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
      // Keeps what was in force last: a swap whose reload a kill swallowed would show.
      reload: ['cp', '{target}', join(this.directory, 'reloaded')],
    };
    const config = { tags: { version: 'v0' }, renderers: { hosts: renderer } };
    writeFileSync(join(this.directory, 'config.json'), JSON.stringify(config));
  }

  async start(): Promise<void> {
    const { address, inPlace } = this.#options;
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

  /** The next version, known to the agent and not yet written. */
  async change(version: number): Promise<void> {
    await this.#client?.updateTags(new Map([['version', `v${version}`]]));
  }

  /** Has it written; ends early when the agent is killed meanwhile. */
  async rewrite(version: number): Promise<void> {
    try {
      const { attempt } = (await this.#client?.runRenderer('hosts')) ?? {};
      const outcome = attempt?.error ?? attempt?.outcome ?? 'nothing';
      const wanted = this.#options.inPlace ? 'in-place' : 'replaced';
      // The change itself may have been acted on before the request was.
      const isWritten = readFileSync(this.target, 'latin1').includes(` v${version}\n`);
      if (outcome === 'unchanged' && isWritten) return;
      if (outcome !== wanted) this.problems.push(`version ${version}: ${outcome}, not ${wanted}`);
    } catch {
      // Killed: what it left is looked at then.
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

  /** Waits for the start's own render, which mends what a kill left. */
  async repaired(): Promise<void> {
    const rendered = async (): Promise<boolean> =>
      ((await this.#client?.renderers())?.[0]?.attempts.length ?? 0) > 0;
    await until('the first render', rendered, { limitMs: START_WITHIN_MS, failFast: true, pollMs: 5 });
    this.check(`after start ${this.kills}`);
  }

  /** Looks at the file all the time; a write in place may be seen half done, a rename never. */
  async watch(): Promise<void> {
    while (this.#watching) {
      this.checks += 1;
      if (!this.#options.inPlace) this.check('while it ran');
      await sleep(CHECK_INTERVAL_MS);
    }
  }

  check(when: string): void {
    const problem = problemOf(this.target);
    if (problem !== undefined) this.problems.push(`${when}: ${problem}`);
    const mode = statSync(this.target).mode & 0o7777;
    if (mode !== MODE) this.problems.push(`${when}: mode ${mode.toString(8)}`);
  }

  /** The last start has mended what there was to mend, and reloaded what is in force. */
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

/** Runs it all; needs `dist`, and for writes in place the right to mount. */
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
      // The kill falls somewhere into this one.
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
