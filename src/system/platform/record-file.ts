import { existsSync, fstatSync, statSync } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { messageOf } from '../../base/errors.ts';
import { jsonIn } from '../../base/text.ts';
import { keepDamaged } from '../files/damaged-file.ts';
import { makePrivateDirectory, openToAppend, readFile, replaceFile } from '../files/files.ts';
import {
  MAX_STATE_FILE_BYTES,
  STATE_VERSION,
  versionedLine,
  versionOf,
  withoutVersion,
} from '../files/state-file.ts';
import { runInSlices, type Steps } from '../time-slices.ts';
import { repeat } from '../timers.ts';
import type { Stores } from './stores.ts';
import type { Unsaved, Writer } from './writer.ts';

/**
 * The file is compacted once it exceeds a threshold. The threshold is this many bytes plus twice the size that the file
 * had after the last rewrite.
 */
const MIN_SLACK_BYTES = 1 << 20;
/** The most that a rewrite keeps. The rest of `MAX_STATE_FILE_BYTES` is for appended lines, so that rewrites stay rare. */
export const MAX_KEPT_BYTES = 0.75 * MAX_STATE_FILE_BYTES;
/**
 * Maximum data queued for a slow disk, unless a rewrite would write more. Further lines are dropped, and the file is
 * rewritten when the disk recovers.
 */
const MAX_PENDING_BYTES = 4 << 20;
/** The start of every line. */
const LINE_START = '{"version":';
/** A longer incomplete line held more than the last change. After a rewrite, one line can be a handler's whole list. */
const MAX_TORN_LENGTH = 4_096;
/** How often an idle file is checked for changes by other programs, such as logrotate. */
const POLL_MS = 2_000;
/** Only the agent's user may read the file, because records can contain the output of handlers. */
const FILE_MODE = 0o600;

export interface RecordStore<T> {
  /**
   * The stored records, oldest first. Never throws.
   * @param all returns every record that is to be kept, whenever the file must be rewritten. Beyond `MAX_KEPT_BYTES`, the
   *   records with the lowest IDs are left out.
   */
  load(all: () => readonly T[]): readonly T[];
  /** Adds a record, or replaces the record that has the same id. Resolves at once while the disk is failing. */
  save(record: T): Promise<unknown>;
  /** Accepts no more records, and resolves after the last write. A stalled disk delays that indefinitely. */
  close(): Promise<void>;
}

/** The part of `Stores` that a record file uses to retry and report its writes, and to survive `reeve restart`. */
export type RecordStores = Pick<Stores, 'writer' | 'carry' | 'files'>;

export interface RecordFileOptions<T> {
  readonly path: string;
  /** The phrase that names the file in messages, such as `record of handler runs`. */
  readonly what: string;
  readonly isRecord: (json: unknown) => json is T;
  /** True if each appended record must survive a power loss. */
  readonly isDurable?: boolean;
  /** True if handlers depend on the records, so that `health` must report their loss. */
  readonly isEssential?: boolean;
  /** True if the records that the file has at the start must be ignored. */
  readonly startsEmpty?: boolean;
  readonly stores: RecordStores;
  /** Logs a warning, given as a full sentence. */
  readonly warn: (text: string) => void;
}

/** Keeps the records of an agent without a state directory through `reeve restart`. */
export function carriedRecords<T>(
  options: Pick<RecordFileOptions<T>, 'path' | 'isRecord' | 'stores'>,
): RecordStore<T> {
  return { load: (all) => carry(options, all), save: async () => undefined, close: async () => undefined };
}

/** Passes `unsaved` to the next process of a restart, and returns the records that the previous process has passed. */
function carry<T>(
  { path, isRecord, stores }: Pick<RecordFileOptions<T>, 'path' | 'isRecord' | 'stores'>,
  unsaved: () => readonly T[] | undefined,
): readonly T[] {
  const carried = stores.carry(`unsaved-${basename(path)}`, unsaved);
  return Array.isArray(carried) ? carried.filter(isRecord) : [];
}

/** What identifies the file's content. A missing file has no inode. */
interface Identity {
  readonly ino?: number | undefined;
  readonly size: number;
}

/**
 * Stores records in a JSON Lines file. If two lines have the same id, the later line wins. A truncated or invalid line
 * is skipped. After a failed write, or after another program has moved, replaced or truncated the file, the file is
 * rewritten with all records.
 */
export class RecordFile<T extends { readonly id: number }> implements RecordStore<T> {
  readonly #options: RecordFileOptions<T>;
  readonly #writer: Writer;
  readonly #closed = new AbortController();
  #file: FileHandle | undefined;
  #all: () => readonly T[] = () => [];
  #pending = '';
  /** The write that will take `#pending`. */
  #queued: Promise<unknown> | undefined;
  /** The file as this process has left it. */
  #known: Identity = { size: 0 };
  #keptBytes = 0;
  #isStale = false;
  #isNewer = false;
  #isFailing = false;
  /** True if the last rewrite has left out records. */
  #isCut = false;
  /** True until the damaged file that the start has found is kept. */
  #needsCopy = false;

