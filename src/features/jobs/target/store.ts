import { RUN_ID } from '../../../api/jobs.ts';
import { parse, type Schema } from '../../../api/schema.ts';
import { bytesOfText } from '../../../base/bytes.ts';
import { CodedError, messageOf } from '../../../base/errors.ts';
import type { Random } from '../../../base/random.ts';
import { jsonBytes, type StateFiles } from '../../../system/platform/files.ts';
import type { Unsaved, WriteReport } from '../../../system/platform/writer.ts';
import { STORE_ID_CHARS } from '../core/tag.ts';
import {
  EMPTY_STORE,
  EVICTED_RUNS,
  type EvictedRuns,
  type RunFiles,
  STORED_RUN,
  type StoreContent,
  type StoredRun,
} from '../core/target/run-records.ts';

const DIRECTORY = 'job-runs';
const INDEX = `${DIRECTORY}/evicted.json`;
const ID_FILE = 'store-id';
const STOPPING = 'the agent is stopping';

const REPORT: WriteReport = {
  what: 'job',
  subject: 'the record of a job',
  consequence: 'the agent refuses every job that it cannot record',
};
const OUTPUT_REPORT: WriteReport = {
  what: 'job',
  subject: 'the output of a job',
  consequence: 'the output would be lost in a crash',
};

export const runFileName = (id: string, extension: keyof RunFiles | 'pid' | 'json'): string =>
  `${DIRECTORY}/${id}.${extension}`;

/** Keeps a target's runs in the state directory, with one JSON file per run. Methods reject with `ERR_JOB_STORE`. */
export class TargetRunStore {
  readonly #files: StateFiles;
  #id: string | undefined;
  /** Each function ends one wait for the disk. Undefined after `stopWaiting`. */
  #waits: Set<(reason: Unsaved) => void> | undefined = new Set();

  constructor(files: StateFiles) {
    this.#files = files;
  }

  /** The random ID that shows coordinators whether this store has been lost and created again. */
  get id(): string | undefined {
    try {
      const bytes = this.#id === undefined ? this.#files.read(`${DIRECTORY}/${ID_FILE}`) : undefined;
      this.#id ??= bytes && Buffer.from(bytes).toString().match(`^[a-z0-9]{${STORE_ID_CHARS}}$`)?.[0];
    } catch {
      // `ensureId` replaces an ID that cannot be read.
    }
    return this.#id;
  }

  /** Returns the ID, and creates it if necessary. A new ID is always safe, so nothing waits for the write. */
  ensureId(random: Random): string {
    if (this.id !== undefined) return this.id;
    const id = random
      .below(36 ** STORE_ID_CHARS)
      .toString(36)
      .padStart(STORE_ID_CHARS, '0');
    void this.#files.write(`${DIRECTORY}/${ID_FILE}`, bytesOfText(id), REPORT);
    return id;
  }

  /** Reads all runs. Never throws: a file that cannot be used is left untouched and is reported as the store's problem. */
  load(): StoreContent {
    let problem: string | undefined;
    const report = (name: string, reason: string): undefined => {
      problem ??= `'${this.#files.pathOf(name)}' cannot be read (${reason}), so the host cannot tell which runs it has already started and refuses all jobs`;
    };
    const read = <T>(name: string, schema: Schema<T>): T | undefined => {
      const found = this.#files.readJson(name, (json) => parse(schema, json));
      return found !== undefined && 'reason' in found ? report(name, found.reason) : found?.value;
    };
    const names = this.#list((reason) => report(DIRECTORY, reason));
    const ids = names.flatMap((name) => /^(.*)\.json$/.exec(name)?.[1] ?? []).filter((id) => RUN_ID.test(id));
    const runs = ids
      .flatMap((id) => read(runFileName(id, 'json'), STORED_RUN) ?? [])
      .filter(({ id }) => ids.includes(id))
      // A full disk may have had room for a run but not for its input.
      .map((run) => ({ ...run, hasInput: run.hasInput && names.includes(`${run.id}.input`) }));
    const evicted = read(INDEX, EVICTED_RUNS) ?? EMPTY_STORE.evicted;
    return { runs, evicted, unreadable: ids.filter((id) => !runs.some((run) => run.id === id)), problem };
  }

