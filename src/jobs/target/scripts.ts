import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { JOB_ID_VARIABLE, type JobRequest } from '../../api/jobs.ts';
import { CodedError, messageOf } from '../../base/errors.ts';
import type { FeatureHost } from '../../feature/host.ts';
import { ChannelPool } from '../../process/channels.ts';
import { jobEnvironment } from '../../process/environment.ts';
import type { RunHistory } from '../../process/history.ts';
import { plainOutcome } from '../../process/outcome.ts';
import { failureText, outcomeOf } from '../../process/program.ts';
import { withSandboxAdvice } from '../../process/sandbox.ts';
import { ScriptProcess, type ScriptResult } from '../../process/script.ts';
import { type SpawnSpec, supervisedLaunch } from '../../process/spawn-spec.ts';
import { seen } from '../../system/open-files.ts';
import type { JobSpec } from '../config.ts';
import type { RunningScript, ScriptEnd } from '../core/target/parts.ts';
import { identityOfProcess, readBootId } from './host-identity.ts';
import { marksOf, terminateOrphan } from './marks.ts';
import { JobOutput } from './output.ts';
import { runFileName } from './store.ts';
import type { JobSystem } from './system.ts';

/** The maximum time between TERM and KILL while the agent stops. The service manager does not wait much longer. */
const MAX_SHUTDOWN_GRACE_MS = 2_000;
const ORPHAN_GRACE_MS = 5_000;
/** When a job fails, this many bytes at the end of its output are searched for errors caused by the systemd sandbox. */
const MAX_INSPECTED_BYTES = 4_096;

const UNUSED_ARGUMENTS = `the arguments were not used; to pass them on, add "$@" to the job's 'run' command`;

const PID_REPORT = {
  what: 'job',
  subject: 'the process ID of a job',
  consequence: 'after a crash, the agent would not notice that the job is still running',
};

type ScriptsHost = Pick<FeatureHost<unknown>, 'cluster' | 'env' | 'log' | 'stores'>;

/** Runs the scripts of jobs in the same way as handlers, and records the runs in the run history. */
export class JobScripts implements JobSystem {
  readonly bootId = readBootId;
  readonly #host: ScriptsHost;
  readonly #history: RunHistory;
  readonly #pool: ChannelPool;
  #isShuttingDown = false;

  constructor(host: ScriptsHost, history: RunHistory) {
    this.#host = host;
    this.#history = history;
    this.#pool = new ChannelPool((reason) =>
      host.log.write(
        'WARN',
        'agent',
        `Jobs get sockets instead of pipes, so they cannot open /dev/stdin: ${reason}`,
      ),
    );
  }

  /** Creates the pipes for the next run in advance. Creating them takes longer than a trivial job. */
  prepare(): void {
    // `start` tries again, and reports the error.
    this.#pool.prepare().catch(() => undefined);
  }

  readonly verify: JobSystem['verify'] = async (...request) =>
    (await import('../signing/verify.ts')).verifyRequest(...request);

  start(
    spec: JobSpec,
    request: JobRequest,
    input: Uint8Array,
  ): RunningScript & { readonly done: Promise<ScriptEnd> } {
    const history = this.#history;
    const { env } = this.#host;
    const output = new JobOutput();
    const about = `run ${request.id}`;
    const recorded = history.begin({
      handler: spec.name,
      kind: 'job',
      cause: 'event',
      attempt: request.round,
      about,
    });
    let script: ScriptProcess | undefined;
    let isStopped = false;
    const stop = (): void => {
      isStopped = true;
      script?.stop(Math.min(spec.stopGraceMs, this.#isShuttingDown ? MAX_SHUTDOWN_GRACE_MS : Infinity));
    };
    const run = async (): Promise<ScriptEnd> => {
      const launch = this.#launchOf(spec, request);
      const channels = await this.#pool.acquire(input, launch);
      const limits = {
        timeoutMs: spec.timeoutMs,
        termGraceMs: spec.stopGraceMs,
        marks: marksOf(launch.environment),
      };
      script = new ScriptProcess({ channels, launch, ...limits, onOutput: (bytes) => output.push(bytes) });
      this.#rememberProcess(request.id, script.group);
      if (isStopped) stop();
      const result = await script.done;
      if (result.why === 'finished' && result.exit.type === 'error') throw new Error(result.exit.message);
      const failure =
        result.why === 'stopped' ? 'terminated' : failureText(result, spec.timeoutMs, spec.shown);
      history.end(spec.name, recorded.id, outcomeOf(result, failure), 'job');
      const snapshot = output.snapshot();
      const note = request.args.length > 0 && !spec.usesArguments ? UNUSED_ARGUMENTS : undefined;
      const tail = Buffer.from(snapshot.output.subarray(-MAX_INSPECTED_BYTES)).toString();
      const reason = failure === undefined ? note : withSandboxAdvice(env, failure, tail);
      return { ...endOf(result), ...snapshot, ...(reason !== undefined && { reason }) };
    };
    const done = run().catch((error: unknown) => {
      history.end(spec.name, recorded.id, plainOutcome(false, messageOf(error)), 'job');
      const reason = `the job could not be started: ${messageOf(error)}`;
      throw new CodedError('ERR_JOB_START', withSandboxAdvice(env, reason));
    });
    return { done, stop, output: () => output.snapshot() };
  }

  /**
   * Finds the script that a previous agent process started for the run. Only the script's own process counts, because the
   * script may have left a daemon in its process group on purpose.
   */
  orphanOf(id: string): { readonly pid: number; stop(): void } | undefined {
    const identity = seen(() => readFileSync(this.#pidFileOf(id), 'utf8'), '');
    const pid = Number.parseInt(identity, 10);
    if (!(pid > 1) || identityOfProcess(pid) !== identity) return undefined;
    return { pid, stop: () => terminateOrphan(pid, ORPHAN_GRACE_MS) };
  }

  beginShutdown(): void {
    this.#isShuttingDown = true;
  }

  close(): void {
    this.#pool.close();
  }

  #launchOf(spec: JobSpec, { id, args, round }: JobRequest): SpawnSpec {
    const about = Object.entries({
      REEVE_JOB: spec.name,
      [JOB_ID_VARIABLE]: id,
      REEVE_JOB_ROUND: String(round),
    });
    const source = { inherited: this.#host.env, self: this.#host.cluster.localMember() };
    const environment = jobEnvironment(source, {
      rule: spec.environment,
      user: spec.user,
      about,
    });
    const launch = supervisedLaunch(spec, environment);
    return { ...launch, args: [...launch.args, ...args], apart: false };
  }

  #pidFileOf(id: string): string {
    return this.#host.stores.files.pathOf(runFileName(id, 'pid'));
  }

  /**
   * Writes the PID file without `fsync`. The file must be readable at once, because the agent may crash at any time. It
   * need not survive a power failure, which also ends the process.
   */
  #rememberProcess(id: string, pid: number | undefined): void {
    if (pid === undefined) return;
    const path = this.#pidFileOf(id);
    const identity = identityOfProcess(pid);
    void this.#host.stores.writer(path, PID_REPORT).write(async () => {
      if (identity !== undefined && identityOfProcess(pid) === identity)
        await writeFile(path, identity, { mode: 0o600 });
    });
  }
}

function endOf({ why, exit, survivors }: ScriptResult): Pick<ScriptEnd, 'how' | 'exitCode' | 'survivors'> {
  if (why !== 'finished')
    return { how: why === 'timeout' ? 'timed-out' : 'stopped', ...(survivors && { survivors }) };
  return exit.type === 'code' ? { how: 'exited', exitCode: exit.code } : { how: 'signalled' };
}