  constructor(options: RecordFileOptions<T>) {
    const { path, what, stores } = options;
    this.#options = options;
    const consequence = 'new entries would be lost in a crash';
    this.#writer = stores.writer(path, { what: 'state', subject: `the ${what}`, consequence });
  }

  load(all: () => readonly T[]): readonly T[] {
    this.#all = all;
    const isUnsaved = (): boolean => this.#writer.isPending || this.#isNewer;
    const inherited = carry(this.#options, () => (isUnsaved() ? all() : undefined));
    const records = new Map([...this.#read(), ...inherited].map((record) => [record.id, record]));
    if (inherited.length > 0) {
      this.#isStale = true;
      void this.#queue();
    }
    repeat(() => this.#poll(), POLL_MS, this.#closed.signal);
    return [...records.values()].sort((a, b) => a.id - b.id);
  }

  save(record: T): Promise<unknown> {
    if (this.#closed.signal.aborted) return Promise.resolve();
    const line = versionedLine(record);
    const maxPending = Math.max(MAX_PENDING_BYTES, this.#keptBytes);
    if (this.#pending.length + line.length > maxPending) this.#isStale = true;
    else this.#pending += line;
    return this.#writeSoon();
  }

  /** Replaces the file with the records that are to be kept. Resolves as `save` does. */
  rewrite(): Promise<unknown> {
    this.#isStale = true;
    return this.#writeSoon();
  }

  /** Makes the saved records survive a power loss. Later records do not wait for that. Never rejects. */
  async sync(): Promise<void> {
    if (this.#isFailing) return;
    await this.#writer.flush();
    await this.#file?.datasync().catch(() => this.rewrite());
  }

  /** See `Writer.whyUnsaved`. */
  whyUnsaved(): Promise<Unsaved> {
    return this.#writer.whyUnsaved();
  }

  #writeSoon(): Promise<unknown> {
    // Each attempt after a failure rewrites the whole file, so the attempts are left to the writer's timer.
    const queued = this.#isFailing ? undefined : this.#queue();
    return queued === undefined || this.#writer.failure !== undefined ? Promise.resolve() : queued;
  }

  async close(): Promise<void> {
    this.#closed.abort();
    this.#poll();
    await this.#writer.flush();
    await this.#closeFile();
  }

  #read(): readonly T[] {
    const { path, what, isRecord, warn } = this.#options;
    this.#known = identityOf(path);
    const { text, values, error } = this.#readLines();
    if (error !== undefined) {
      warn(`The ${what} cannot be read, so it starts empty: ${error}`);
      this.#isStale = true;
      this.#reportDamage(`could not be read (${error})`);
      return [];
    }
    if (this.#isNewer) return [];
    if (this.#options.startsEmpty) {
      this.#isStale ||= text !== '';
      return [];
    }
    const records = values.map(withoutVersion).filter(isRecord);
    const lost = values.length - records.length;
    if (lost > 0) warn(`The ${what} '${path}' has ${lost} invalid lines, which are skipped`);
    // If the file's last line has no newline, the next line must not be appended directly to that line.
    this.#isStale ||= lost > 0 || (text !== '' && !text.endsWith('\n'));
    this.#reportDamage(lost > Number(endsInTornLine(text)) ? 'was damaged' : undefined);
    return records;
  }

  /**
   * The copy of a damaged file keeps the warning through restarts, until the operator deletes it.
   * @param why undefined if the file is intact now
   */
  #reportDamage(why: string | undefined): void {
    const { path, what, stores, isEssential } = this.#options;
    if (!isEssential) return;
    const copy = this.#copyPath;
    const text = `the ${what} in '${path}' ${why ?? 'was damaged or unreadable at an earlier start'}, so it may be incomplete`;
    const next = `check that this host's handlers have done their work, and then delete '${copy}', which has the old content`;
    this.#needsCopy = why !== undefined;
    if (this.#needsCopy) void this.#queue();
    else if (!existsSync(copy)) return;
    stores.files.report(copy, { text, next }, () => this.#needsCopy || existsSync(copy));
  }

  get #copyPath(): string {
    return `${this.#options.path}.damaged`;
  }

  /** Also checks the format version. If the file is unreadable, the result of the previous check stays. */
  #readLines(): { text: string; values: readonly unknown[]; error?: string } {
    const { path, stores } = this.#options;
    try {
      const text = readFile(path, MAX_STATE_FILE_BYTES)?.bytes.toString('utf8') ?? '';
      const values = text.split('\n').flatMap((line) => (line === '' ? [] : [jsonIn(line)]));
      const version = values.reduce<number>((highest, value) => Math.max(highest, versionOf(value)), 0);
      this.#isNewer = version > STATE_VERSION;
      if (this.#isNewer) stores.files.reportNewer(path, version, () => this.#isNewer && existsSync(path));
      return { text, values };
    } catch (error) {
      return { text: '', values: [], error: messageOf(error) };
    }
  }

  #poll(): void {
    if (!this.#writer.isPending && this.#noticeChange()) void this.#queue();
  }

  /** Returns true, and arranges for a rewrite, if the file is not as this process has left it. */
  #noticeChange(): boolean {
    const now = identityOf(this.#options.path);
    if (now.ino === this.#known.ino && now.size === this.#known.size) return false;
    this.#known = now;
    // After a failure, the change is usually a partial line, and reading the whole file would be wasted.
    if (!this.#isFailing) this.#readLines();
    this.#isStale = true;
    return true;
  }

  #queue(): Promise<unknown> {
    this.#queued ??= this.#writer.write((signal) => this.#write(signal));
    return this.#queued;
  }

  async #write(signal: AbortSignal): Promise<void> {
    // Batches all records from one turn of the event loop, such as the end of one run and the start of the next.
    await new Promise((resolve) => setImmediate(resolve));
    const bytes = Buffer.from(this.#pending);
    this.#pending = '';
    this.#queued = undefined;
    this.#noticeChange();
    if (this.#isNewer) return;
    const limit = Math.min(MIN_SLACK_BYTES + 2 * this.#keptBytes, MAX_STATE_FILE_BYTES);
    try {
      if (this.#isStale || this.#known.size + bytes.length > limit) await this.#rewrite(signal);
      else await this.#append(bytes);
    } catch (error) {
      this.#isStale = true;
      this.#isFailing = true;
      throw error;
    }
    this.#isFailing = false;
    if (this.#pending !== '') void this.#queue();
  }

  async #append(bytes: Buffer): Promise<void> {
    let { ino, size } = this.#known;
    if (this.#file === undefined) {
      this.#file = await openToAppend(this.#options.path);
      ino ??= fstatSync(this.#file.fd).ino;
    }
    await this.#file.appendFile(bytes);
    this.#known = { ino, size: size + bytes.length };
    if (this.#options.isDurable) await this.#file.datasync();
  }

  async #rewrite(signal: AbortSignal): Promise<void> {
    const { path } = this.#options;
    this.#isStale = false;
    const records = this.#all();
    const lines = await runInSlices(newestLines(records));
    this.#reportCut(lines.length < records.length);
    const bytes = Buffer.from(lines.join(''));
    await this.#closeFile();
    await makePrivateDirectory(dirname(path));
    if (this.#needsCopy && !signal.aborted) await keepDamaged(path, this.#copyPath);
    this.#needsCopy = false;
    await replaceFile(path, bytes, FILE_MODE, signal);
    this.#known = { ino: identityOf(path).ino, size: bytes.length };
    this.#keptBytes = bytes.length;
  }

  #reportCut(isCut: boolean): void {
    const { path, what, stores, warn, isEssential } = this.#options;
    const isNew = isCut && !this.#isCut;
    this.#isCut = isCut;
    if (!isNew) return;
    const text = `${what} in '${path}' exceeds ${MAX_KEPT_BYTES >> 20} MiB, so the next start will lack its oldest entries`;
    warn(`The ${text}`);
    if (isEssential)
      stores.files.report(
        `${path} size`,
        { text: `the ${text}`, next: 'configure fewer handlers' },
        () => this.#isCut,
      );
  }

  async #closeFile(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close().catch(() => undefined);
  }
}

/** Returns the lines of the newest records that fit in a rewritten file, oldest first. */
function* newestLines(records: readonly { readonly id: number }[]): Steps<string[]> {
  const lines: string[] = [];
  let bytes = 0;
  for (const record of records.toSorted((a, b) => b.id - a.id)) {
    const line = versionedLine(record);
    bytes += Buffer.byteLength(line);
    if (bytes > MAX_KEPT_BYTES) break;
    lines.push(line);
    yield;
  }
  return lines.reverse();
}

/** True if the last line is an append that a power loss has interrupted. Its unwritten part may read as zeros. */
function endsInTornLine(text: string): boolean {
  const last = text.slice(text.lastIndexOf('\n') + 1);
  if (last.length > MAX_TORN_LENGTH || text.startsWith('\0')) return false;
  const [start = ''] = last.slice(0, LINE_START.length).split('\0');
  return last !== '' && LINE_START.startsWith(start) && jsonIn(last) === undefined;
}

function identityOf(path: string): Identity {
  try {
    const { ino, size } = statSync(path, { throwIfNoEntry: false }) ?? { ino: undefined, size: 0 };
    return { ino, size };
  } catch {
    return { size: 0 };
  }
}
