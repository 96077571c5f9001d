import type { RunSummary } from '../../../api/jobs.ts';
import { NO_BYTES } from '../../../base/bytes.ts';
import { CodedError } from '../../../base/errors.ts';
import { warningLine } from '../../../base/message.ts';
import { within } from '../../../system/platform/clock.ts';
import { isInputOf, type SavedRun, summaryOf } from '../core/coordinator/saved-run.ts';
import { isSupersededBy } from '../core/messages.ts';
import type { CoordinatorHost } from './host.ts';
import { LiveRun } from './live-run.ts';
import type { Peers } from './peers.ts';
import { CoordinatorRunStore } from './store.ts';

/** The maximum number of runs that one member coordinates at the same time. */
export const MAX_RUNNING_RUNS = 16;
/**
 * The maximum number of ended runs that stay in memory, so that clients can read the short outputs of those runs
 * quickly.
 */
const MAX_LINGERING_RUNS = 8;
const LINGER_MS = 10_000;
/** The history lists at most this many unsuccessful targets per run. */
const MAX_RECORDED_TARGETS = 20;
const MAX_PREDECESSORS = 8;
/** How long a command waits for a new term to be saved. After that time, the run waits for the disk in the background. */
const MAX_BEGIN_WAIT_MS = 2_000;

/** The runs that this member coordinates or has coordinated. */
export class OwnRuns {
  readonly #host: CoordinatorHost;
  readonly #peers: Peers;
  readonly #onSuperseded: (run: SavedRun) => void;
  readonly #store: CoordinatorRunStore | undefined;
  readonly #live = new Map<string, LiveRun>();
  #unsubscribe: (() => void) | undefined;
  #isStopped = false;

  /**
   * @param onSuperseded called when another coordinator takes over one of this member's runs. The run that is passed
   * carries the new coordinator's term.
   */
  constructor(host: CoordinatorHost, peers: Peers, onSuperseded: (run: SavedRun) => void) {
    this.#onSuperseded = onSuperseded;
    this.#host = host;
    this.#peers = peers;
    this.#store = host.files && new CoordinatorRunStore(host.files, host);
  }