  /** Creates the directory, so that `health` reports an unwritable state directory before the first run. */
  prepare(): void {
    let isReadable = true;
    const names = this.#list(() => {
      isReadable = false;
    });
    if (isReadable && names.every((name) => name === ID_FILE))
      void this.#files.writeJson(INDEX, EMPTY_STORE.evicted, REPORT);
  }

  isSaved(id: string): boolean {
    return (
      !this.#files.isPending(runFileName(id, 'json')) && !this.#files.isPending(runFileName(id, 'input'))
    );
  }

  /** Saves a run and its files. Output that does not fit on the disk must not keep the run's result from being saved. */
  async save(run: StoredRun, { input, output }: RunFiles): Promise<void> {
    const inputName = runFileName(run.id, 'input');
    const unsavedInput =
      input ?? (this.#files.isPending(inputName) ? this.#files.read(inputName) : undefined);
    if (output !== undefined) await this.#write(runFileName(run.id, 'output'), output, OUTPUT_REPORT);
    if (unsavedInput !== undefined) await this.#require(inputName, unsavedInput);
    await this.#require(runFileName(run.id, 'json'), jsonBytes(run));
  }

  /** See `TargetStore.correct`. */
  correct(id: string, run: StoredRun | undefined): void {
    const inputName = runFileName(id, 'input');
    if (run?.hasInput !== true && this.#files.isPending(inputName))
      void this.#files.write(inputName, undefined, REPORT);
    void this.#files.write(runFileName(id, 'json'), run && jsonBytes(run), REPORT);
  }

  async read(id: string, file: keyof RunFiles): Promise<Uint8Array> {
    const name = runFileName(id, file);
    try {
      const bytes = this.#files.read(name);
      if (bytes === undefined) throw new Error('the file does not exist');
      return bytes;
    } catch (error) {
      throw new CodedError(
        'ERR_JOB_STORE',
        `the host cannot read '${this.#files.pathOf(name)}': ${messageOf(error)}`,
      );
    }
  }

  async evict(index: EvictedRuns, ids: readonly string[]): Promise<void> {
    await this.#require(INDEX, jsonBytes(index));
    const names = this.#list().filter((name) => ids.some((id) => name.startsWith(`${id}.`)));
    // The JSON files are removed last, so that an eviction that a crash interrupts is repeated.
    names.sort((a, b) => +a.endsWith('.json') - +b.endsWith('.json'));
    for (const name of names) await this.#write(`${DIRECTORY}/${name}`, undefined, REPORT);
  }

  /**
   * Makes all present and future saves fail at once, so that no change stays queued behind a stalled write. The stores
   * still finish the writes, or pass them to the next process.
   */
  stopWaiting(): void {
    for (const end of this.#waits ?? []) end(STOPPING);
    this.#waits = undefined;
  }

  #list(onError?: (reason: string) => void): readonly string[] {
    try {
      return this.#files.list(DIRECTORY);
    } catch (error) {
      onError?.(messageOf(error));
      return [];
    }
  }

  async #require(name: string, bytes: Uint8Array): Promise<void> {
    const reason = await this.#write(name, bytes, REPORT);
    if (reason !== undefined)
      throw new CodedError(
        'ERR_JOB_STORE',
        `the host cannot write to '${this.#files.pathOf(DIRECTORY)}': ${reason}`,
      );
  }

  #write(name: string, bytes: Uint8Array | undefined, report: WriteReport): Promise<Unsaved> {
    const written = this.#files.write(name, bytes, report);
    return new Promise((resolve) => {
      if (this.#waits === undefined) resolve(STOPPING);
      this.#waits?.add(resolve);
      void written.then(resolve).then(() => this.#waits?.delete(resolve));
    });
  }
}
