import type { HealthProblem } from '../../api/health.ts';
import type { Millis } from '../../base/machine.ts';
import { type Clock, within } from './clock.ts';
import type { Disk } from './disk.ts';
import { jsonBytes, StateFiles, writeUnlessNewer } from './files.ts';
import { type Unsaved, type WriteReport, Writer } from './writer.ts';

/** The key under which the restart state holds the unsaved writes of `StateFiles`. */
const FILES_KEY = 'unsaved-files';

/**
 * JSON state that an agent passes to its next process during `reeve restart`. The next process may run a different
 * release of reeve.
 */
export type RestartState = Readonly<Record<string, unknown>>;

export interface StoreSpec<T> extends WriteReport {
  /** The name of the JSON file in the state directory. */
  readonly file: string;
  /** The key of the value in the restart state. Other releases read this key, so it must never change. */
  readonly restartKey: string;
  /** Returns undefined if the JSON is invalid. */
  readonly parse: (json: unknown, isRestart: boolean) => T | undefined;
  /**
   * Returns the present value as JSON, or undefined to remove the file. Called when a write begins, and with `isRestart`
   * after the features have stopped for a restart. Never called during `Stores.open`.
   */
  readonly current: (isRestart: boolean) => object | undefined;
  /** Full sentences that say what happens if the file cannot be read at startup, and how to recover. */
  readonly ifUnreadable: string;
  /** See `Disk.write`. `parse` must then detect a torn file. */
  readonly isReserved?: boolean;
}

/** One value in the state directory. */
export interface Store<T> {
  /** The value from `reeve restart`, otherwise from the file. Undefined if neither has a valid value. */
  readonly initial: T | undefined;
  /** Why the value cannot be saved at present. Undefined while writes succeed in time. */
  readonly failure: Unsaved;
  /** Saves the current value. Resolves as `Writer.write` does; without a state directory, every save succeeds. */
  save(): Promise<Unsaved>;
  /** Resolves as the latest `save` does, and retries it now if it has failed. */
  saved(): Promise<Unsaved>;
  /** Waits briefly for the latest `save`, and resolves to the reason if the value would not survive a crash. */
  whyUnsaved(limitMs?: Millis): Promise<Unsaved>;
}

export interface StoresParts {
  readonly clock: Clock;
  /** Undefined if the agent has no state directory. */
  readonly disk: Disk | undefined;
  /** The result of `restartState` in the previous process. Undefined after an ordinary start. */
  readonly inherited: RestartState | undefined;
  readonly warn: (text: string) => void;
}

/**
 * All state that outlives the agent's process. This class decides how the agent waits for a disk, reports the writes that
 * fail, and provides the state for `reeve restart`.
 */
export class Stores {
  readonly files: StateFiles;
  readonly #parts: StoresParts;
  readonly #closed = new AbortController();
  readonly #pending = new Set<Writer>();
  readonly #carried = new Map<string, () => unknown>();

  constructor(parts: StoresParts) {
    this.#parts = parts;
    const inherited = this.carry(FILES_KEY, () => this.files.restartState());
    this.files = new StateFiles({ ...parts, writer: (...file) => this.writer(...file) }, inherited);
  }

  get hasDirectory(): boolean {
    return this.#parts.disk !== undefined;
  }

  get isReadOnly(): boolean {
    return this.#parts.disk?.obstacle?.() === 'read-only';
  }

  /** True if this process has replaced another in a planned restart. */
  get isRestarted(): boolean {
    return this.#parts.inherited !== undefined;
  }

  /**
   * Registers state that exists only in memory, and returns what the previous process has passed under the same key.
   * `current` is called after the features have stopped for a restart, and must return JSON.
   */
  carry(restartKey: string, current: () => unknown): unknown {
    this.#carried.set(restartKey, current);
    return this.#parts.inherited?.[restartKey];
  }

