import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { mkdir, rm, symlink, unlink, writeFile } from 'node:fs/promises';
import { constants, uptime } from 'node:os';
import { basename, join } from 'node:path';
import * as s from '../../../../api/schema.ts';
import { NO_BYTES } from '../../../../base/bytes.ts';
import { tryOr } from '../../../../base/try-or.ts';
import type { ProgramExit } from '../../../../system/programs/run-program.ts';
import type { ScriptOutput } from '../../core/target/parts.ts';
import { JobOutput } from '../output.ts';
import { FIRST_SEGMENT, SEGMENT_BYTES, WRAPPER } from './wrapper.ts';

/** What an agent needs to know about a script that another agent process has started. */
const UNIT_FACTS = s.object({
  /** The command as written in the configuration. */
  shown: s.text,
  /** The program that the wrapper starts, and its working directory. */
  file: s.text,
  directory: s.text,
  ignoresArguments: s.flag,
  reboot: s.flag,
  timeoutMs: s.duration,
  stopGraceMs: s.duration,
  startUptimeMs: s.number,
});
export type UnitFacts = s.Infer<typeof UNIT_FACTS>;

export interface UnitFiles {
  readonly launch: string;
  readonly epilogue: string;
  readonly input: Uint8Array;
}

/** /proc/uptime is rounded. */
const UPTIME_ERROR_MS = 100;

const UNWRITTEN_MARKER = Buffer.from(
  '\n[reeve: some output is missing, because it could not be written to the state directory]\n',
);

export const uptimeMs = (): number => uptime() * 1_000;

/**
 * The private directory through which the agent and a job's unit communicate. It has the name of the unit. A later release
 * reads the directory after an upgrade, so files may be added but never changed.
 *
 * - `launch` and `input`: the command, the environment and stdin. The wrapper starts the script only if it has deleted
 *   `launch`. If the agent deletes that file first, the script never runs in the unit.
 * - `output.N`, and `eof` when no process can write more output.
 * - `unwritten`: some output could not be stored.
 * - `status`: how the script has ended, unless the unit was stopped.
 * - `ended`: systemd's result for the unit, and the host's uptime.
 * - `cancelled`: the agent has decided to stop the unit.
 */
export class UnitDirectory {
  readonly path: string;
  readonly unit: string;

  constructor(path: string) {
    this.path = path;
    this.unit = `${basename(path)}.service`;
  }

  async create(facts: UnitFacts, { launch, epilogue, input }: UnitFiles): Promise<void> {
    await mkdir(this.path, { recursive: true, mode: 0o700 });
    const files = { launch, input, 'run.sh': WRAPPER, 'end.sh': epilogue, facts: JSON.stringify(facts) };
    await Promise.all(
      Object.entries(files).map(([name, data]) => writeFile(this.#pathOf(name), data, { mode: 0o600 })),
    );
  }

  /** Never rejects. The next agent process deletes what is left. */
  async remove(): Promise<void> {
    await rm(this.path, { recursive: true, force: true, maxRetries: 2 }).catch(() => undefined);
  }

  facts(): UnitFacts | undefined {
    return tryOr(
      () => s.parse(UNIT_FACTS, JSON.parse(readFileSync(this.#pathOf('facts'), 'utf8'))),
      undefined,
    );
  }

  isLaunchPending(): boolean {
    return existsSync(this.#pathOf('launch'));
  }

  /** Resolves to true if this call has prevented the start of the script. */
  revokeLaunch(): Promise<boolean> {
    return unlink(this.#pathOf('launch')).then(
      () => true,
      () => false,
    );
  }

  /** Never rejects. Without the mark, a later agent process reports the terminated script as `unknown`. */
  async markCancelled(): Promise<void> {
    await symlink('kill', this.#pathOf('cancelled')).catch(() => undefined);
  }

  has(name: 'eof' | 'ended' | 'cancelled' | 'unwritten'): boolean {
    return this.#read(name).length > 0;
  }

  /** Returns how the script has ended on its own. An error means that the wrapper has not started the script. */
  exit(): ProgramExit | undefined {
    const [type, ...words] = this.#read('status');
    const detail = words.join(' ');
    if (type === undefined) return undefined;
    if (type === 'code') return { type, code: Number(detail) };
    if (type === 'exposed') {
      const message = `the program is not run, because other users can change it through '${detail}'; make root the owner of that path, and run: chmod go-w ${detail}`;
      return { type: 'error', message };
    }
    if (type !== 'signal')
      return { type: 'error', message: `directory '${this.facts()?.directory}' does not exist` };
    const name = Object.entries(constants.signals).find(([, value]) => value === Number(detail))?.[0];
    return name === undefined
      ? { type: 'code', code: 128 + Number(detail) }
      : { type, signal: name as NodeJS.Signals };
  }

  /** systemd also reports `timeout` for a unit that was stopped for another reason and ignored TERM. */
  hasTimedOut({ timeoutMs, startUptimeMs }: UnitFacts): boolean {
    const [result, seconds] = this.#read('ended');
    const tookMs = Number(seconds) * 1_000 - startUptimeMs;
    return result === 'timeout' && timeoutMs > 0 && tookMs + UPTIME_ERROR_MS >= timeoutMs;
  }

  output(): ScriptOutput {
    const numbers = tryOr(() => readdirSync(this.path), [])
      .flatMap((name) => /^output\.(\d+)$/.exec(name)?.slice(1) ?? [])
      .map(Number)
      .sort((a, b) => a - b);
    const output = new JobOutput();
    let position = 0;
    for (const number of numbers) {
      const bytes = tryOr<Uint8Array>(() => readFileSync(this.#pathOf(`output.${number}`)), NO_BYTES);
      const start = (number - FIRST_SEGMENT) * SEGMENT_BYTES;
      output.skip(start - position);
      output.push(bytes);
      position = start + bytes.length;
    }
    if (this.has('unwritten')) output.push(UNWRITTEN_MARKER);
    return output.snapshot();
  }

  #read(name: string): readonly string[] {
    return tryOr(() => readlinkSync(this.#pathOf(name)).split(' '), []);
  }

  #pathOf(name: string): string {
    return join(this.path, name);
  }
}
