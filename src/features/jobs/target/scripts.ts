import { writeFile } from 'node:fs/promises';
import { JOB_ID_VARIABLE, type JobRequest } from '../../../api/jobs.ts';
import { NO_BYTES } from '../../../base/bytes.ts';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { tryOr } from '../../../base/try-or.ts';
import type { FeatureHost } from '../../../feature-api/feature-host.ts';
import { readFile, removeIfThere } from '../../../system/files/files.ts';
import { isTrustedUser, locate } from '../../../system/files/safe-path.ts';
import { oneLine } from '../../../system/log/log-rate-limit.ts';
import { RunningProgram } from '../../../system/programs/running-program.ts';
import { ChannelPool } from '../../../system/scripts/channels.ts';
import { jobEnvironment } from '../../../system/scripts/environment.ts';
import type { RunHistory } from '../../../system/scripts/history.ts';
import { plainOutcome } from '../../../system/scripts/outcome.ts';
import { withSandboxAdvice } from '../../../system/scripts/sandbox.ts';
import { namedProgramLaunch, type SpawnSpec } from '../../../system/scripts/spawn-spec.ts';
import type { JobSpec } from '../config.ts';
import type { RunningScript, ScriptEnd, StopCause } from '../core/target/parts.ts';
import { identityOfProcess, readBootId } from './host-identity.ts';
import { marksOf, terminateOrphan } from './marks.ts';
import { JobOutput } from './output.ts';
import { type Finished, factsOf, finishedScript } from './script-end.ts';
import { runFileName } from './store.ts';
import type { JobSystem, StartedScript } from './system.ts';
import { isOpenRootService } from './unit/sandbox.ts';
import { isSystemService } from './unit/systemd.ts';
import { JobUnits } from './unit/units.ts';

/** The maximum time between TERM and KILL while the agent stops. The service manager does not wait much longer. */
const MAX_SHUTDOWN_GRACE_MS = 2_000;
const ORPHAN_GRACE_MS = 5_000;
/** When a job fails, this many bytes at the end of its output are searched for errors caused by the systemd sandbox. */
const MAX_INSPECTED_BYTES = 4_096;

const UNITS_DIRECTORY = 'job-units';

const PID_REPORT = {
  what: 'job',
  subject: 'the process ID of a job',
  consequence: 'after a crash, the agent would not notice that the job is still running',
};

type StartProblem = (spec: JobSpec) => Promise<string | undefined>;
type ScriptsHost = Pick<FeatureHost<unknown>, 'cluster' | 'env' | 'log' | 'stores'>;

/** Runs the script of a job in a transient unit or as a child of the agent, and records the run in the run history. */
export class JobScripts implements JobSystem {
  readonly bootId = readBootId;
  readonly #host: ScriptsHost;
  readonly #history: RunHistory;
  readonly #pool: ChannelPool;
  readonly #units: JobUnits;
  readonly #isService: boolean;
  readonly #startProblem: StartProblem | undefined;
  #isShuttingDown = false;

