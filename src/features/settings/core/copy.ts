// One member's copy of the settings, and the rules that merge two copies (docs/protocol/settings.md). A copy is a
// last-writer-wins map with a version vector. Copies are immutable.

import { MAX_SETTINGS, MAX_SETTINGS_BYTES } from '../../../api/settings.ts';
import { bytesOfText } from '../../../base/bytes.ts';
import type { Millis } from '../../../base/machine.ts';
import { compareText } from '../../../base/text.ts';
import { digestOf } from '../../../wire/digest.ts';

/**
 * Concurrent writes can exceed the limits that `set` enforces. A merged copy is therefore allowed to reach twice those
 * limits.
 */
export const MAX_MERGED_SETTINGS = 2 * MAX_SETTINGS;
export const MAX_MERGED_BYTES = 2 * MAX_SETTINGS_BYTES;
export const MAX_TOMBSTONES = 1_024;
/** This limit exceeds the maximum number of entries, so the writer of an existing entry is never forgotten. */
export const MAX_WRITERS = 4_096;

/** The latest write of one key. An entry without a value is a tombstone, which records a deletion. */
export interface Entry {
  readonly key: string;
  readonly value?: string;
  /** The ID of the agent process that made the write. That process numbers its writes in `seq`, starting at 1. */
  readonly writer: string;
  readonly seq: number;
  /**
   * The hybrid logical clock. Its value is the writer's wall clock, raised if necessary to exceed the clock of the
   * key's previous write.
   */
  readonly clock: number;
  /** The writer's wall clock, in milliseconds since 1970. */
  readonly at: number;
  /** The age that the writer's copy had when the write was made. The expiry of a tombstone is measured from this age. */
  readonly age: Millis;
  readonly node: string;
  readonly by: string;
}

/** One element of the version vector. The copy has seen all writes of this writer up to `seq`. */
export interface Writer {
  readonly id: string;
  readonly seq: number;
  /** The wall-clock time of the write with the number `seq`. */
  readonly at: number;
}

export interface CopyContent {
  readonly entries: readonly Entry[];
  readonly writers: readonly Writer[];
  /**
   * The highest clock of any entry that has expired or was evicted. When a key without an entry is written, the write
   * gets a clock above this value.
   */
  readonly floor: number;
}

export class Copy {
  static readonly EMPTY = new Copy({ entries: [], writers: [], floor: 0 });

  /** Sorted by key. */
  readonly entries: ReadonlyMap<string, Entry>;
  readonly writers: ReadonlyMap<string, Writer>;
  readonly floor: number;
  #digest: string | undefined;

  constructor({ entries, writers, floor }: CopyContent) {
    this.entries = new Map(entries.toSorted((a, b) => compareText(a.key, b.key)).map((e) => [e.key, e]));
    this.writers = new Map(writers.toSorted((a, b) => compareText(a.id, b.id)).map((w) => [w.id, w]));
    this.floor = floor;
  }

  /** True if this copy has never seen a write. A copy in which every key was deleted is not empty. */
  get isEmpty(): boolean {
    return this.writers.size === 0;
  }

  get content(): CopyContent {
    return { entries: [...this.entries.values()], writers: [...this.writers.values()], floor: this.floor };
  }