  /** Continues the runs that the previous agent process left unfinished. */
  restore(): void {
    for (const { id, state } of [...(this.#store?.summaries.values() ?? [])]) {
      const saved = state === 'running' ? this.#store?.read(id) : undefined;
      if (saved === undefined) continue;
      const input = this.input(saved);
      if (saved.term.coordinator === this.#host.self && (input !== undefined || saved.cancel !== undefined)) {
        this.#add(saved, input?.toString('base64')).drive((now, coordinator) => coordinator.restore(now));
        continue;
      }
      const cause = input === undefined ? 'has lost the input of the run' : 'has been renamed';
      const reason = `the coordinator ${cause}; run 'reeve job resume ${id}' to continue the run`;
      void this.#store?.save({ ...saved, state: 'interrupted', reason });
    }
  }

  live(id: string): LiveRun | undefined {
    return this.#live.get(id);
  }

  /** Returns the current state of a run. For a live run, the state includes what the run is waiting for. */
  find(id: string): SavedRun | undefined {
    return this.#live.get(id)?.coordinator.view() ?? this.#store?.read(id);
  }

  /**
   * Waits briefly until this member has saved the run, and otherwise adds a note. Progress needs no note, because a
   * coordinator reads it from the targets again after a crash.
   *
   * @param isNewTerm true if the run is waiting for its term to be saved
   */
  async withSaveNote(saved: SavedRun, isNewTerm = false): Promise<SavedRun> {
    const { run, term, state, cancel, notes } = saved;
    const isDecision = isNewTerm || state === 'failed' || (state !== 'succeeded' && cancel !== undefined);
    const isOwn = term.coordinator === this.#host.self;
    const reason = isDecision && isOwn ? await this.#store?.whyUnsaved(run.plan.request.id) : undefined;
    if (reason === undefined) return saved;
    const consequence =
      isNewTerm && cancel === undefined
        ? 'The job starts when the run has been saved'
        : 'If that agent crashes first, the run may continue after the restart';
    // A member of 3.0.0 recognizes this note by the words before the first comma.
    const saveNote = warningLine(
      `The state of this run is not on disk yet, because ${term.coordinator} cannot save it: ${reason}. ${consequence}.`,
      `The agent keeps retrying; see 'reeve health' on ${term.coordinator}.`,
    );
    return { ...saved, notes: [...notes, saveNote], saveNote };
  }

  /** Returns the run's input, if this member has stored the input intact. */
  input({ run }: Pick<SavedRun, 'run'>): Buffer | undefined {
    const input = this.#store?.readInput(run.plan.request.id) ?? Buffer.from(NO_BYTES);
    return isInputOf(run, input) ? input : undefined;
  }

  /** Returns the summaries of all runs, newest first. */
  summaries(): RunSummary[] {
    const byId = new Map(this.#store?.summaries);
    for (const [id, run] of this.#live) byId.set(id, summaryOf(run.coordinator.view()));
    return [...byId.values()].sort((a, b) => (a.id < b.id ? 1 : -1));
  }

  /** Throws unless this member can coordinate one more run. */
  requireCapacity(): CoordinatorRunStore {
    if (this.#store === undefined) {
      throw new CodedError(
        'ERR_JOB_STATE_DIR',
        'This agent has no state_dir, so it cannot coordinate a run: the run would be lost if the agent restarted. Set state_dir, or run the command on another member',
      );
    }
    if (this.#isStopped)
      throw new CodedError('ERR_SHUTDOWN', 'the agent is stopping; try again when it is back');
    if (this.#running().length < MAX_RUNNING_RUNS) return this.#store;
    throw new CodedError(
      'ERR_JOB_BUSY',
      `This agent already coordinates ${MAX_RUNNING_RUNS} runs, which is the limit; wait for a run to end, or run the command on another member`,
    );
  }

  /**
   * Starts a new run or a new term of a run. `predecessor` is the coordinator of the previous term. Rejects, and changes
   * nothing, if the run cannot be saved.
   */
  async begin(saved: SavedRun, input: Buffer | undefined, predecessor?: string): Promise<SavedRun> {
    const { id } = saved.run.plan.request;
    const store = this.requireCapacity();
    const before = this.find(id);
    const former = new Set(predecessor === undefined ? [] : [...(before?.predecessors ?? []), predecessor]);
    former.delete(this.#host.self);
    this.#drop(this.#live.get(id));
    store.saveInput(id, input ?? NO_BYTES);
    const run = this.#add(
      { ...saved, predecessors: [...former].slice(-MAX_PREDECESSORS) },
      input?.toString('base64'),
    );
    let isAnswered = false;
    let hasBegun = false;
    const begun = new Promise<CodedError | undefined>((resolve) => {
      const settled = (_now: number, error: CodedError | undefined): void => {
        hasBegun = error === undefined;
        if (hasBegun) {
          this.#host.record(run.status(), predecessor === undefined ? 'started' : 'resumed');
          if (run.coordinator.isRunning) this.#notifyPredecessors(run);
        } else if (!isAnswered) {
          // The failed write would be retried, although the client is told that nothing has changed.
          this.#drop(run);
          if (before === undefined) store.remove(id);
          else void store.save(before);
        }
        resolve(error);
      };
      run.coordinator[predecessor === undefined ? 'start' : 'resume'](settled);
    });
    const error = await within(this.#host.clock, MAX_BEGIN_WAIT_MS, begun);
    isAnswered = true;
    if (error !== undefined) throw error;
    return this.withSaveNote(run.coordinator.view(), !hasBegun);
  }

  /** Replaces this member's record of a run with the final state that a later coordinator has reported. */
  adopt({ saveNote, ...later }: SavedRun): void {
    const { id } = later.run.plan.request;
    const own = this.find(id);
    if (own === undefined || own.state === 'running' || !isSupersededBy(own.term, later.term)) return;
    this.#drop(this.#live.get(id));
    const notes = later.notes.filter((note) => note !== saveNote);
    if (later.state !== 'running' && !this.#isStopped) void this.#store?.save({ ...later, notes });
  }

  /** Saves the progress of all runs and stops coordinating them. */
  stop(): void {
    this.#isStopped = true;
    for (const run of this.#live.values()) this.#drop(run);
  }

  #running(): LiveRun[] {
    return [...this.#live.values()].filter(({ coordinator }) => coordinator.isRunning);
  }

  #add(saved: SavedRun, input: string | undefined): LiveRun {
    const store = this.#store as CoordinatorRunStore;
    const parts = { host: this.#host, peers: this.#peers, store, ended: (run: LiveRun) => this.#ended(run) };
    const run = new LiveRun(parts, saved, input);
    this.#live.set(run.id, run);
    let isPending = false;
    this.#unsubscribe ??= this.#host.services.onChange(() => {
      if (isPending) return;
      isPending = true;
      // Deferring the call merges a burst of changes, and keeps the coordinator from running inside a callback of the
      // gossip protocol.
      this.#host.clock.soon(() => {
        isPending = false;
        for (const each of this.#running()) each.drive((now, coordinator) => coordinator.clusterChanged(now));
      });
    });
    return run;
  }

  #ended(run: LiveRun): void {
    if (this.#live.get(run.id) !== run) return;
    const status = run.status();
    const unsuccessful = status.targets.filter(
      ({ node, state }) => node !== this.#host.self && state !== 'succeeded' && state !== 'waiting',
    );
    if (status.state !== 'interrupted')
      for (const target of unsuccessful.slice(0, MAX_RECORDED_TARGETS)) this.#host.record(status, target);
    const { successor } = run.coordinator;
    this.#host.record(status, successor === undefined ? 'ended' : 'superseded');
    if (successor !== undefined) this.#onSuperseded({ ...run.coordinator.view(), term: successor });
    this.#notifyPredecessors(run);
    const lingering = [...this.#live.values()].filter(({ coordinator }) => coordinator.isFinished);
    for (const each of lingering.slice(0, -MAX_LINGERING_RUNS)) if (each !== run) this.#drop(each);
    this.#dropLater(new WeakRef(run));
  }

  #dropLater(reference: WeakRef<LiveRun>): void {
    this.#host.clock.after(LINGER_MS, () => {
      const run = reference.deref();
      if (run === undefined || this.#live.get(run.id) !== run) return;
      if (run.coordinator.isFinished) this.#drop(run);
      else this.#dropLater(reference);
    });
  }

  /**
   * Sends the current term to the earlier coordinators of the run. An earlier coordinator that is neither a target nor a
   * witness would otherwise not learn of the term.
   */
  #notifyPredecessors({ id, coordinator }: LiveRun): void {
    const { term, predecessors = [] } = coordinator.view();
    for (const member of predecessors)
      if (this.#peers.isAlive(member))
        void this.#peers.ask(member, 'job-report', { id, state: { term, revision: 0 } });
  }

  #drop(run: LiveRun | undefined): void {
    if (run === undefined) return;
    run.coordinator.flush();
    run.stop();
    this.#live.delete(run.id);
    if (this.#live.size > 0) return;
    this.#unsubscribe?.();
    this.#unsubscribe = undefined;
  }
}
