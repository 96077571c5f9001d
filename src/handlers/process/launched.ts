import { closeSync, constants, openSync } from 'node:fs';
import type { ProgramExit } from '../../system/programs.ts';
import { cheapestShell, jobOf, type Shell, type ShellLine, shellLine } from './job.ts';
import { type Channels, type Launch, launchFailure, spawnOn } from './launch.ts';
import { Launcher, sharedName } from './launcher.ts';
import { PipedOutput } from './output.ts';
import { discard, openInput, type PipePool, pathOf } from './pipes.ts';

/** Launchers that wait for work; as many scripts rarely run at once, and each takes a few hundred KiB. */
const MAX_IDLE = 16;
/** Outputs that wait for a script: two for each launcher. */
const MAX_IDLE_OUTPUTS = 2 * MAX_IDLE;
/** Where no launcher could be started, the next attempt is made so much later. */
const RETRY_MS = 60_000;
/** More scripts than handlers name; with more of them all are tried anew. */
const MAX_TRIED = 256;

/** Runs scripts by launchers, as many at a time as are asked for. */
export class LauncherPool {
  readonly #pipes: PipePool;
  #idle: Launcher[] = [];
  #outputs: PipedOutput[] = [];
  /** Scripts that have succeeded, and who may run them from now on. */
  readonly #tried = new Map<string, Shell>();
  #notBefore = 0;
  #isClosed = false;

  constructor(pipes: PipePool) {
    this.#pipes = pipes;
  }

  /** Undefined where a launcher cannot serve this run. */
  async channelsFor(launch: Launch, input: Uint8Array): Promise<Channels | undefined> {
    const line = shellLine(launch);
    if (line === undefined || performance.now() < this.#notBefore) return undefined;
    const outputs: PipedOutput[] = [];
    while (outputs.length < (line.apart ? 2 : 1)) {
      outputs.push(this.#outputs.pop() ?? new PipedOutput(await this.#pipes.take()));
    }
    const launcher = this.#idleOne(line) ?? (await this.#newOne(line));
    if (launcher !== undefined) {
      const names = outputs.map(({ pipe }) => sharedName(pipe));
      const shell = (launcher.copies && this.#tried.get(line.script)) || 'new';
      const job = jobOf(line, input, { outputs: names, shell });
      if (job !== undefined)
        return launchedChannels({ line, launcher, job, input, outputs, launchers: this, pipes: this.#pipes });
      this.putBack(launcher);
    }
    this.putBackOutputs(outputs);
    return undefined;
  }

  /** A shell reads a whole line before it runs any of it. So this one has no mistake by which a launcher could lose its place. */
  succeeded({ script }: ShellLine): void {
    if (this.#tried.has(script)) return;
    if (this.#tried.size >= MAX_TRIED) this.#tried.clear();
    this.#tried.set(script, cheapestShell(script));
  }

  /** Keeps a launcher for the next script, or ends it. */
  putBack(launcher: Launcher): void {
    if (this.#isClosed || !launcher.isFree) launcher.dismiss();
    else if (this.#idle.push(launcher) > MAX_IDLE) this.#idle.shift()?.dismiss();
  }

  /** Keeps outputs that nobody has open any more. */
  putBackOutputs(outputs: readonly PipedOutput[]): void {
    for (const output of outputs) {
      if (this.#isClosed || this.#outputs.length >= MAX_IDLE_OUTPUTS) output.discard();
      else this.#outputs.push(output);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const launcher of this.#idle.splice(0)) launcher.dismiss();
    for (const output of this.#outputs.splice(0)) output.discard();
  }

  #idleOne({ key, directory }: ShellLine): Launcher | undefined {
    const at = this.#idle.findLastIndex(
      (idle) => idle.key === key && idle.directory === directory && idle.isFree,
    );
    return at < 0 ? undefined : this.#idle.splice(at, 1)[0];
  }

  async #newOne({ key, environment, directory }: ShellLine): Promise<Launcher | undefined> {
    const jobs = await this.#pipes.take();
    const reports = await this.#pipes.take();
    const launcher = await Launcher.start({ key, environment, directory, jobs, reports });
    if (launcher === undefined) this.#notBefore = performance.now() + RETRY_MS;
    return launcher;
  }
}

interface LaunchedParts {
  readonly line: ShellLine;
  readonly launcher: Launcher;
  readonly job: Uint8Array;
  readonly input: Uint8Array;
  readonly outputs: readonly PipedOutput[];
  readonly launchers: LauncherPool;
  readonly pipes: PipePool;
}

/** One run by a launcher. */
function launchedChannels({
  line,
  launcher,
  job,
  input,
  outputs,
  launchers,
  pipes,
}: LaunchedParts): Channels {
  let { group } = launcher;
  let isClaimed = false;
  /** Where the shell never took the job, the script is started without it. */
  const startAnew = async (launch: Launch): Promise<ProgramExit> => {
    const inputPipe = await pipes.take();
    if (isClaimed) {
      pipes.putBack(inputPipe);
      return { type: 'signal', signal: 'SIGKILL' };
    }
    const ends = openInput(inputPipe, input);
    const writers = outputs.map(({ pipe }) => openSync(pathOf(pipe), constants.O_WRONLY));
    try {
      const started = spawnOn(launch, ends, writers);
      group = started.claimGroup();
      return await started.exited;
    } finally {
      ends.close();
      discard(inputPipe);
      writers.forEach(closeSync);
    }
  };
  return {
    spawn(launch) {
      for (const output of outputs) output.open();
      const carryOut = async (): Promise<ProgramExit> => {
        const { end, remark } = await launcher.run(job);
        // Such as a syntax error, which the script's shell tells before its own stderr is opened.
        if (remark !== '') outputs.at(-1)?.add(remark);
        if (end === 'not-begun') return await startAnew(launch);
        if (end.type === 'code' && end.code === 0) launchers.succeeded(line);
        return end;
      };
      return {
        exited: carryOut().catch(
          (error: unknown): ProgramExit => ({ type: 'error', message: launchFailure(launch, error) }),
        ),
        outputs,
        claimGroup() {
          isClaimed = true;
          launcher.dismiss();
          return group;
        },
      };
    },
    release(drained) {
      launchers.putBack(launcher);
      if (drained) launchers.putBackOutputs(outputs);
      else for (const output of outputs) output.discard();
    },
  };
}