  constructor(host: ScriptsHost, history: RunHistory, startProblem?: StartProblem) {
    this.#startProblem = startProblem;
    this.#host = host;
    this.#history = history;
    this.#units = new JobUnits(host.stores.files.pathOf(UNITS_DIRECTORY));
    this.#isService = isSystemService(host.env);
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

  async problemOf(spec: JobSpec, now: Date): Promise<string | undefined> {
    const problem = await this.#startProblem?.(spec);
    if (problem !== undefined || spec.signers === undefined) return problem;
    const { signersFileProblem } = await import('../signing/signers-file.ts');
    return signersFileProblem(spec.signers, now);
  }

  readonly verify: JobSystem['verify'] = async (...request) =>
    (await import('../signing/verify.ts')).verifyRequest(...request);

  start(spec: JobSpec, request: JobRequest, input: Uint8Array): StartedScript {
    let current: RunningScript | undefined;
    let stoppedBy: StopCause | undefined;
    const run = async (): Promise<Finished> => {
      const launch = this.#launchOf(spec, request);
      if (this.#isService && (!spec.sandbox || isOpenRootService())) {
        const unit = this.#units.start(spec, request, launch, input);
        current = unit;
        const end = await unit.done;
        if (!('refusal' in end)) return end;
        if (spec.sandbox)
          throw new Error(
            `it sets "sandbox": true, but systemd did not start its sandboxed unit: ${end.refusal}; see "journalctl -u 'reeve-job-*'"`,
          );
        const text = `Job '${spec.name}' in run ${request.id} cannot get its own systemd unit, so it runs as a child of the agent: ${end.refusal}`;
        this.#host.log.write('WARN', 'agent', oneLine(text));
        void this.#units.discard(request.id);
      }
      const child = this.#startChild(spec, request, launch, input);
      current = child;
      if (stoppedBy !== undefined) child.stop(stoppedBy);
      return child.done;
    };
    return {
      done: this.#record(request, this.#beginRecord(request), run()),
      stop: (cause) => {
        stoppedBy = cause;
        current?.stop(cause);
      },
      output: () => current?.output() ?? { output: NO_BYTES, cutBytes: 0 },
      isDetached: () => current?.isDetached?.() === true,
    };
  }

  adopt(request: JobRequest): StartedScript | undefined {
    const unit = this.#units.adopt(request);
    if (unit === undefined) return undefined;
    const begun = this.#history
      .of(request.job, 'job')
      .find(({ event, attempt }) => event === `run ${request.id}` && attempt === request.round);
    return { ...unit, done: this.#record(request, begun?.id ?? this.#beginRecord(request), unit.done) };
  }

  discard(id: string): void {
    // A stopping agent cannot be sure that the next agent process sees the result.
    if (!this.#isShuttingDown) void this.#units.discard(id);
  }

  sweep(): void {
    this.#units.sweep();
  }

  /**
   * Finds the script that a previous agent process started for the run. Only the script's own process counts, because the
   * script may have left a daemon in its process group on purpose.
   */
  orphanOf(id: string): { readonly pid: number; stop(): void } | undefined {
    const file = tryOr(() => readFile(this.#pidFileOf(id)), undefined);
    const identity = file !== undefined && isTrustedUser(file.stats.uid) ? file.bytes.toString() : '';
    const pid = Number.parseInt(identity, 10);
    if (!(pid > 1) || identityOfProcess(pid) !== identity) return undefined;
    return { pid, stop: () => terminateOrphan(pid, ORPHAN_GRACE_MS) };
  }

  beginShutdown(): void {
    this.#isShuttingDown = true;
  }

  close(): void {
    this.#pool.close();
    this.#units.close();
  }

  #beginRecord({ id, job, round }: JobRequest): number {
    return this.#history.begin({
      handler: job,
      kind: 'job',
      cause: 'event',
      attempt: round,
      about: `run ${id}`,
    }).id;
  }

  async #record({ job }: JobRequest, recordId: number, finished: Promise<Finished>): Promise<ScriptEnd> {
    try {
      const { end, outcome } = await finished;
      this.#history.end(job, recordId, outcome, 'job');
      return end;
    } catch (error) {
      this.#history.end(job, recordId, plainOutcome(false, messageOf(error)), 'job');
      const reason = `the job could not be started: ${messageOf(error)}`;
      throw new CodedError('ERR_JOB_START', withSandboxAdvice(this.#host.env, reason));
    }
  }

  #startChild(spec: JobSpec, request: JobRequest, launch: SpawnSpec, input: Uint8Array) {
    const output = new JobOutput();
    let script: RunningProgram | undefined;
    let isStopped = false;
    const stop = (_cause?: StopCause): void => {
      isStopped = true;
      script?.stop(Math.min(spec.stopGraceMs, this.#isShuttingDown ? MAX_SHUTDOWN_GRACE_MS : Infinity));
    };
    const run = async (): Promise<Finished> => {
      const channels = await this.#pool.acquire(input, launch);
      const limits = {
        timeoutMs: spec.timeoutMs,
        termGraceMs: spec.stopGraceMs,
        marks: marksOf(launch.environment),
      };
      script = new RunningProgram({ channels, ...limits, onOutput: (bytes) => output.push(bytes) });
      this.#rememberProcess(request.id, script.group);
      if (isStopped) stop();
      const result = await script.done;
      const snapshot = output.snapshot();
      const tail = Buffer.from(snapshot.output.subarray(-MAX_INSPECTED_BYTES)).toString();
      const explain = (failure: string): string => withSandboxAdvice(this.#host.env, failure, tail);
      return finishedScript(result, snapshot, factsOf(spec, request), explain);
    };
    return { done: run(), stop, output: () => output.snapshot() };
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
    const launch = namedProgramLaunch(spec, environment);
    return { ...launch, args: [...launch.args, ...args], hasSeparateStderr: false };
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
      if (identity === undefined || identityOfProcess(pid) !== identity) return;
      const place = locate(path);
      await removeIfThere(place.at())
        .then(() => writeFile(place.at(), identity, { mode: 0o600, flag: 'wx' }))
        .finally(place.close);
    });
  }
}
