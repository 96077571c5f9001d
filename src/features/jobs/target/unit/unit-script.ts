import { type FSWatcher, watch } from 'node:fs';
import { dirname } from 'node:path';
import { messageOf } from '../../../../base/errors.ts';
import { tryOr } from '../../../../base/try-or.ts';
import type { ProgramExit } from '../../../../system/programs/run-program.ts';
import { within } from '../../../../system/timers.ts';
import { type UnitDirectory, type UnitFacts, type UnitFiles, uptimeMs } from './directory.ts';
import type { UnitManager, UnitState } from './systemd.ts';

/** How long systemd may take to run the wrapper. */
const MAX_START_MS = 30_000;
/** How long to wait for more output after the script has exited, if a background process keeps the output open. */
const MAX_OUTPUT_WAIT_MS = 500;
/** Files report the end of a script at once. Asking systemd finds a unit that has ended without writing them. */
const MAX_CHECK_INTERVAL_MS = 5_000;
const FIRST_CHECK_MS = 250;
/** The interval between checks of a unit that is about to end, or whose directory cannot be watched. */
const QUICK_CHECK_MS = 50;
/** How long the agent keeps asking a systemd that does not respond, if the script should have ended. */
const MAX_OVERDUE_MS = 60_000;

export type UnitEnd =
  | { readonly why: 'finished'; readonly exit: ProgramExit }
  | { readonly why: 'timeout' | 'stopped'; readonly survivors: readonly number[] }
  /** With `refused`, the script has not run and never will. With `lost`, it may have run. */
  | { readonly why: 'refused' | 'lost'; readonly reason: string };

const INTERRUPTED =
  "the job's unit ended before the script had finished, for example because the host shut down or lost power";

/** Follows one script in a transient unit, which this process or an earlier agent process has started. */
export class UnitScript {
  readonly directory: UnitDirectory;
  readonly facts: UnitFacts;
  readonly #manager: UnitManager;
  #watcher: FSWatcher | undefined;
  #wake: () => void = () => undefined;
  #isCreated = true;
  #isCancelled: boolean;
  #isClosed = false;
  #checkInMs = FIRST_CHECK_MS;
  #checkAt = 0;
  /** The time since which systemd has not responded. */
  #silentSince: number | undefined;

  constructor(directory: UnitDirectory, facts: UnitFacts, manager: UnitManager) {
    this.directory = directory;
    this.facts = facts;
    this.#manager = manager;
    this.#isCancelled = directory.has('cancelled');
  }

  /** True as soon as the wrapper has taken over the script. */
  get hasStarted(): boolean {
    return this.#isCreated && !this.directory.isLaunchPending();
  }

