import type { JobRequest } from '../../../../../../src/api/jobs.ts';
import { CodedError } from '../../../../../../src/base/errors.ts';
import type { Settled } from '../../../../../../src/features/jobs/core/link.ts';
import type {
  JobMessage,
  JobReply,
  MemberState,
  Term,
} from '../../../../../../src/features/jobs/core/messages.ts';
import { JobTarget, type TargetTopic } from '../../../../../../src/features/jobs/core/target/job-target.ts';
import type {
  RunningScript,
  ScriptEnd,
  TargetParts,
} from '../../../../../../src/features/jobs/core/target/parts.ts';
import {
  EMPTY_STORE,
  type JobRules,
  type RunFiles,
  type StoredRun,
} from '../../../../../../src/features/jobs/core/target/run-records.ts';
import { sha256Hex } from '../../../../../../src/wire/digest.ts';

export const ID = '20261226-060000-aaaaaa';
export const term = (epoch: number): Term => ({ epoch, coordinator: 'ops' });

const PLAIN: JobRules = {
  drain: false,
  reboot: false,
  signed: false,
  timeoutMs: 60_000,
  stopGraceMs: 5_000,
  drainWaitMs: 0,
  checksTimeoutMs: 60_000,
  rebootTimeoutMs: 300_000,
};

export interface Start extends Partial<JobRequest> {
  readonly epoch?: number;
  readonly input?: string;
  readonly signature?: string;
}

export function startMessage({
  epoch = 1,
  input = '',
  signature,
  ...fields
}: Start = {}): JobMessage<'job-start'> {
  const request: JobRequest = {
    id: ID,
    job: 'plain',
    args: [],
    inputDigest: sha256Hex(Buffer.from(input)),
    targets: ['web1'],
    round: 1,
    expires: '2026-12-26T07:00:00.000Z',
    ...fields,
  };
  const plan = {
    request,
    rollout: { batch: 0, drainTimeoutMs: 60_000 },
    by: 'ann',
    ...(signature && { signature }),
  };
  return {
    run: { plan, startedAt: '2026-12-26T06:00:00.000Z', witnesses: [] },
    term: term(epoch),
    input: Buffer.from(input).toString('base64'),
    peers: { balancers: ['lb1'], legacy: false, dnsTtlMs: 0 },
  };
}

/** A host with a `JobTarget`. Disk operations finish in `flush`, and the test ends scripts and waits by hand. */
export class Host {
  readonly jobs = new Map<string, JobRules>([
    ['plain', PLAIN],
    ['other', PLAIN],
    ['deploy', { ...PLAIN, drain: true }],
    ['migrate', { ...PLAIN, drain: true }],
    ['reboot', { ...PLAIN, reboot: true }],
    ['signed', { ...PLAIN, signed: true }],
  ]);
  readonly disk = new Map<string, { readonly run: StoredRun; readonly files: RunFiles }>();
  /** The writes that the store would retry. */
  readonly unsaved = new Map<string, StoredRun | undefined>();
  readonly started: { readonly request: JobRequest; readonly input: string }[] = [];
  readonly reports: MemberState[] = [];
  evicted = EMPTY_STORE.evicted;
  isDiskFull = false;
  isDrained = false;
  /** True if the latest drain was asked to check the voters. */
  sparesVoters = false;
  baseline = { duties: [] as string[], excusedChecks: [] as string[] };
  bootId = 'boot 1';
  orphanPid: number | undefined;
  /** The runs that have a unit. Scripts get a unit only if this is set. */
  units: Set<string> | undefined;
  now = 0;
  wallErrorMs = 0;
  target = this.#newTarget();
  readonly #queue: (() => void)[] = [];
  readonly #scripts = new Map<string, Settled<ScriptEnd>>();
  #wait: { readonly name: string; readonly settled: Settled<string | undefined> } | undefined;

  /** The name of the drain operation that the target is waiting for. */
  get waitsFor(): string | undefined {
    return this.#wait?.name;
  }

