import { type Stats, statSync } from 'node:fs';
import { jsonIn } from '../base/text.ts';
import { isSameFile, readFile } from './files.ts';

/**
 * The format version of reeve's state files. A JSON file stores the version in its `version` field. A JSON Lines file
 * has that field in every line. The version is a field and not a header line, because older releases ignore an unknown
 * field but would reject a header line. Raise the version only for a change that the previous release would misread.
 */
export const STATE_VERSION = 1;

/** The maximum size of a state file. The limit is large enough for a cluster with 100,000 members. */
export const MAX_STATE_FILE_BYTES = 64 << 20;

export interface NewerFile {
  readonly path: string;
  readonly version: number;
}

/**
 * The files that a newer release wrote, keyed by path. Each entry keeps the file's `stats`, so that an unchanged file
 * is not read again before each write.
 */
const newerFiles = new Map<string, NewerFile & { readonly stats: Stats }>();

/** Returns the state files that a newer release wrote. This process does not use those files. */
export function newerStateFiles(): readonly NewerFile[] {
  return [...newerFiles.values()].filter(({ path }) => statsOf(path) !== undefined);
}

/**
 * Describes a file that a newer release wrote, and how to fix the problem. The text appears in the log and in `health`.
 */
export function describeNewerFile({ path, version }: NewerFile): { text: string; next: string } {
  return {
    text: `state file '${path}' has format version ${version}, but this release supports only version ${STATE_VERSION}; the agent leaves the file untouched and does not keep this state across restarts`,
    next: 'install the newer release that wrote the file, or move the file away and restart the agent to discard the saved state',
  };
}

/** The format version of a JSON value. A missing version means the current format. */
export function versionOf(json: unknown): number {
  const version = Number((json as { readonly version?: unknown } | null | undefined)?.version);
  return Number.isNaN(version) ? STATE_VERSION : version;
}

export function versionedLine(content: object): string {
  return `${JSON.stringify({ version: STATE_VERSION, ...content })}\n`;
}

/** Reads a state file that holds one JSON value per line. If a newer release wrote the file, this release never uses it. */
export class LinesFile {
  readonly path: string;
  readonly #warn: (text: string) => void;

  /** @param warn called once if the file has a newer format version than this release supports */
  constructor(path: string, warn: (text: string) => void) {
    this.path = path;
    this.#warn = warn;
  }

  /**
   * Returns the file's text and the values in the file. The `version` field is removed from each value. A
   * value whose JSON is invalid appears as undefined in the list. Returns undefined if the file is missing or
   * from a newer release. Throws as `readFile` does.
   */
  read(): { readonly text: string; readonly values: readonly unknown[] } | undefined {
    const { path } = this;
    const found = readFile(path, MAX_STATE_FILE_BYTES);
    const wasNewer = newerFiles.delete(path);
    if (found === undefined) return undefined;
    const text = found.bytes.toString('utf8');
    const parts = text.split('\n').filter((line) => line !== '');
    const values = parts.map((part) => jsonIn(part));
    const version = values.reduce<number>((highest, value) => Math.max(highest, versionOf(value)), 0);
    if (version <= STATE_VERSION) return { text, values: values.map(withoutVersion) };
    newerFiles.set(path, { path, version, stats: found.stats });
    const { text: problem, next } = describeNewerFile({ path, version });
    if (!wasNewer) this.#warn(`The ${problem}. To fix this, ${next}`);
    return undefined;
  }

  /**
   * True if a newer release wrote the file. Rereads the file, because the file may have been restored or
   * become readable.
   */
  isNewer(): boolean {
    const known = newerFiles.get(this.path)?.stats;
    const now = known && statsOf(this.path);
    if (isSameFile(known, now) && known?.ctimeMs === now?.ctimeMs) return true;
    try {
      this.read();
    } catch {
      // If the file is unreadable, keep the result of the previous version check. A later write repairs the file or
      // reports the error.
    }
    return newerFiles.has(this.path);
  }
}

export function withoutVersion(json: unknown): unknown {
  if (typeof json !== 'object' || json === null || !('version' in json)) return json;
  const { version: _version, ...content } = json;
  return content;
}

function statsOf(path: string): Stats | undefined {
  try {
    return statSync(path);
  } catch {
    return undefined;
  }
}
