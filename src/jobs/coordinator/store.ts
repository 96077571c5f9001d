import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { MAX_JOB_INPUT_BYTES, RUN_ID, type RunSummary } from '../../api/jobs.ts';
import { object, parse } from '../../api/schema.ts';
import { CodedError, messageOf } from '../../base/errors.ts';
import { codeOf } from '../../system/errors.ts';
import {
  makePrivateDirectorySync,
  readFile,
  removeIfThereSync,
  replaceFileSync,
} from '../../system/files.ts';
import { StateFile } from '../../system/state-file.ts';
import { summaryOf } from '../core/coordinator/saved-run.ts';
import { SAVED_RUN, type SavedRun } from '../core/messages.ts';

/** The maximum number of ended runs that a coordinator keeps. */
export const MAX_SAVED_RUNS = 100;

/** The run is nested under `saved`, because a state file uses the top-level field `version` for its format version. */
const RUN_FILE = object({ saved: SAVED_RUN });

/** The runs that this member has coordinated. Each run has a JSON file, and a second file if the run has input. */
export class RunStore {
  readonly #directory: string;
  readonly #warn: (text: string) => void;
  /** Only summaries stay in memory. The run that was saved least recently is first. */
  readonly #summaries = new Map<string, RunSummary>();

  constructor(directory: string, warn: (text: string) => void) {
    this.#directory = directory;
    this.#warn = warn;
    for (const id of this.#listIds()) {
      const saved = this.#readFile(id);
      if (saved !== undefined) this.#summaries.set(id, summaryOf(saved));
    }
  }

  get summaries(): ReadonlyMap<string, RunSummary> {
    return this.#summaries;
  }

  read(id: string): SavedRun | undefined {
    return this.#summaries.has(id) ? this.#readFile(id) : undefined;
  }

  /** Writes the run and syncs it to disk. Returns the error if the write fails. */
  save(saved: SavedRun): CodedError | undefined {
    const { id } = saved.run.plan.request;
    return this.#write(id, () => {
      if (this.#file(id).write(() => [{ saved }]) === undefined)
        throw new Error('the file was written by a newer release');
      this.#summaries.delete(id);
      this.#summaries.set(id, summaryOf(saved));
      if (saved.state === 'succeeded') removeIfThereSync(this.#inputPath(id));
      this.#evict();
    });
  }

  saveInput(id: string, input: Uint8Array): CodedError | undefined {
    return input.length === 0
      ? undefined
      : this.#write(id, () => replaceFileSync(this.#inputPath(id), input));
  }

  /** Returns undefined if no input is stored, or if the file cannot be read. */
  readInput(id: string): Buffer | undefined {
    try {
      return this.#summaries.has(id) ? readFile(this.#inputPath(id), MAX_JOB_INPUT_BYTES)?.bytes : undefined;
    } catch (error) {
      this.#warn(
        `Cannot read the input of run ${id}: ${messageOf(error)}. The input will have to be fetched from a target.`,
      );
      return undefined;
    }
  }

  #write(id: string, write: () => void): CodedError | undefined {
    try {
      if (!this.#summaries.has(id)) makePrivateDirectorySync(this.#directory);
      write();
      return undefined;
    } catch (error) {
      return new CodedError(
        'ERR_JOB_STATE_DIR',
        `Cannot save run ${id} in '${this.#directory}': ${messageOf(error)}. The run would not survive a restart of this agent; repair the state directory, or use another member`,
      );
    }
  }

  #evict(): void {
    const ended = [...this.#summaries.values()].filter(({ state }) => state !== 'running');
    for (const { id } of ended.slice(0, -MAX_SAVED_RUNS)) {
      removeIfThereSync(this.#inputPath(id));
      this.#file(id).remove();
      this.#summaries.delete(id);
    }
  }

  #listIds(): string[] {
    try {
      const names = readdirSync(this.#directory).filter((name) => name.endsWith('.json'));
      return names
        .map((name) => name.slice(0, -'.json'.length))
        .filter((id) => RUN_ID.test(id))
        .sort();
    } catch (error) {
      if (codeOf(error) !== 'ENOENT')
        this.#warn(
          `Cannot list '${this.#directory}': ${messageOf(error)}. Unfinished runs do not continue until they are resumed.`,
        );
      return [];
    }
  }

  #readFile(id: string): SavedRun | undefined {
    const file = this.#file(id);
    try {
      const content = file.read();
      if (content === undefined) return undefined;
      const saved = parse(RUN_FILE, content.values[0])?.saved;
      if (saved?.run.plan.request.id === id) return saved;
      throw new Error('the content is invalid');
    } catch (error) {
      this.#warn(
        `Cannot read '${file.path}': ${messageOf(error)}. If the run is unfinished, continue it with 'reeve job resume ${id}'.`,
      );
      return undefined;
    }
  }

  #file(id: string): StateFile {
    return new StateFile(join(this.#directory, `${id}.json`), this.#warn);
  }

  #inputPath(id: string): string {
    return join(this.#directory, `${id}.input`);
  }
}