  open<T>(spec: StoreSpec<T>): Store<T> {
    const { disk, clock } = this.#parts;
    const writer = this.writer(this.files.pathOf(spec.file), spec);
    const write = async (signal: AbortSignal): Promise<void> => {
      const json = spec.current(false);
      if (disk !== undefined)
        await writeUnlessNewer(disk, spec.file, json && jsonBytes(json), signal, spec.isReserved);
    };
    const save = () => (disk === undefined ? Promise.resolve(undefined) : writer.write(write));
    // Null means that the file is out of date and must be removed.
    const inherited = this.carry(
      spec.restartKey,
      () => spec.current(true) ?? (writer.isPending ? null : undefined),
    );
    const value = inherited === undefined || inherited === null ? undefined : spec.parse(inherited, true);
    const isInherited = inherited === null || value !== undefined;
    // The previous process may have been unable to write, or may have had no state directory.
    if (isInherited) clock.soon(() => void save());
    return {
      initial: isInherited ? value : this.#read(spec),
      get failure() {
        return writer.failure;
      },
      save,
      saved: () => writer.flush(),
      whyUnsaved: async (limitMs) =>
        disk === undefined ? "there is no 'state_dir'" : writer.whyUnsaved(limitMs),
    };
  }

  /** Creates the writer for a file that is not a store, such as the tags file. It is reported and flushed like a store. */
  writer(path: string, { what, subject, consequence }: WriteReport): Writer {
    const { clock, warn } = this.#parts;
    const writer: Writer = new Writer({
      clock,
      path,
      report: { what, subject, consequence },
      warn,
      signal: this.#closed.signal,
      onPending: (isPending) => void this.#pending[isPending ? 'add' : 'delete'](writer),
    });
    return writer;
  }

  /**
   * Reports damaged files and those of newer releases, and one file for each subject that cannot be saved. If no write has failed,
   * reports a full or read-only disk instead.
   */
  problems(): readonly HealthProblem[] {
    const problems = this.files.problems();
    for (const { problem, path, subject } of this.#pending)
      if (problem !== undefined && !problems.has(path)) problems.set(subject, problem);
    const { disk } = this.#parts;
    const obstacle = problems.size === 0 ? disk?.obstacle?.() : undefined;
    if (obstacle === undefined) return [...problems.values()];
    const text = `the state directory '${disk?.path}' is ${obstacle}, so changes would be lost in a crash, and jobs cannot start`;
    const next =
      obstacle === 'full'
        ? "free some space; see 'df -h' and 'df -i'"
        : "check its permissions, and look for disk errors with 'dmesg'";
    return [{ what: 'state', severity: 'warning', text, next }];
  }

  /** Tries to finish all writes, for at most `limitMs`. */
  async flush(limitMs: Millis): Promise<void> {
    const failed = new Set<Writer>();
    const finish = async (): Promise<void> => {
      // The end of one write may cause another, for example that of a run after the run's input.
      for (let writers = [...this.#pending]; writers.length > 0 && !this.#closed.signal.aborted;) {
        await Promise.all(writers.map(async (writer) => (await writer.flush()) && failed.add(writer)));
        writers = [...this.#pending].filter((writer) => !failed.has(writer));
      }
    };
    await within(this.#parts.clock, limitMs, finish());
  }

  /** Stops all writes, and returns the paths of the files that are not up to date. */
  close(): readonly string[] {
    this.#closed.abort();
    return [...this.#pending].map(({ path }) => path);
  }

  /** Returns everything that the next process needs to continue. Call this method after the features have stopped. */
  restartState(): RestartState {
    return Object.fromEntries([...this.#carried].map(([key, current]) => [key, current()]));
  }

  #read<T>({ file, subject, parse, ifUnreadable }: StoreSpec<T>): T | undefined {
    const found = this.files.readJson(file, (json) => parse(json, false));
    if (found === undefined || 'value' in found) return found?.value;
    if (found.newerVersion === undefined)
      this.#parts.warn(
        `Cannot read ${subject} from '${this.files.pathOf(file)}': ${found.reason}. ${ifUnreadable}`,
      );
    return undefined;
  }
}