  flush(): void {
    for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) next();
  }

  finishOneWrite(): void {
    this.#queue.shift()?.();
  }

  /** Sends a request without finishing any disk operation. The returned array receives the answer. */
  send<T extends TargetTopic>(topic: T, message: JobMessage<T>, from = 'ops'): (JobReply<T> | CodedError)[] {
    const answers: (JobReply<T> | CodedError)[] = [];
    this.target.handle(this.now, from, topic, message, (answer) => answers.push(answer));
    return answers;
  }

  /** Throws if the answer is an error. */
  ask<T extends TargetTopic>(topic: T, message: JobMessage<T>, from = 'ops'): JobReply<T> {
    const answers = this.send(topic, message, from);
    this.flush();
    const [answer] = answers;
    if (answer === undefined || answers.length > 1) throw new Error(`${answers.length} answers`);
    if (answer instanceof CodedError) throw answer;
    return answer;
  }

  start(start?: Start): MemberState {
    return this.ask('job-start', startMessage(start));
  }

  state(id = ID): MemberState {
    return this.target.stateOf(this.now, id);
  }

  endScript(end: Partial<ScriptEnd> = {}, id = ID): void {
    const settled = this.#scripts.get(id);
    this.#scripts.delete(id);
    const how = end.how === undefined ? ({ how: 'exited', exitCode: 0 } as const) : { how: end.how };
    settled?.(this.now, { ...how, output: Buffer.from('done\n'), cutBytes: 0, ...end });
    this.flush();
  }

  endWait(failure?: string, note?: string): void {
    const wait = this.#wait;
    this.#wait = undefined;
    wait?.settled(this.now, failure === undefined ? note : new CodedError('ERR_DRAIN', failure));
    this.flush();
  }

  advance(ms: number): void {
    this.now += ms;
    if (this.target.nextDeadline() <= this.now) this.target.tick(this.now);
    this.flush();
  }

  /** Loses everything that is not on disk, and starts the agent again after `downMs`. */
  crash({ downMs = 0, problem }: { downMs?: number; problem?: string } = {}): void {
    this.#queue.length = 0;
    this.unsaved.clear();
    this.#scripts.clear();
    this.#wait = undefined;
    this.now += downMs;
    this.target = this.#newTarget(problem);
    this.target.recover(this.now);
    this.flush();
  }

  #newTarget(problem?: string): JobTarget {
    const runs = [...this.disk.values()].map(({ run }) => run);
    return new JobTarget(this.#parts(), { runs, evicted: this.evicted, unreadable: [], problem });
  }

  #follow(id: string, settled: Settled<ScriptEnd>): RunningScript {
    this.#scripts.set(id, settled);
    return {
      output: () => ({ output: Buffer.from('so far'), cutBytes: 0 }),
      isDetached: () => this.units !== undefined,
      stop: (cause) => {
        if (cause === 'cancel' || this.units === undefined)
          this.#queue.push(() => this.endScript({ how: 'stopped' }, id));
      },
    };
  }

  #later<T>(settled: Settled<T>, work: () => T | CodedError): void {
    this.#queue.push(() => settled(this.now, work()));
  }

  #write(settled: Settled<undefined>, work: () => unknown): void {
    this.#later(settled, () =>
      this.isDiskFull ? new CodedError('ERR_JOB_STORE', 'disk full') : void work(),
    );
  }

  #parts(): TargetParts {
    const wait = (name: string, settled: Settled<string | undefined>) => {
      this.#wait = { name, settled };
      return () => {
        if (this.#wait?.settled === settled) this.#wait = undefined;
      };
    };
    const setDrained = (isDrained: boolean, settled: Settled<undefined>): void => {
      this.isDrained = isDrained;
      this.#later(settled, () => undefined);
    };
    return {
      self: 'web1',
      store: {
        id: () => undefined,
        save: (run, files, settled) =>
          this.#write(settled, () => {
            this.unsaved.delete(run.id);
            this.disk.set(run.id, { run, files: { ...this.disk.get(run.id)?.files, ...files } });
          }),
        correct: (id, run) => void this.unsaved.set(id, run),
        isSaved: (id) => !this.unsaved.has(id),
        read: (id, file, settled) =>
          this.#later(
            settled,
            () => this.disk.get(id)?.files[file] ?? new CodedError('ERR_JOB_STORE', 'no file'),
          ),
        evict: (index, ids, settled) =>
          this.#write(settled, () => {
            this.evicted = index;
            for (const id of ids) this.disk.delete(id);
          }),
      },
      scripts: {
        start: (request, input, settled) => {
          this.started.push({ request, input: Buffer.from(input).toString() });
          this.units?.add(request.id);
          return this.#follow(request.id, settled);
        },
        adopt: ({ id }, settled) => (this.units?.has(id) ? this.#follow(id, settled) : undefined),
        discard: (id) => void this.units?.delete(id),
        orphanOf: () => {
          const stop = (): void => {
            this.orphanPid = undefined;
          };
          return this.orphanPid === undefined ? undefined : { pid: this.orphanPid, stop };
        },
      },
      drain: {
        isDrained: () => this.isDrained,
        isDrainedFor: (id) => this.isDrained && id === ID,
        baseline: () => this.baseline,
        enter: (_id, _job, settled) => setDrained(true, settled),
        leave: (settled) => setDrained(false, settled),
        awaitDrained: (_peers, { sparesVoters = false }, settled) => {
          this.sparesVoters = sparesVoters;
          return wait('drained', settled as Settled<unknown>);
        },
        awaitReturned: (_peers, _wait, settled) => wait('returned', settled),
        awaitChecks: (_wait, settled) => wait('checks', settled),
      },
      send: (_member, _topic, message) => void this.reports.push((message as JobMessage<'job-report'>).state),
      rulesOf: (job) => this.jobs.get(job),
      hasJobs: () => this.jobs.size > 0,
      verify: ({ request, signature }, settled) =>
        this.#later(settled, () =>
          signature === `round ${request.round}` ? { signer: 'ann' } : { refusal: 'bad signature' },
        ),
      bootId: () => this.bootId,
      wallClock: () => Date.UTC(2026, 11, 26, 6) + this.now + this.wallErrorMs,
      uptime: () => this.now,
      formatTime: (ms) => new Date(ms).toISOString(),
      onChange: () => undefined,
    };
  }
}
