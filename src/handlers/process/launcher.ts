import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, constants, openSync, readSync, writeSync } from 'node:fs';
import { Socket } from 'node:net';
import { constants as system } from 'node:os';
import { signalChild, signalGroup } from '../../system/groups.ts';
import type { ProgramExit } from '../../system/programs.ts';
import { startTimer, type Timer } from '../../system/timers.ts';
import { NEWEST_PROCESS, Newcomers } from './newcomers.ts';
import { discard, type Pipe, pathOf } from './pipes.ts';

/**
 * A small shell that starts scripts for the agent. To start a program, Node.js copies its own process of 60 MiB, which costs
 * several times what a short script does; the shell copies next to nothing. It gets each run as a few lines on its standard
 * input, so that no value stands on a command line, and says how the script ended.
 *
 * A script runs in the shell's own process group. Where it leaves something running, that keeps the group: the shell goes,
 * and the next script gets another one. So a signal to the group meets one run and nothing else.
 */

/** What the shell says between two NULs: that it is ready, or the exit status of the script. What is before is a remark. */
const REPORT = /^(.*)\0(ready|\d+)\0$/s;
/** A shell that has not taken its job by then is stuck, or the machine is: the script is started without it. */
const TAKE_MS = 2_000;
/** How often it is looked whether a script whose shell was killed still runs. */
const LOOK_MS = 50;
/** The longest remark that is kept. */
const REMARK_CHARS = 8_192;

/**
 * A `kill 0` in a script must not end the shell; programs start with the defaults again. The shell shows that it can open
 * the agent's pipes, or ends, and how a copy of it complains.
 */
function greeting(jobs: Pipe): string {
  return `exec 2>&1; trap : HUP INT QUIT TERM ALRM USR1 USR2; : <${sharedName(jobs)}
eval 'reeve_run() (/)'; reeve_run; printf '\\0ready\\0'\n`;
}

/** As `/bin/sh -c /` says it where that is dash. Others count lines otherwise, and some change the environment. */
const LIKE_A_NEW_SHELL = '/bin/sh: 1: /: Permission denied\n';

/** Of a script that has outlived the shell that started it. */
const UNKNOWN = {
  type: 'error',
  message: 'somebody killed the shell that waits for its exit status',
} as const;

/** How another process of this user opens a pipe of the agent. */
export function sharedName(pipe: Pipe): string {
  return `/proc/${process.pid}/fd/${pipe.fd}`;
}

/** How a script ended, and what the shell itself printed, such as a syntax error. */
export interface LaunchedEnd {
  /** `not-begun`: the shell never took the job, which can be started otherwise. */
  readonly end: ProgramExit | 'not-begun';
  readonly remark: string;
}

export interface LauncherOptions {
  /** Equal for launchers that can serve the same scripts in one directory. */
  readonly key: string;
  readonly directory: string | undefined;
  readonly environment: Readonly<Record<string, string>>;
  /** They carry the jobs, and what the shell says; the launcher closes them in the end. */
  readonly jobs: Pipe;
  readonly reports: Pipe;
}

/** Runs one script at a time. */
export class Launcher {
  readonly key: string;
  readonly directory: string | undefined;
  readonly #child: ChildProcess;
  readonly #jobs: Pipe;
  readonly #reports: Pipe;
  readonly #ear: Socket;
  readonly #writer: number;
  readonly #newcomers: Newcomers;
  #copies = false;
  #said = '';
  #tellEnd: ((end: LaunchedEnd) => void) | undefined;
  /** Goes off some time after each job was given, most of which are done then. */
  readonly #patience: Timer;
  /** The shell will never see the job. */
  #isTakenBack = false;
  #isDismissed = false;
  #isDead = false;

  /**
   * Undefined where none can work: no such shell, too little memory, the agent's pipes cannot be opened by name, or new
   * processes are not told.
   */
  static async start(options: LauncherOptions): Promise<Launcher | undefined> {
    try {
      const launcher = new Launcher(options);
      const { remark } = await launcher.run(Buffer.from(greeting(options.jobs)));
      launcher.#copies = remark === LIKE_A_NEW_SHELL;
      if (launcher.isFree && !launcher.#newcomers.include(launcher.group)) launcher.dismiss();
      return launcher.isFree ? launcher : undefined;
    } catch {
      discard(options.jobs);
      discard(options.reports);
      return undefined;
    }
  }

  private constructor({ key, directory, environment, jobs, reports }: LauncherOptions) {
    this.key = key;
    this.directory = directory;
    this.#jobs = jobs;
    this.#reports = reports;
    // Our end of the jobs before the shell looks: without a writer it takes its input for ended.
    const [reader, writer, ear, mouth, newest] = openAll([
      [pathOf(jobs), constants.O_RDONLY],
      [pathOf(jobs), constants.O_WRONLY | constants.O_NONBLOCK],
      [pathOf(reports), constants.O_RDONLY | constants.O_NONBLOCK],
      [pathOf(reports), constants.O_WRONLY],
      [NEWEST_PROCESS, constants.O_RDONLY],
    ]);
    this.#writer = writer;
    this.#ear = hearing(ear, (text) => this.#hear(text));
    this.#newcomers = new Newcomers(newest);
    try {
      this.#child = spawn('/bin/sh', ['-s', 'reeve-handlers'], {
        stdio: [reader, mouth, 'ignore'],
        cwd: directory,
        env: environment,
        detached: true,
      });
    } catch (error) {
      closeSync(this.#writer);
      this.#newcomers.close();
      throw error;
    } finally {
      closeSync(reader);
      closeSync(mouth);
    }
    this.#patience = startTimer(() => this.#endIfNotTaken(), TAKE_MS).unref();
    this.#child.once('error', () => this.#died());
    this.#child.once('exit', () => this.#died());
  }

