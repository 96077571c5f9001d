import type { ChildProcess, StdioOptions } from 'node:child_process';
import { closeSync } from 'node:fs';
import { messageOf } from '../../base/errors.ts';
import { requireSpawnDescriptors } from '../programs/descriptors.ts';
import {
  discard,
  giveTo,
  type InputEnds,
  nameOf,
  type OutputEnds,
  openInput,
  openOutput,
  outputStream,
  type Pipe,
  PipePool,
} from '../programs/pipes.ts';
import { exitOf } from '../programs/run-program.ts';
import type { Channels, StartedProgram } from '../programs/running-program.ts';
import { spawnProgram } from '../programs/spawn.ts';
import { launchFailure, type SpawnSpec } from './spawn-spec.ts';

/** Redirects stderr to stdout, then uses `exec` so that no extra shell process remains. */
const JOINED_OUTPUT = 'exec "$@" 2>&1';

/**
 * Provides a program's stdin, stdout and stderr as real pipes, as Serf does. The stdio "pipes" of Node.js are sockets.
 * A program cannot open such a socket as `/dev/stdin` or `/dev/stderr`, and stdout and stderr cannot share a socket. A
 * single real pipe for both outputs preserves the order of the output. If real pipes are unavailable, the pool uses the
 * Node.js sockets, and a shell merges stderr into stdout.
 */
export class ChannelPool {
  readonly #onFallback: (reason: string) => void;
  readonly #pipes = new PipePool();
  #hasLoggedFallback = false;

  /** @param onFallback called once, when the first run has to use sockets */
  constructor(onFallback: (reason: string) => void) {
    this.#onFallback = onFallback;
  }

  /**
   * Returns the stdio channels for one run, with `input` as the program's standard input. If `input` is undefined, the
   * caller writes the input while the program runs.
   */
  async acquire(input: Uint8Array | undefined, launch: SpawnSpec): Promise<Channels> {
    const taken: Pipe[] = [];
    try {
      while (taken.length < (launch.hasSeparateStderr ? 3 : 2)) taken.push(await this.#pipes.take());
      for (const pipe of taken) if (launch.owner !== undefined) giveTo(pipe, launch.owner);
      const [inputPipe, ...outputPipes] = taken as [Pipe, ...Pipe[]];
      return pipeChannels(launch, this.#pipes, inputPipe, openInput(inputPipe, input), outputPipes);
    } catch (error) {
      for (const pipe of taken) discard(pipe);
      if (!this.#hasLoggedFallback) this.#onFallback(messageOf(error));
      this.#hasLoggedFallback = true;
      return socketChannels(launch, input);
    }
  }

  /** Fills an empty pool, so that the next run does not wait for new pipes. Rejects if pipes are unavailable. */
  async prepare(): Promise<void> {
    this.#pipes.putBack(await this.#pipes.take());
  }

  /** Closes the idle pipes. A pipe that is in use is closed when that pipe is released. */
  close(): void {
    this.#pipes.close();
  }
}

function pipeChannels(
  launch: SpawnSpec,
  pool: PipePool,
  inputPipe: Pipe,
  input: InputEnds,
  outputPipes: readonly Pipe[],
): Channels {
  // If a pipe was handed to another user with `chown`, the pipe cannot be reused.
  const isReusable = launch.owner === undefined;
  return {
    spawn() {
      const outputs: OutputEnds[] = [];
      try {
        for (const pipe of outputPipes) outputs.push(openOutput(pipe));
        const [stdout, stderr = stdout] = outputs.map(({ writer }) => writer);
        const pipes = outputPipes.map(nameOf);
        const child = spawnDetached(launch, [input.reader, stdout, stderr]);
        return { ...watch(child, launch), outputs: outputs.map(outputStream), pipes, input: input.writer };
      } catch (error) {
        for (const { reader } of outputs) closeSync(reader);
        throw error;
      } finally {
        closeSync(input.reader);
        for (const { writer } of outputs) closeSync(writer);
      }
    },
    release(drained) {
      input.close();
      // Do not reuse the input pipe. A leftover process may still be reading from the pipe and would receive the input
      // of a later run.
      discard(inputPipe);
      for (const pipe of outputPipes) {
        if (drained && isReusable) pool.putBack(pipe);
        else discard(pipe);
      }
    },
  };
}

function socketChannels(launch: SpawnSpec, input: Uint8Array | undefined): Channels {
  return {
    spawn() {
      requireSpawnDescriptors();
      const { file, args, hasSeparateStderr } = launch;
      const child = hasSeparateStderr
        ? spawnDetached(launch, 'pipe')
        : spawnDetached(
            { ...launch, file: '/bin/sh', args: ['-c', JOINED_OUTPUT, '/bin/sh', file, ...args] },
            ['pipe', 'pipe', 'ignore'],
          );
      const { stdin, stdout, stderr } = child;
      // A script may exit without reading its input.
      stdin?.on('error', () => {});
      if (input !== undefined) stdin?.end(input);
      child.once('exit', () => stdin?.destroy());
      return {
        ...watch(child, launch),
        outputs: [stdout, stderr].flatMap((stream) => stream ?? []),
        pipes: [],
        input: input === undefined ? (stdin ?? undefined) : undefined,
      };
    },
    release() {},
  };
}

/**
 * Spawns a new process for every run. Each run therefore resolves the paths of the working directory and the program
 * again, including any symlinks.
 */
function spawnDetached(launch: SpawnSpec, stdio: StdioOptions): ChildProcess {
  const { file, args, directory, environment } = launch;
  try {
    return spawnProgram(file, args, { stdio, cwd: directory, env: environment, detached: true });
  } catch (error) {
    throw new Error(launchFailure(launch, error));
  }
}

function watch(child: ChildProcess, launch: SpawnSpec): Pick<StartedProgram, 'group' | 'exited'> {
  return { group: child.pid, exited: exitOf(child, (error) => launchFailure(launch, error)) };
}
