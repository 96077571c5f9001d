import { execFile, spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { AGENT } from '../lib/project.mjs';

const execute = promisify(execFile);
const MAX_COMMAND_MS = 10_000;
const MAX_STREAMED_MS = 90_000;

/** Starts the demo's processes and stops them by PID. */
export class DemoProcesses {
  #folder;
  #running = new Map();

  constructor(folder) {
    this.#folder = folder;
  }

  /** Starts a daemon whose output goes to NAME.log. */
  start(name, program, args, env = {}) {
    const log = openSync(this.logOf(name), 'a');
    // Use a separate process group, so that Ctrl-C reaches only the demo, which then stops its processes.
    const child = spawn(program, args, {
      detached: true,
      env: { ...process.env, ...env },
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    const ended = new Promise((resolve) => {
      child.once('error', resolve);
      child.once('exit', resolve);
    });
    this.#running.set(name, { child, ended: ended.then(() => this.#running.delete(name)) });
  }

  logOf(name) {
    return join(this.#folder, `${name}.log`);
  }

  /** Returns the last lines of a daemon's output. */
  lastWords(name) {
    return readFileSync(this.logOf(name), 'utf8').trimEnd().split('\n').slice(-12).join('\n');
  }

  isRunning(name) {
    return this.#running.has(name);
  }

  /** Sends a signal and waits for the process to exit. */
  async end(name, signal) {
    const actor = this.#running.get(name);
    if (actor === undefined) return;
    actor.child.kill(signal);
    await actor.ended;
  }

  async endAll() {
    await Promise.all([...this.#running.keys()].map((name) => this.end(name, 'SIGKILL')));
  }
}

/** Runs a CLI command against one agent. Returns the output, or the error text if the command fails. */
export async function agent(rpcAddress, ...args) {
  const [command, ...rest] = args;
  return output(process.execPath, [AGENT, command, `-rpc-addr=${rpcAddress}`, ...rest]);
}

/** Runs a program and returns its output, even if the program fails. */
export async function output(program, args) {
  try {
    return (await execute(program, args, { timeout: MAX_COMMAND_MS })).stdout;
  } catch (error) {
    return `${error.stdout ?? ''}${error.stderr ?? error.message}`;
  }
}

/** Runs a program, passes each line of its output to `onLine` immediately, and returns that output. */
export async function streamed(program, args, onLine) {
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'], timeout: MAX_STREAMED_MS });
  const lines = [];
  const read = async (input) => {
    for await (const line of createInterface({ input })) {
      onLine(line);
      lines.push(line);
    }
  };
  await Promise.all([read(child.stdout), read(child.stderr)]);
  return lines.join('\n');
}

/** True if the program can be run on this machine. */
export async function installed(program, ...args) {
  try {
    await execute(program, args, { timeout: MAX_COMMAND_MS });
    return true;
  } catch {
    return false;
  }
}