  /** The process group of the script. */
  get group(): number | undefined {
    return this.#child.pid;
  }

  /** A copy of it runs a line as a new shell would. */
  get copies(): boolean {
    return this.#copies;
  }

  /** It can run another script. */
  get isFree(): boolean {
    return !this.#isDead && !this.#isDismissed && this.#tellEnd === undefined;
  }

  /** Runs a job (see `jobOf`); only while it is free. */
  run(job: Uint8Array): Promise<LaunchedEnd> {
    this.#hold(true);
    this.#newcomers.forget();
    this.#patience.refresh();
    if (!this.#give(job)) signalChild(this.#child, 'SIGKILL');
    return new Promise((resolve) => {
      this.#tellEnd = resolve;
    });
  }

  /** Starts nothing more, and ends once its script has. */
  dismiss(): void {
    this.#isDismissed = true;
    if (this.#tellEnd === undefined) signalChild(this.#child, 'SIGKILL');
  }

  #endIfNotTaken(): void {
    if (this.#tellEnd !== undefined && this.#takeBack()) signalChild(this.#child, 'SIGKILL');
  }

  /** The job is whole in the pipe; false when it is not, and the shell gets no end of it either. */
  #give(job: Uint8Array): boolean {
    try {
      if (writeSync(this.#writer, job) === job.length) return true;
    } catch {
      // The shell is dead; its exit event follows.
    }
    this.#isTakenBack = true;
    return false;
  }

  /** Takes the job out of the pipe again; false when the shell has it. */
  #takeBack(): boolean {
    if (this.#isTakenBack) return true;
    try {
      const reader = openSync(pathOf(this.#jobs), constants.O_RDONLY | constants.O_NONBLOCK);
      try {
        this.#isTakenBack = readSync(reader, Buffer.alloc(1)) > 0;
      } finally {
        closeSync(reader);
      }
    } catch {
      // Empty; or there is no free descriptor to look with, and a script must not run twice.
    }
    return this.#isTakenBack;
  }

  #hear(text: string): void {
    this.#said = (this.#said + text).slice(-REMARK_CHARS);
    const [, remark = '', report] = REPORT.exec(this.#said) ?? [];
    if (report === undefined) return;
    this.#said = '';
    const status = report === 'ready' ? 0 : Number(report);
    // The shell says more than a number where a signal ended the script, such as `Terminated`.
    const signal = status > 128 && remark !== '' ? signalOf(status - 128) : undefined;
    if (this.#newcomers.mayBeIn(this.group)) this.#isDismissed = true;
    if (signal === undefined) this.#ended({ type: 'code', code: status }, remark);
    else this.#ended({ type: 'signal', signal });
  }

  #ended(end: LaunchedEnd['end'], remark = ''): void {
    const tell = this.#tellEnd;
    if (tell === undefined) return;
    this.#tellEnd = undefined;
    if (this.#isDismissed) signalChild(this.#child, 'SIGKILL');
    this.#hold(false);
    tell({ end, remark });
  }

  #died(): void {
    if (this.#isDead) return;
    this.#isDead = true;
    clearTimeout(this.#patience);
    const isBegun = this.#tellEnd !== undefined && !this.#takeBack();
    closeSync(this.#writer);
    this.#newcomers.close();
    discard(this.#jobs);
    discard(this.#reports);
    if (!isBegun) this.#ended('not-begun');
    // Who signals the group to end the script ends the shell with it.
    else if (this.#isDismissed) this.#ended({ type: 'signal', signal: 'SIGKILL' });
    else this.#awaitOrphan();
  }

  /** Nobody else will tell when the script ends. */
  #awaitOrphan(): void {
    const { group } = this;
    if (group === undefined || !signalGroup(group, 0)) this.#ended(UNKNOWN);
    else startTimer(() => this.#awaitOrphan(), LOOK_MS);
  }

  /** An idle shell keeps no process alive that has nothing else to do. */
  #hold(isHeld: boolean): void {
    for (const part of [this.#child, this.#ear]) {
      if (isHeld) part.ref();
      else part.unref();
    }
  }
}

type Opening = readonly [path: string, flags: number];

/** Opens all of them, or none. */
function openAll<const T extends readonly Opening[]>(wanted: T): { readonly [K in keyof T]: number } {
  const opened: number[] = [];
  try {
    for (const [path, flags] of wanted) opened.push(openSync(path, flags));
    return opened as { readonly [K in keyof T]: number };
  } catch (error) {
    for (const file of opened) closeSync(file);
    throw error;
  }
}

/** Gets what comes out of a pipe at once: a stream would take three times as long for it. */
function hearing(reader: number, hear: (text: string) => void): Socket {
  const buffer = Buffer.allocUnsafeSlow(REMARK_CHARS);
  const callback = (size: number): boolean => {
    hear(buffer.toString('latin1', 0, size));
    return true;
  };
  const options = { fd: reader, readable: true, writable: false, onread: { buffer, callback } };
  return new Socket(options).on('error', () => {});
}

function signalOf(number: number): NodeJS.Signals | undefined {
  const found = Object.entries(system.signals).find(([, value]) => value === number);
  return found?.[0] as NodeJS.Signals | undefined;
}
