import { RUN_ID, type RunSummary } from '../../../api/jobs.ts';
import { object, parse } from '../../../api/schema.ts';
import { asBuffer } from '../../../base/bytes.ts';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { awaitSave } from '../../../system/platform/await-save.ts';
import type { Clock } from '../../../system/platform/clock.ts';
import type { StateFiles } from '../../../system/platform/files.ts';
import type { Unsaved, WriteReport } from '../../../system/platform/writer.ts';
import { summaryOf } from '../core/coordinator/saved-run.ts';
import { SAVED_RUN, type SavedRun } from '../core/messages.ts';
import { EMPTY_INPUT_DIGEST } from '../core/target/admission.ts';
import { type CoordinatorHost, RUNS_DIRECTORY } from './host.ts';

/** The maximum number of ended runs that a coordinator keeps. */
export const MAX_SAVED_RUNS = 100;

/** The run is nested under `saved`, because a state file uses the top-level field `version` for its format version. */
const RUN_FILE = object({ saved: SAVED_RUN });

const REPORT: WriteReport = {
  what: 'job',
  subject: 'a run that this agent coordinates',
  consequence: 'after a crash, the run would continue from an earlier state',
};

const runName = (id: string): string => `${RUNS_DIRECTORY}/${id}.json`;
const inputName = (id: string): string => `${RUNS_DIRECTORY}/${id}.input`;

/** The runs that this member has coordinated. Each run has a JSON file, and a second file if the run has input. */
export class CoordinatorRunStore {
  readonly #files: StateFiles;
  readonly #clock: Clock;
  readonly #warn: (text: string) => void;
  /** Only summaries stay in memory. The run that was saved least recently is first. */
  readonly #summaries = new Map<string, RunSummary>();
  /** The write of each input that has not ended yet. */
  readonly #inputWrites = new Map<string, Promise<Unsaved>>();

  constructor(files: StateFiles, { clock, warn }: Pick<CoordinatorHost, 'clock' | 'warn'>) {
    this.#clock = clock;
    this.#files = files;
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

  /**
   * Saves the run. Resolves to an error if the first attempt to write the run or its input fails. The write is then
   * retried, and `read` returns the new state meanwhile.
   */
  async save(saved: SavedRun): Promise<CodedError | undefined> {
    const { id } = saved.run.plan.request;
    const writes = [this.#inputWrites.get(id), this.#files.writeJson(runName(id), { saved }, REPORT)];
    this.#summaries.delete(id);
    this.#summaries.set(id, summaryOf(saved));
    if (saved.state === 'succeeded') this.#removeInput(saved);
    const ended = [...this.#summaries.values()].filter(({ state }) => state !== 'running');
    for (const old of ended.slice(0, -MAX_SAVED_RUNS)) this.remove(old.id);
    const reason = await awaitSave(
      this.#clock,
      Promise.all(writes).then(([input, run]) => input ?? run),
    );
    if (reason === undefined) return undefined;
    return new CodedError(
      'ERR_JOB_STATE_DIR',
      `Cannot save run ${id} in '${this.#files.pathOf(RUNS_DIRECTORY)}': ${reason}. The run would not survive a crash of this agent; repair the state directory, or use another member`,
    );
  }

  /** Begins to write the input. The next `save` of the run reports the outcome. */
  saveInput(id: string, input: Uint8Array): void {
    if (input.length === 0) return;
    const written = this.#files.write(inputName(id), input, REPORT);
    this.#inputWrites.set(
      id,
      written.finally(() => this.#inputWrites.delete(id)),
    );
  }

  remove(id: string): void {
    this.#summaries.delete(id);
    for (const name of [inputName(id), runName(id)]) void this.#files.write(name, undefined, REPORT);
  }

  /** Waits briefly for the latest `save` of a run. */
  whyUnsaved(id: string): Promise<Unsaved> {
    return this.#files.whyUnsaved(runName(id));
  }

  /** Returns undefined if no input is stored, or if the file cannot be read. */
  readInput(id: string): Buffer | undefined {
    try {
      const bytes = this.#summaries.has(id) ? this.#files.read(inputName(id)) : undefined;
      return bytes && asBuffer(bytes);
    } catch (error) {
      this.#warn(
        `Cannot read the input of run ${id}: ${messageOf(error)}. The input will have to be fetched from a target.`,
      );
      return undefined;
    }
  }

  #removeInput({ run: { plan } }: SavedRun): void {
    if (plan.request.inputDigest !== EMPTY_INPUT_DIGEST)
      void this.#files.write(inputName(plan.request.id), undefined, REPORT);
  }

  #listIds(): string[] {
    try {
      const ids = this.#files.list(RUNS_DIRECTORY).flatMap((name) => /^(.*)\.json$/.exec(name)?.[1] ?? []);
      return ids.filter((id) => RUN_ID.test(id));
    } catch (error) {
      this.#warn(
        `Cannot list '${this.#files.pathOf(RUNS_DIRECTORY)}': ${messageOf(error)}. Unfinished runs do not continue until they are resumed.`,
      );
      return [];
    }
  }

  #readFile(id: string): SavedRun | undefined {
    const found = this.#files.readJson(runName(id), (json) => {
      const saved = parse(RUN_FILE, json)?.saved;
      return saved?.run.plan.request.id === id ? saved : undefined;
    });
    if (found === undefined || 'value' in found) return found?.value;
    this.#warn(
      `Cannot read '${this.#files.pathOf(runName(id))}': ${found.reason}. If the run is unfinished, continue it with 'reeve job resume ${id}'.`,
    );
    return undefined;
  }
}
