import { readdirSync } from 'node:fs';
import { open, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { RUN_ID } from '../../api/jobs.ts';
import { parse, type Schema } from '../../api/schema.ts';
import { CodedError } from '../../base/errors.ts';
import { codeOf, systemText } from '../../system/errors.ts';
import { makePrivateDirectorySync } from '../../system/files.ts';
import { refuseUntrustedPath } from '../../system/safe-path.ts';
import { StateFile, versionedLine } from '../../system/state-file.ts';
import {
  EMPTY_STORE,
  EVICTED_RUNS,
  type EvictedRuns,
  type RunFiles,
  STORED_RUN,
  type StoreContent,
  type StoredRun,
} from '../core/target/stored.ts';

const DIRECTORY_NAME = 'job-runs';
const INDEX_NAME = 'evicted.json';
/**
 * The extensions of a run's files, in the order of deletion. The `json` file comes last, because that file marks the run
 * as stored.
 */
const EXTENSIONS = ['input', 'output', 'pid', 'json'] as const;
/** The error codes of file systems that cannot sync a directory. */
const NO_DIRECTORY_SYNC: readonly string[] = ['EINVAL', 'ENOTSUP'];

/**
 * Keeps a target's runs in the state directory, with one JSON file per run. Writes are atomic and durable, and do not
 * block the event loop. Every method except `load` rejects with `ERR_JOB_STORE`.
 */
export class RunStore {
  readonly directory: string;
  /** The error of the latest write. Undefined if that write succeeded. */
  writeError: string | undefined;
  #prepared: Promise<void> | undefined;

  constructor(stateDir: string) {
    this.directory = join(stateDir, DIRECTORY_NAME);
  }

  pathOf(id: string, extension: (typeof EXTENSIONS)[number]): string {
    return join(this.directory, `${id}.${extension}`);
  }

  /** Reads all runs. Never throws: a file that cannot be used is left untouched and is reported as the store's problem. */
  load(): StoreContent {
    let names: readonly string[];
    try {
      names = readdirSync(this.directory);
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return EMPTY_STORE;
      return { ...EMPTY_STORE, problem: loadProblem(this.directory, `cannot be read: ${systemText(error)}`) };
    }
    let problem: string | undefined;
    const read = <T>(name: string, schema: Schema<T>): T | undefined => {
      const path = join(this.directory, name);
      const found = readJson(path, schema);
      if ('value' in found) return found.value;
      problem ??= loadProblem(path, found.problem);
      return undefined;
    };
    const ids = names.flatMap((name) => /^(.*)\.json$/.exec(name)?.[1] ?? []).filter((id) => RUN_ID.test(id));
    const runs = ids
      .flatMap((id) => read(`${id}.json`, STORED_RUN) ?? [])
      .filter(({ id }) => ids.includes(id));
    const evicted = (names.includes(INDEX_NAME) && read(INDEX_NAME, EVICTED_RUNS)) || EMPTY_STORE.evicted;
    return { runs, evicted, unreadable: ids.filter((id) => !runs.some((run) => run.id === id)), problem };
  }

  /** Creates the directory, so that the first run does not have to create it. */
  prepare(): Promise<void> {
    return this.#write(async () => undefined);
  }

  /**
   * Saves a run and its files. If the output cannot be written, the run is still saved, so that the run's result
   * survives a restart.
   */
  save(run: StoredRun, { input, output }: RunFiles): Promise<void> {
    return this.#write(async () => {
      if (input !== undefined) await replace(this.pathOf(run.id, 'input'), input);
      try {
        if (output === undefined) return;
        // The old file is removed first. If the write fails, the output of an earlier round is then not mistaken for this
        // round's output.
        await remove(this.pathOf(run.id, 'output'));
        await replace(this.pathOf(run.id, 'output'), output);
      } finally {
        await replace(this.pathOf(run.id, 'json'), versionedLine(run));
      }
    });
  }

  async read(id: string, file: keyof RunFiles): Promise<Uint8Array> {
    const path = this.pathOf(id, file);
    return readFile(path).catch((error: unknown) => {
      throw new CodedError('ERR_JOB_STORE', `the host cannot read '${path}': ${systemText(error)}`);
    });
  }

  evict(index: EvictedRuns, ids: readonly string[]): Promise<void> {
    return this.#write(async () => {
      await replace(join(this.directory, INDEX_NAME), versionedLine(index));
      const paths = ids.flatMap((id) => EXTENSIONS.map((extension) => this.pathOf(id, extension)));
      // A crash during a write may have left a temporary file.
      for (const path of paths) await Promise.all([remove(temporaryOf(path)), remove(path)]);
    });
  }

  async #write(work: () => Promise<void>): Promise<void> {
    try {
      this.#prepared ??= this.#makeDirectory();
      await this.#prepared;
      await work();
      this.writeError = undefined;
    } catch (error) {
      this.#prepared = undefined;
      this.writeError = `cannot write to '${this.directory}': ${systemText(error)}`;
      throw new CodedError('ERR_JOB_STORE', `the host ${this.writeError}`, { cause: error });
    }
  }

  async #makeDirectory(): Promise<void> {
    makePrivateDirectorySync(this.directory);
    refuseUntrustedPath(this.directory);
    await syncDirectorySync(dirname(this.directory));
  }
}

function loadProblem(path: string, problem: string): string {
  return `'${path}' ${problem}, so the host cannot tell which runs it has already started and refuses all jobs`;
}

function readJson<T>(path: string, schema: Schema<T>): { readonly value: T } | { readonly problem: string } {
  try {
    const file = new StateFile(path, () => undefined).read();
    if (file === undefined) return { problem: 'was written by a newer release of reeve' };
    const value = parse(schema, file.values[0]);
    return value === undefined ? { problem: 'is damaged' } : { value };
  } catch (error) {
    return { problem: `cannot be read: ${systemText(error)}` };
  }
}

const temporaryOf = (path: string): string => `${path}.tmp`;
const remove = (path: string): Promise<void> => rm(path, { force: true });

/** Replaces a file. After a crash or a power failure, the file has either its old or its new content. */
async function replace(path: string, content: string | Uint8Array): Promise<void> {
  const temporary = temporaryOf(path);
  try {
    await writeFile(temporary, content, { mode: 0o600, flush: true });
    await rename(temporary, path);
  } catch (error) {
    await remove(temporary).catch(() => undefined);
    throw error;
  }
  await syncDirectorySync(dirname(path));
}

async function syncDirectorySync(path: string): Promise<void> {
  const directory = await open(path, 'r');
  try {
    await directory.sync();
  } catch (error) {
    if (!NO_DIRECTORY_SYNC.includes(codeOf(error))) throw error;
  } finally {
    await directory.close();
  }
}
