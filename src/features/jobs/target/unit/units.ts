import { randomBytes } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import type { JobRequest } from '../../../../api/jobs.ts';
import { NO_BYTES } from '../../../../base/bytes.ts';
import { tryOr } from '../../../../base/try-or.ts';
import { type WritableByOthers, writableByOthers } from '../../../../system/files/safe-path.ts';
import type { ProgramExit } from '../../../../system/programs/run-program.ts';
import { statsOf } from '../../../../system/programs/script-diagnostics.ts';
import { filesRun } from '../../../../system/programs/script-files.ts';
import { launchFailure, type SpawnSpec } from '../../../../system/scripts/spawn-spec.ts';
import type { JobSpec } from '../../config.ts';
import type { RunningScript } from '../../core/target/parts.ts';
import { marksOf } from '../marks.ts';
import { type Finished, factsOf, finishedScript } from '../script-end.ts';
import { UnitDirectory, uptimeMs } from './directory.ts';
import { sandboxProperties } from './sandbox.ts';
import { ownUmask, SYSTEMD, type UnitManager } from './systemd.ts';
import { type UnitEnd, UnitScript } from './unit-script.ts';
import { epilogueCode, launchCode } from './wrapper.ts';

/** The exit codes of `setsid` for a program that it cannot execute. */
const NOT_EXECUTED: readonly number[] = [126, 127];

type Followed<T> = RunningScript & { readonly done: Promise<T> };

/** The reason why systemd has not run the script. The script can safely be started in another way. */
interface Refusal {
  readonly refusal: string;
}

const prefixOf = ({ id, round }: JobRequest): string => `reeve-job-${id}-${round}-`;

/** The transient units of an agent's jobs. Each unit has a directory below `root` until its result is saved. */
export class JobUnits {
  readonly #root: string;
  readonly #manager: UnitManager;
  /** The latest unit of each run. */
  readonly #scripts = new Map<string, UnitScript>();

  constructor(root: string, manager = SYSTEMD) {
    this.#root = resolve(root);
    this.#manager = manager;
  }

  start(
    spec: JobSpec,
    request: JobRequest,
    launch: SpawnSpec,
    input: Uint8Array,
  ): Followed<Finished | Refusal> {
    const other = this.#otherWriter();
    if (other !== undefined) {
      const refusal = `${other.who} could replace the unit's scripts through '${other.path}'; ${other.remedy}`;
      return {
        done: Promise.resolve({ refusal }),
        output: () => ({ output: NO_BYTES, cutBytes: 0 }),
        stop() {},
      };
    }
    const files = {
      launch: launchCode(launch, ownUmask(), hiddenFiles(spec)),
      epilogue: epilogueCode(marksOf(launch.environment)),
      input,
    };
    // Several agents on one host can take part in the same run.
    const path = join(this.#root, `${prefixOf(request)}${randomBytes(4).toString('hex')}`);
    const facts = {
      ...factsOf(spec, request),
      file: launch.file,
      directory: resolve(launch.directory ?? '.'),
      stopGraceMs: spec.stopGraceMs,
      startUptimeMs: uptimeMs(),
    };
    void this.discard(request.id);
    const script = new UnitScript(new UnitDirectory(path), facts, this.#manager);
    this.#scripts.set(request.id, script);
    const sandbox = spec.sandbox ? sandboxProperties(path, launch.owner?.uid) : [];
    const done = script
      .start(files, `reeve job ${spec.name} in run ${request.id}`, sandbox)
      .then((end) => (end.why === 'refused' ? { refusal: end.reason } : finishedUnit(script, end)));
    return { ...controlsOf(script), done };
  }

  /** Finds the unit that a previous agent process started for this round of the run. */
  adopt(request: JobRequest): Followed<Finished> | undefined {
    const directory = this.#directories().find(({ unit }) => unit.startsWith(prefixOf(request)));
    const facts = directory?.facts();
    if (directory === undefined || facts === undefined) return undefined;
    const script = new UnitScript(directory, facts, this.#manager);
    this.#scripts.set(request.id, script);
    return { ...controlsOf(script), done: script.resume().then((end) => finishedUnit(script, end)) };
  }

  /** Deletes the directory of a run's unit. A daemon in the unit keeps running. */
  discard(id: string): Promise<void> | undefined {
    const script = this.#scripts.get(id);
    this.#scripts.delete(id);
    return script?.directory.remove();
  }

  /** Deletes the directories that earlier agent processes have left, except for those of adopted units. */
  sweep(): void {
    const used = [...this.#scripts.values()].map(({ directory }) => directory.path);
    for (const directory of this.#directories()) if (!used.includes(directory.path)) void directory.remove();
  }

  close(): void {
    for (const script of this.#scripts.values()) script.close();
  }

  /** Such a user could make the agent run any command, or delete any directory through a symlink. */
  #otherWriter(): WritableByOthers | undefined {
    return tryOr(() => writableByOthers(dirname(this.#root)) ?? writableByOthers(this.#root), undefined);
  }

  #directories(): readonly UnitDirectory[] {
    if (this.#otherWriter() !== undefined) return [];
    return tryOr(() => readdirSync(this.#root), []).map((name) => new UnitDirectory(join(this.#root, name)));
  }
}

/** Returns the program and the script of a job if they need a check of their permissions, but the agent cannot see them. */
function hiddenFiles({ command, directory = '.' }: JobSpec): readonly string[] {
  if (process.getuid?.() !== 0) return [];
  return filesRun(command)
    .map((file) => resolve(directory, file))
    .filter((path) => statsOf(path) === undefined);
}

function controlsOf(script: UnitScript): RunningScript {
  return {
    output: () => script.directory.output(),
    isDetached: () => script.hasStarted,
    stop(cause) {
      if (cause === 'cancel') script.stop();
    },
  };
}

/** @throws Error if the job's program could not be executed */
function finishedUnit(script: UnitScript, end: UnitEnd): Finished {
  const snapshot = script.directory.output();
  const { output } = snapshot;
  // A shutdown stops the unit, and is how the script of a reboot job may end. A power failure leaves no `ended`.
  const isShutdown = script.facts.reboot && script.directory.has('ended');
  if ('reason' in end)
    return {
      end: { how: isShutdown ? 'signalled' : 'lost', reason: end.reason, ...snapshot },
      outcome: { ok: false, exit: end.reason, output, errors: NO_BYTES },
    };
  const failure = end.why === 'finished' ? executionFailure(script, end.exit, output) : undefined;
  if (failure !== undefined) throw new Error(failure);
  const exit = { type: 'signal', signal: 'SIGTERM' } as const;
  return finishedScript({ exit, ...end }, snapshot, script.facts);
}

/** Returns the reason why the wrapper could not execute the job's program, or undefined if the program has run. */
function executionFailure(
  { facts: { file, directory } }: UnitScript,
  exit: ProgramExit,
  output: Uint8Array,
): string | undefined {
  if (exit.type !== 'code' || !NOT_EXECUTED.includes(exit.code)) return undefined;
  const message = /^setsid: (.*)\n$/.exec(Buffer.from(output).toString())?.[1];
  if (message?.includes(file) !== true) return undefined;
  const error = Object.assign(new Error(message), { code: exit.code === 127 ? 'ENOENT' : 'EACCES' });
  // The wrapper has entered the directory, but the agent's sandbox may hide it.
  const visible = tryOr(() => readdirSync(directory) && directory, undefined);
  return launchFailure(
    { file, directory: visible, environment: {}, args: [], hasSeparateStderr: false },
    error,
  );
}