  /** Two copies have the same digest if they have the same entries and have seen the same writes. */
  get digest(): string {
    if (this.#digest !== undefined) return this.#digest;
    const entries = [...this.entries.values()].map(({ writer, seq }) => `${writer}:${seq}`);
    const writers = [...this.writers.values()].map(({ id, seq }) => `${id}:${seq}`);
    this.#digest = digestOf(bytesOfText(`${entries.join()} ${writers.join()} ${this.floor}`));
    return this.#digest;
  }

  /** The entries that have a value, sorted by key. */
  get live(): readonly Entry[] {
    return [...this.entries.values()].filter(({ value }) => value !== undefined);
  }

  hasSeen({ writer, seq }: Entry): boolean {
    return this.seqOf(writer) >= seq;
  }

  /** The number of the writer's last write that this copy has seen, or 0. */
  seqOf(writer: string): number {
    return this.writers.get(writer)?.seq ?? 0;
  }

  /**
   * True if this copy has seen the write and no longer contains the write, because the write was replaced or deleted.
   */
  hasDropped(entry: Entry): boolean {
    const own = this.entries.get(entry.key);
    return this.hasSeen(entry) && (own?.writer !== entry.writer || own.seq !== entry.seq);
  }

  /** Returns a new `Copy` with the given write applied. The writer must have had exactly the current settings. */
  with(entry: Entry): Copy {
    const { writer: id, seq, at } = entry;
    const { entries, writers, floor } = this.content;
    return bounded({
      entries: [...entries.filter(({ key }) => key !== entry.key), entry],
      writers: [...writers.filter((writer) => writer.id !== id), { id, seq, at }],
      floor,
    }).copy;
  }

  /** Removes the tombstones whose `age` is at most the given age. */
  withoutTombstonesUpTo(age: Millis): Copy {
    const { content } = this;
    const expired = content.entries.filter((entry) => entry.value === undefined && entry.age <= age);
    return expired.length === 0 ? this : new Copy(without(content, expired));
  }
}

export interface Merged {
  readonly copy: Copy;
  /** The values that were dropped because the merged copy would have exceeded its limits. */
  readonly evicted: readonly Entry[];
}

/**
 * Merges two copies. An entry that the other copy has dropped stays dropped, even if the tombstone no longer exists. If
 * a key has two concurrent writes, the later write wins.
 */
export function merge(a: Copy, b: Copy): Merged {
  const entries = new Map<string, Entry>();
  const writers = new Map<string, Writer>();
  const add = (own: Copy, other: Copy): void => {
    for (const entry of own.entries.values()) {
      if (other.hasDropped(entry)) continue;
      const rival = entries.get(entry.key);
      if (rival === undefined || compareWrites(entry, rival) > 0) entries.set(entry.key, entry);
    }
    for (const writer of own.writers.values()) {
      if (writer.seq > (writers.get(writer.id)?.seq ?? 0)) writers.set(writer.id, writer);
    }
  };
  add(a, b);
  add(b, a);
  const floor = Math.max(a.floor, b.floor);
  return bounded({ entries: [...entries.values()], writers: [...writers.values()], floor });
}

/** Orders writes from the earliest to the latest. All members compute the same order. */
function compareWrites(a: Entry, b: Entry): number {
  return a.clock - b.clock || a.at - b.at || compareText(a.writer, b.writer) || a.seq - b.seq;
}

/** Returns the size of a key and its value in bytes, as counted for the size limit. A tombstone has the size 0. */
export function sizeOf({ key, value }: Pick<Entry, 'key' | 'value'>): number {
  return value === undefined ? 0 : key.length + Buffer.byteLength(value);
}

export function totalSize(entries: readonly Entry[]): number {
  return entries.reduce((sum, entry) => sum + sizeOf(entry), 0);
}

/**
 * Enforces the hard limits. The newest values are evicted first, because `set` would have refused those values if their
 * writers had known all other values. The oldest tombstones and the oldest writers are forgotten first.
 */
function bounded(content: CopyContent): Merged {
  const evicted: Entry[] = [];
  const tombstones: Entry[] = [];
  let keys = 0;
  let bytes = 0;
  for (const entry of content.entries.toSorted(compareWrites)) {
    if (entry.value === undefined) tombstones.push(entry);
    else if (keys === MAX_MERGED_SETTINGS || bytes + sizeOf(entry) > MAX_MERGED_BYTES) evicted.push(entry);
    else {
      keys += 1;
      bytes += sizeOf(entry);
    }
  }
  const forgotten = tombstones.sort((a, b) => a.age - b.age).slice(0, -MAX_TOMBSTONES);
  const kept = without(content, [...evicted, ...forgotten]);
  return { copy: new Copy({ ...kept, writers: newestWriters(kept) }), evicted };
}

function without({ entries, writers, floor }: CopyContent, removed: readonly Entry[]): CopyContent {
  const gone = new Set(removed);
  return {
    entries: entries.filter((entry) => !gone.has(entry)),
    writers,
    floor: removed.reduce((highest, { clock }) => Math.max(highest, clock), floor),
  };
}

function newestWriters({ entries, writers }: CopyContent): readonly Writer[] {
  if (writers.length <= MAX_WRITERS) return writers;
  const used = new Set(entries.map(({ writer }) => writer));
  return writers
    .toSorted((a, b) => +used.has(b.id) - +used.has(a.id) || b.at - a.at || compareText(a.id, b.id))
    .slice(0, MAX_WRITERS);
}
