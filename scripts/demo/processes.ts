import { type ChildProcess, type ExecFileException, execFile, spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { promisify } from 'node:util';
import { AGENT } from '../lib/project.ts';

const execute = promisify(execFile);
const MAX_COMMAND_MS = 10_000;
const MAX_STREAMED_MS = 90_000;

/** Starts the demo's processes and stops them by PID. */
export class DemoProcesses {
  readonly #folder: string;
  readonly #running = new Map<string, { readonly child: ChildProcess; readonly ended: Promise<unknown> }>();

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** Starts a daemon whose output goes to NAME.log. */
  start(name: string, program: string, args: readonly string[]): void {
    const log = openSync(this.logOf(name), 'a');
    // Use a separate process group, so that Ctrl-C reaches only the demo, which then stops its processes.
    const child = spawn(program, args, {
      detached: true,
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    const ended = new Promise((resolve) => {
      child.once('error', resolve);
      child.once('exit', resolve);
    });
    this.#running.set(name, { child, ended: ended.then(() => this.#running.delete(name)) });
  }

  logOf(name: string): string {
    return join(this.#folder, `${name}.log`);
  }

  /** Returns the last lines of a daemon's output. */
  lastWords(name: string): string {
    return readFileSync(this.logOf(name), 'utf8').trimEnd().split('\n').slice(-12).join('\n');
  }

  isRunning(name: string): boolean {
    return this.#running.has(name);
  }

  /** Sends a signal and waits for the process to exit. */
  async end(name: string, signal: NodeJS.Signals): Promise<void> {
    const actor = this.#running.get(name);
    if (actor === undefined) return;
    actor.child.kill(signal);
    await actor.ended;
  }

  async endAll(): Promise<void> {
    await Promise.all([...this.#running.keys()].map((name) => this.end(name, 'SIGKILL')));
  }
}

/** Runs a CLI command against one agent. Returns the output, or the error text if the command fails. */
export async function agent(rpcAddress: string, command: string, ...rest: string[]): Promise<string> {
  return output(process.execPath, [AGENT, command, `-rpc-addr=${rpcAddress}`, ...rest]);
}

/** Runs a program and returns its output, even if the program fails. */
export async function output(program: string, args: readonly string[]): Promise<string> {
  try {
    return (await execute(program, args, { timeout: MAX_COMMAND_MS })).stdout;
  } catch (error) {
    const { stdout = '', stderr, message } = error as ExecFileException;
    return `${stdout}${stderr ?? message}`;
  }
}

/** Runs a program, passes each line of its output to `onLine` immediately, and returns that output. */
export async function streamed(
  program: string,
  args: readonly string[],
  onLine: (line: string) => void,
): Promise<string> {
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'], timeout: MAX_STREAMED_MS });
  const lines: string[] = [];
  const read = async (input: Readable): Promise<void> => {
    for await (const line of createInterface({ input })) {
      onLine(line);
      lines.push(line);
    }
  };
  await Promise.all([read(child.stdout), read(child.stderr)]);
  return lines.join('\n');
}

/** True if the program can be run on this machine. */
export async function installed(program: string, ...args: string[]): Promise<boolean> {
  try {
    await execute(program, args, { timeout: MAX_COMMAND_MS });
    return true;
  } catch {
    return false;
  }
}
