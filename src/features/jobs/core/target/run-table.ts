import { isResult } from '../../../../api/jobs.ts';
import { CodedError } from '../../../../base/errors.ts';
import type { Millis } from '../../../../base/machine.ts';
import type { Settled } from '../link.ts';
import type { MemberState } from '../messages.ts';
import { unrepeatedFailure } from './earlier-round.ts';
import type { TargetParts } from './parts.ts';
import { latestRuns, type RunMemory } from './run-order.ts';
import type { EvictedRuns, ExecutedRun, RunFiles, StoreContent, StoredRun } from './run-records.ts';

/** The number of runs that are kept with their input and output. Above this number, the oldest runs are evicted. */
export const MAX_STORED_RUNS = 64;
/** Runs are evicted in batches, because each eviction rewrites the index. */
const EVICTION_BATCH = 16;
/** The number of evicted runs whose results are kept. */
export const MAX_EVICTED_RUNS = 4_096;
/** The number of evicted runs, of all jobs together, that stay protected from being overwritten. */
const MAX_EVICTED_LATEST_RUNS = 4_096;
/** The maximum number of requests that are in progress or waiting for the disk. Each request may hold 1 MiB of input. */
export const MAX_PENDING_REQUESTS = 64;
/**
 * The revision that is reported for a run whose real revision is lost. The value is high, so that no coordinator
 * ignores the record.
 */
const LOST_REVISION = 2 ** 48;

/** A task has exclusive access to one run until the task calls `release`. */
type Task = (now: Millis, release: (now: Millis) => void) => void;

/**
 * Holds the runs that a member stores. A change becomes visible to coordinators only after the attempt to
 * write it has ended. If the write succeeded, a crash cannot undo the reported state.
 */
export class RunTable {
  readonly #parts: Pick<TargetParts, 'self' | 'store'>;
  readonly #isInUse: (run: StoredRun) => boolean;
  readonly #runs: Map<string, StoredRun>;
  readonly #unreadable: ReadonlySet<string>;
  #evicted: EvictedRuns;
  /** The tasks of each locked run. The first task holds the lock. */
  readonly #tasks = new Map<string, Task[]>();
  #order: number;
  #isEvicting = false;
  readonly #onIdle: (now: Millis) => void;