  /** @throws Error if the unit's files cannot be written. A refusal would run the job as the agent's child instead. */
  async start(files: UnitFiles, description: string, sandbox: readonly string[]): Promise<UnitEnd> {
    this.#isCreated = false;
    await this.directory.create(this.facts, files).catch((error) => {
      throw new Error(
        `cannot write to '${dirname(this.directory.path)}': ${messageOf(error)}; repair the state directory`,
      );
    });
    if (this.#isCancelled) return { why: 'stopped', survivors: [] };
    this.#isCreated = true;
    try {
      await this.#manager.start(this.directory, this.facts, description, sandbox);
    } catch (error) {
      // systemd may have started the unit although the request has failed.
      if (await this.#revoke()) return { why: 'refused', reason: messageOf(error) };
    }
    this.#scheduleCheck(this.#isCancelled ? 0 : FIRST_CHECK_MS);
    return this.#follow('refused');
  }

  /** Waits for a script that an earlier agent process has started. */
  resume(): Promise<UnitEnd> {
    // After a power failure, the disk may show a pending launch although the script has run.
    return this.#follow('lost');
  }

  /** Terminates every process of the unit, unless the script has already ended. */
  stop(): void {
    this.#isCancelled = true;
    void this.directory.markCancelled();
    this.#scheduleCheck(0);
    this.#wake();
  }

  /** Leaves the unit to the next agent process. The pending promise never settles. */
  close(): void {
    this.#isClosed = true;
    this.#watcher?.close();
    this.#wake();
  }

  async #follow(unstarted: 'refused' | 'lost'): Promise<UnitEnd> {
    const { directory } = this;
    const onChange = (_event: string, name: string | null): void => {
      if (name === 'ended') this.#scheduleCheck(0);
      if (name?.startsWith('output.') !== true) this.#wake();
    };
    this.#watcher = tryOr(() => watch(directory.path, onChange).on('error', () => undefined), undefined);
    try {
      for (;;) {
        const exit = directory.exit();
        if (exit !== undefined) return await this.#finish(exit);
        if (performance.now() < this.#checkAt) await this.#sleepUntil(this.#checkAt);
        else {
          const end = await this.#check(unstarted);
          if (end !== undefined && directory.exit() === undefined) return end;
        }
      }
    } finally {
      this.#watcher?.close();
    }
  }

  async #finish(exit: ProgramExit): Promise<UnitEnd> {
    const deadline = performance.now() + MAX_OUTPUT_WAIT_MS;
    while (!this.directory.has('eof') && performance.now() < deadline) await this.#sleepUntil(deadline);
    return { why: 'finished', exit };
  }

  async #check(unstarted: 'refused' | 'lost'): Promise<UnitEnd | undefined> {
    const { directory, facts } = this;
    this.#scheduleCheck(Math.min(MAX_CHECK_INTERVAL_MS, Math.max(QUICK_CHECK_MS, 2 * this.#checkInMs)));
    const state = await this.#manager.stateOf(directory.unit).catch(messageOf);
    const ageMs = uptimeMs() - facts.startUptimeMs;
    const isOver = typeof state !== 'string' && state.phase === 'over';
    if (this.#isCancelled && unstarted === 'refused' && (await this.#revoke()))
      return { why: 'stopped', survivors: [] };
    if ((isOver || ageMs > MAX_START_MS) && (await this.#revoke()))
      return { why: unstarted, reason: `systemd did not start the script in ${directory.unit}` };
    if (typeof state === 'string') {
      const limitMs = this.#isCancelled ? 0 : facts.timeoutMs || Number.POSITIVE_INFINITY;
      this.#silentSince ??= performance.now();
      const isOverdue = ageMs > limitMs && performance.now() - this.#silentSince > MAX_OVERDUE_MS;
      return isOverdue ? { why: 'lost', reason: `the script may still be running: ${state}` } : undefined;
    }
    this.#silentSince = undefined;
    if (isOver) return this.#endOf(state);
    // A failed request is repeated at the next check.
    if (this.#isCancelled && state.phase === 'running' && directory.exit() === undefined)
      await this.#manager.stop(directory.unit).catch(() => undefined);
    return undefined;
  }

  #endOf({ pids: survivors }: UnitState): UnitEnd {
    if (this.#isCancelled) return { why: 'stopped', survivors };
    if (this.directory.hasTimedOut(this.facts)) return { why: 'timeout', survivors };
    return { why: 'lost', reason: INTERRUPTED };
  }

  async #revoke(): Promise<boolean> {
    if (!this.directory.isLaunchPending()) return false;
    // While the file is being deleted, its absence does not show that the script has started.
    this.#isCreated = false;
    this.#isCreated = !(await this.directory.revokeLaunch());
    return !this.#isCreated;
  }

  #scheduleCheck(inMs: number): void {
    this.#checkInMs = inMs;
    this.#checkAt = performance.now() + inMs;
  }

  async #sleepUntil(time: number): Promise<void> {
    const maxMs = this.#watcher === undefined ? QUICK_CHECK_MS : Number.POSITIVE_INFINITY;
    const woken = new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
    if (!this.#isClosed) await within(Math.min(maxMs, time - performance.now()), woken);
    if (!this.#isClosed) return;
    this.#watcher?.close();
    await new Promise(() => undefined);
  }
}
