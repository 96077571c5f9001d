import type { FileHandle } from 'node:fs/promises';
import { messageOf } from '../base/errors.ts';
import { openToAppend } from './files.ts';
import { MAX_STATE_FILE_BYTES, StateFile, versionedLine } from './state-file.ts';

/** Grown by this much beyond what is worth keeping, the file is written anew. */
const MIN_SLACK_BYTES = 1 << 20;
/** What may wait for a slow disk; beyond it lines are left out, and the file is written anew when the disk is back. */
const MAX_PENDING_BYTES = 4 << 20;

/** After a failure the next try waits so many times as long as that one took: each writes the whole file. */
const RETRY_FACTOR = 20;

/** Where records are kept for the next start of the agent. */
export interface RecordStore<T> {
  /** What was kept, oldest first; never throws. */
  load(): readonly T[];
  /** Adds a record, or replaces the one of the same id. `all` is everything there is, should it have to start anew. */
  save(record: T, all: () => readonly T[]): Promise<void>;
  close(): Promise<void>;
}

export interface RecordFileOptions<T> {
  readonly path: string;
  /** In messages: `record of handler runs`. */
  readonly what: string;
  readonly isRecord: (json: unknown) => json is T;
  /** Called once when trouble begins, with a whole sentence. */
  readonly warn: (text: string) => void;
}

/**
 * Keeps records in a file of JSON lines. Of two lines with one id the later one counts.
 * A torn or foreign line costs itself, and a disk that fails costs the record of that time: the next write that works
 * puts everything there again.
 */
export class RecordFile<T extends { readonly id: number }> implements RecordStore<T> {
  readonly #options: RecordFileOptions<T>;
  readonly #state: StateFile;
  #file: FileHandle | undefined;
  #pending = '';
  #all: () => readonly T[] = () => [];
  #writing: Promise<void> | undefined;
  #sizeBytes = 0;
  #keptBytes = 0;
  #stale = false;
  #failing = false;
  #retryAt = 0;
  #closed = false;

  constructor(options: RecordFileOptions<T>) {
    this.#options = options;
    this.#state = new StateFile(options.path, options.warn, 'lines');
  }

  load(): readonly T[] {
    const { path, what, isRecord, warn } = this.#options;
    let found: ReturnType<StateFile['read']>;
    try {
      found = this.#state.read();
    } catch (error) {
      warn(`The ${what} cannot be read, it starts anew: ${messageOf(error)}`);
      this.#stale = true;
    }
    if (found === undefined) {
      // Nothing may be appended to a newer file. A stale file is rewritten instead, and a rewrite checks the version.
      this.#stale ||= this.#state.isNewer();
      return [];
    }
    const { text, values } = found;
    this.#sizeBytes = Buffer.byteLength(text);
    const records = new Map<number, T>();
    let lost = 0;
    for (const record of values) {
      if (isRecord(record)) records.set(record.id, record);
      else lost += 1;
    }
    if (lost > 0) {
      warn(`The ${what} '${path}' has ${lost} lines that make no sense, they are left out`);
      this.#stale = true;
    }
    // A last line without its end must not run into the next one.
    if (text !== '' && !text.endsWith('\n')) this.#stale = true;
    return [...records.values()].sort((a, b) => a.id - b.id);
  }

  save(record: T, all: () => readonly T[]): Promise<void> {
    this.#all = all;
    if (this.#closed) return Promise.resolve();
    if (this.#failing && performance.now() < this.#retryAt) return Promise.resolve();
    const line = versionedLine(record);
    if (this.#pending.length + line.length > MAX_PENDING_BYTES) this.#stale = true;
    else this.#pending += line;
    this.#writing ??= this.#write();
    return this.#writing;
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#writing;
    if (this.#failing) await this.#put('');
    await this.#file?.close().catch(() => {});
    this.#file = undefined;
  }

  async #write(): Promise<void> {
    // Everything noted in one turn of the event loop becomes one write: the end of a run and the start of the next.
    await new Promise((resolve) => setImmediate(resolve));
    while (this.#pending !== '') {
      const text = this.#pending;
      this.#pending = '';
      await this.#put(text);
    }
    this.#writing = undefined;
  }

  async #put(text: string): Promise<void> {
    const { what, warn } = this.#options;
    const began = performance.now();
    try {
      if (this.#needsRewrite(text)) await this.#rewrite();
      else await this.#append(text);
      if (this.#failing) warn(`The ${what} is written again`);
      this.#failing = false;
    } catch (error) {
      this.#stale = true;
      if (!this.#failing) warn(`The ${what} cannot be written: ${messageOf(error)}`);
      this.#failing = true;
      this.#retryAt = performance.now() + RETRY_FACTOR * (performance.now() - began);
      await this.#file?.close().catch(() => {});
      this.#file = undefined;
    }
  }

  #needsRewrite(text: string): boolean {
    const limit = Math.min(MIN_SLACK_BYTES + 2 * this.#keptBytes, MAX_STATE_FILE_BYTES);
    return this.#stale || this.#sizeBytes + text.length > limit;
  }

  async #append(text: string): Promise<void> {
    this.#file ??= await openToAppend(this.#options.path);
    const bytes = Buffer.from(text);
    await this.#file.appendFile(bytes);
    this.#sizeBytes += bytes.length;
  }

  /** Whole or not at all, and on the disk before it takes the old one's place. */
  async #rewrite(): Promise<void> {
    const size = this.#state.write(this.#all);
    await this.#file?.close().catch(() => {});
    this.#file = undefined;
    this.#sizeBytes = size ?? 0;
    this.#keptBytes = this.#sizeBytes;
    this.#stale = size === undefined;
  }
}