  constructor(
    parts: Pick<TargetParts, 'self' | 'store'>,
    { runs, evicted, unreadable }: StoreContent,
    hooks: { isInUse(run: StoredRun): boolean; onIdle(now: Millis): void },
  ) {
    this.#parts = parts;
    this.#isInUse = hooks.isInUse;
    this.#onIdle = hooks.onIdle;
    this.#runs = new Map(runs.map((run) => [run.id, run]));
    this.#evicted = evicted;
    this.#unreadable = new Set(unreadable);
    this.#order = Math.max(
      0,
      ...runs.map(({ order }) => order),
      ...(evicted.latest ?? []).map((run) => run.sequence),
    );
  }

  get(id: string): StoredRun | undefined {
    return this.#runs.get(id);
  }

  all(): StoredRun[] {
    return [...this.#runs.values()];
  }

  get memory(): RunMemory {
    return { stored: this.all(), evicted: this.#evicted.latest ?? [] };
  }

  /** The `order` of the next change. */
  get nextOrder(): number {
    return this.#order + 1;
  }

  /** True if no task is in progress. */
  get isIdle(): boolean {
    return this.#tasks.size === 0;
  }

  get isOverloaded(): boolean {
    return [...this.#tasks.values()].flat().length >= MAX_PENDING_REQUESTS;
  }

  /** True if the table cannot take another run, because evictions keep failing. */
  get isFull(): boolean {
    return this.#runs.size >= 2 * MAX_STORED_RUNS;
  }

  /** Returns the number of known IDs that sort after `id`. */
  countAfter(id: string): number {
    return [...this.#runs.values(), ...this.#evicted.runs].filter((run) => run.id > id).length;
  }

  /** Returns the final state of a run that this member no longer stores, but whose job may have run here. */
  pastState(id: string): MemberState | undefined {
    if (this.#runs.has(id)) return undefined;
    const node = this.#parts.self;
    const unknown = (reason: string): MemberState => ({
      record: { node, state: 'unknown', reason: `${reason}, so the job may have run; start a new run` },
      revision: LOST_REVISION,
    });
    if (this.#unreadable.has(id)) return unknown("the host's record of this run cannot be read");
    const past = this.#evicted.runs.find((run) => run.id === id);
    if (past !== undefined) {
      const reason = 'the host has deleted the details of this old run, and does not repeat the run';
      return { record: { node, state: past.state, round: past.round, reason }, revision: past.revision };
    }
    if (id > this.#evicted.horizon) return undefined;
    return unknown('the run ID is older than the oldest run that the host remembers');
  }

  /** Runs `task` as soon as all earlier tasks for the same run have ended. */
  exclusive(now: Millis, id: string, task: Task): void {
    const queue = this.#tasks.getOrInsert(id, []);
    const release = (at: Millis): void => {
      queue.shift();
      if (queue[0] !== undefined) queue[0](at, release);
      else {
        this.#tasks.delete(id);
        this.#evict(at);
        if (this.isIdle) this.#onIdle(at);
      }
    };
    if (queue.push(task) === 1) task(now, release);
  }

  /** Saves a run. If the write fails, the run stays unchanged. The caller must hold the run's lock. */
  save(run: StoredRun, files: RunFiles, settled: Settled<undefined>): void {
    this.#write(run, files, false, settled);
  }

  /**
   * Like `save`, but applies the change in memory even if the write fails. The store then retries the write. Use this
   * method for an event that has already happened, such as the exit of a script.
   */
  record(run: StoredRun, files: RunFiles, done: (now: Millis) => void): void {
    this.#write(run, files, true, (now) => done(now));
  }

  #write(run: StoredRun, files: RunFiles, hasHappened: boolean, settled: Settled<undefined>): void {
    const { store } = this.#parts;
    this.#order += 1;
    // A run that is not stored yet has the order 0.
    const next = { ...run, order: this.#order, firstOrder: run.firstOrder ?? (run.order || this.#order) };
    store.save(next, files, (now, error) => {
      if (error === undefined || hasHappened) this.#runs.set(run.id, next);
      if (error !== undefined) store.correct(run.id, this.#runs.get(run.id));
      settled(now, error);
    });
  }

  #evict(now: Millis): void {
    if (this.#isEvicting || this.#runs.size <= MAX_STORED_RUNS) return;
    const victims = this.all()
      .filter((run) => !this.#tasks.has(run.id) && !this.#isInUse(run))
      .sort((a, b) => +isWitnessing(a) - +isWitnessing(b) || a.order - b.order)
      .slice(0, EVICTION_BATCH);
    if (victims.length === 0) return;
    this.#isEvicting = true;
    // The victims stay locked until their files are gone, so that the deletion cannot remove a later change.
    const releases: ((now: Millis) => void)[] = [];
    for (const { id } of victims) this.exclusive(now, id, (_at, release) => releases.push(release));
    this.#evicted = {
      ...withEvicted(this.#evicted, victims),
      latest: latestEvicted(this.memory.evicted, victims),
    };
    const ids = victims.map(({ id }) => id);
    this.#parts.store.evict(this.#evicted, ids, (at, error) => {
      for (const id of error instanceof CodedError ? [] : ids) this.#runs.delete(id);
      for (const release of releases) release(at);
      this.#isEvicting = false;
    });
  }
}

/** Returns the latest runs of each job among the evicted runs and `victims`. */
function latestEvicted(evicted: readonly ExecutedRun[], victims: readonly StoredRun[]): ExecutedRun[] {
  const jobs = [...evicted, ...victims.flatMap(({ run }) => run?.plan.request ?? [])].map(({ job }) => job);
  return [...new Set(jobs)]
    .flatMap((job) => latestRuns({ stored: victims, evicted }, job))
    .sort((a, b) => b.sequence - a.sequence)
    .slice(0, MAX_EVICTED_LATEST_RUNS);
}

/** True if the member holds the ledger of a run that has not ended. Such a run is evicted last. */
const isWitnessing = ({ ledger, summary }: StoredRun): boolean =>
  ledger !== undefined && summary === undefined;

/**
 * Adds the results of `victims` to the index of evicted runs. A full index drops its smallest IDs, and the target then
 * refuses every ID up to the greatest dropped ID (the horizon). An ID from a clock that is far ahead sorts last and
 * stays in the index. Such an ID therefore does not raise the horizon, which would make the target refuse current IDs.
 */
function withEvicted(index: EvictedRuns, victims: readonly StoredRun[]): EvictedRuns {
  const byId = new Map(index.runs.map((run) => [run.id, run]));
  for (const victim of victims) {
    const { id, attempt, revision } = victim;
    if (attempt === undefined) continue;
    const { state, round = 1 } = (unrepeatedFailure(victim) ?? attempt).record;
    byId.set(id, { id, state: isResult(state) ? state : 'unknown', round, revision });
  }
  const runs = [...byId.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
  const dropped = runs.splice(0, Math.max(0, runs.length - MAX_EVICTED_RUNS)).at(-1)?.id ?? '';
  return { horizon: dropped > index.horizon ? dropped : index.horizon, runs };
}
