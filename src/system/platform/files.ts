import type { HealthProblem } from '../../api/health.ts';
import * as s from '../../api/schema.ts';
import { decodeBase64, encodeBase64 } from '../../base/base64.ts';
import { bytesOfText, NO_BYTES, textOfBytes } from '../../base/bytes.ts';
import { messageOf } from '../../base/errors.ts';
import { jsonIn } from '../../base/text.ts';
import { tryOr } from '../../base/try-or.ts';
import {
  MAX_STATE_FILE_BYTES,
  STATE_VERSION,
  versionedLine,
  versionOf,
  withoutVersion,
} from '../files/state-file.ts';
import type { Disk } from './disk.ts';
import type { Unsaved, WriteReport, Writer } from './writer.ts';

const NEWER = 'a newer release wrote the file';

/** The writes that a restart passes to the next process. A file without `base64` is to be removed. */
const UNSAVED_FILES = s.list(
  s.object({
    name: s.text,
    base64: s.optional(s.text),
    report: s.object({ what: s.text, subject: s.text, consequence: s.text }),
  }),
);

/** The content of a JSON state file, or the reason why the file cannot be used. */
export type JsonFile<T> =
  { readonly value: T } | { readonly reason: string; readonly newerVersion?: number | undefined };

export interface FilesParts {
  readonly disk: Disk | undefined;
  readonly writer: (path: string, report: WriteReport) => Writer;
  readonly warn: (text: string) => void;
}

interface PendingFile {
  readonly writer: Writer;
  readonly report: WriteReport;
  bytes: Uint8Array | undefined;
}

/**
 * Named files in the state directory, for a feature that has a file for each run or each renderer. Reads return the
 * latest write even if it is not on disk yet, and `reeve restart` passes such writes to the next process. Without a state
 * directory, the files exist only in memory.
 */
export class StateFiles {
  readonly #parts: FilesParts;
  readonly #pending = new Map<string, PendingFile>();
  /** The files that the agent cannot use in full, by path. */
  readonly #reported = new Map<string, { problem: HealthProblem; persists: () => boolean }>();

  /** @param inherited the result of `restartState` in the previous process */
  constructor(parts: FilesParts, inherited: unknown) {
    this.#parts = parts;
    for (const { name, base64, report } of s.parse(UNSAVED_FILES, inherited) ?? [])
      void this.write(name, base64 === undefined ? undefined : decodeBase64(base64), report);
  }

  /** The path of a file, for messages. */
  pathOf(name: string): string {
    const { disk } = this.#parts;
    return disk === undefined ? name : `${disk.path.replace(/\/$/, '')}/${name}`;
  }

  /** Returns undefined if the file does not exist. Throws if the file cannot be read. */
  read(name: string): Uint8Array | undefined {
    const pending = this.#pending.get(name);
    return pending === undefined ? this.#parts.disk?.read(name) : pending.bytes;
  }

  /** Returns undefined if the file does not exist. `parse` returns undefined for invalid content. Never throws. */
  readJson<T>(name: string, parse: (json: unknown) => T | undefined): JsonFile<T> | undefined {
    const found = parseFile(() => this.read(name), parse);
    const version = newerVersionOf(found);
    if (version !== undefined)
      this.reportNewer(this.pathOf(name), version, () => isNewer(this.#parts.disk, name));
    return found;
  }

  /** Warns once about a file that a newer release wrote. `health` reports the file while `isStillNewer` is true. */
  reportNewer(path: string, version: number, isStillNewer: () => boolean): void {
    if (this.#reported.has(path)) return;
    const text = `state file '${path}' has format version ${version}, but this release supports only version ${STATE_VERSION}; the agent leaves the file untouched and does not keep this state across restarts`;
    const next =
      'install the newer release that wrote the file, or move the file away and restart the agent to discard the saved state';
    this.#parts.warn(`The ${text}. To fix this, ${next}`);
    this.report(path, { text, next }, isStillNewer);
  }

  /** Makes `health` warn about a file while `persists` is true. */
  report(path: string, advice: { text: string; next: string }, persists: () => boolean): void {
    this.#reported.set(path, { problem: { what: 'state', severity: 'warning', ...advice }, persists });
  }

  problems(): Map<string, HealthProblem> {
    for (const [path, { persists }] of this.#reported) if (!persists()) this.#reported.delete(path);
    return new Map([...this.#reported].map(([path, { problem }]) => [path, problem]));
  }

  /** Returns the sorted names of the entries in a directory. Throws if the directory cannot be read. */
  list(directory: string): readonly string[] {
    const names = new Set(this.#parts.disk?.list(directory));
    for (const [name, { bytes }] of this.#pending) {
      if (!name.startsWith(`${directory}/`)) continue;
      names[bytes === undefined ? 'delete' : 'add'](name.slice(directory.length + 1));
    }
    return [...names].sort();
  }

  /**
   * Replaces a file, or removes it if `bytes` is undefined. Resolves as `Writer.write` does. A failed write is retried,
   * so a caller that gives up after a failure must write what is true instead. Different files are written in any order.
   */
  write(name: string, bytes: Uint8Array | undefined, report: WriteReport): Promise<Unsaved> {
    const { disk, writer } = this.#parts;
    const file = this.#pending.get(name) ?? { writer: writer(this.pathOf(name), report), report, bytes };
    file.bytes = bytes;
    this.#pending.set(name, file);
    if (disk === undefined) return Promise.resolve(undefined);
    return file.writer.write(async (signal) => {
      await writeUnlessNewer(disk, name, bytes, signal);
      // Without this check, a newer write that is waiting would become invisible to reads.
      if (!file.writer.hasNewer) this.#pending.delete(name);
    });
  }

  writeJson(name: string, json: object, report: WriteReport): Promise<Unsaved> {
    return this.write(name, jsonBytes(json), report);
  }

  /** True if the latest write of the file is not on disk. */
  isPending(name: string): boolean {
    return this.#pending.has(name);
  }

  /** See `Writer.whyUnsaved`. */
  async whyUnsaved(name: string): Promise<Unsaved> {
    return this.#pending.get(name)?.writer.whyUnsaved();
  }

  restartState(): s.Infer<typeof UNSAVED_FILES> {
    return [...this.#pending].map(([name, { bytes, report }]) => ({
      name,
      report,
      ...(bytes !== undefined && { base64: encodeBase64(bytes) }),
    }));
  }
}

export function jsonBytes(json: object): Uint8Array {
  return bytesOfText(versionedLine(json));
}

export function parseFile<T>(
  read: () => Uint8Array | undefined,
  parse: (json: unknown) => T | undefined,
): JsonFile<T> | undefined {
  try {
    const bytes = read();
    if (bytes === undefined) return undefined;
    const json = jsonIn(textOfBytes(bytes));
    const version = versionOf(json);
    if (version > STATE_VERSION) return { reason: NEWER, newerVersion: version };
    const value = parse(withoutVersion(json));
    return value === undefined ? { reason: 'the file is damaged' } : { value };
  } catch (error) {
    return { reason: messageOf(error) };
  }
}

function newerVersionOf(file: JsonFile<unknown> | undefined): number | undefined {
  return file !== undefined && 'reason' in file ? file.newerVersion : undefined;
}

const OWN_START = `{"version":${STATE_VERSION},`;

function isNewer(disk: Disk | undefined, name: string): boolean {
  const bytes = name.endsWith('.json') ? tryOr(() => disk?.read(name), undefined) : undefined;
  // This release writes its version first, so its own files need not be parsed.
  if (textOfBytes(bytes?.subarray(0, OWN_START.length) ?? NO_BYTES) === OWN_START) return false;
  return newerVersionOf(parseFile(() => bytes, Boolean)) !== undefined;
}

/**
 * Replaces or removes a file, but never a JSON file that a newer release wrote. The version is checked before each write,
 * because the file may have been restored or become readable.
 */
export async function writeUnlessNewer(
  disk: Disk,
  name: string,
  bytes: Uint8Array | undefined,
  signal: AbortSignal,
  isReserved = false,
): Promise<void> {
  if (isNewer(disk, name)) throw new Error(NEWER);
  if (bytes !== undefined && bytes.length > MAX_STATE_FILE_BYTES)
    throw new Error(
      `it would exceed ${MAX_STATE_FILE_BYTES >> 20} MiB, and the next start could not read it`,
    );
  await (bytes === undefined ? disk.remove(name) : disk.write(name, bytes, signal, isReserved));
}
