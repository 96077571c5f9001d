import { MAX_SETTINGS, MAX_SETTINGS_BYTES, SETTING_KEY, SETTING_KEY_RULE } from '../../../api/settings.ts';
import { asBuffer } from '../../../base/bytes.ts';
import { CodedError } from '../../../base/errors.ts';
import type { Millis } from '../../../base/machine.ts';
import type { Random } from '../../../base/random.ts';
import { Copy, type Entry, MAX_WRITERS, merge, sizeOf, totalSize } from './copy.ts';
import {
  isText,
  labelOf,
  MAX_NODE_BYTES,
  MAX_USER_BYTES,
  MAX_WALL_CLOCK,
  type SavedCopy,
  type SyncMessage,
} from './messages.ts';

/**
 * Tombstones expire after this time. A member discards its copy if the copy's age lags behind a peer's age by more than
 * this time.
 */
export const RETENTION_MS: Millis = 30 * 24 * 3_600_000;

/** A copy whose content does not change is saved this often per retention period (hourly), to keep its age accurate. */
const AGE_SAVES_PER_RETENTION = 30 * 24;

const WRITER_ID_BYTES = 9;

export interface Write {
  readonly key: string;
  /** Undefined if the key is to be deleted. */
  readonly value: string | undefined;
  readonly by: string;
  /** This member's wall clock, in milliseconds since 1970. */
  readonly at: number;
}

export interface CopyChange {
  readonly before: Copy;
  readonly after: Copy;
  /** The values that a merge dropped because of the hard limits. */
  readonly evicted: readonly Entry[];
  /**
   * Set if the copy was discarded as out of date. Lists the writes that are lost because the peer had never seen those
   * writes.
   */
  readonly discarded?: readonly Entry[] | undefined;
}

export interface ReplicaParts {
  readonly self: string;
  readonly random: Random;
  /** Replaces `RETENTION_MS`, so that a simulation can cover several retention periods. */
  readonly retentionMs?: Millis | undefined;
  /** Begins to store the copy and its age. */
  save(): void;
  changed(change: CopyChange): void;
}

/**
 * Holds this member's copy and the age of that copy. The age counts only the time during which the copy was in contact
 * with other members. The age therefore stands still while the member is switched off or isolated, and while the whole
 * cluster is switched off. Wall clocks have no influence on the age.
 */
export class Replica {
  readonly #parts: ReplicaParts;
  readonly #maxContactGapMs: Millis;
  readonly #retentionMs: Millis;
  #copy: Copy;
  #age: Millis;
  #savedAge: Millis;
  #contactAt: Millis | undefined;
  /**
   * Each process gets a new writer ID, so that a restored backup or a cloned disk never reuses a write's sequence
   * number.
   */
  #writer: { readonly id: string; seq: number } | undefined;
  #lastWrite: SyncMessage['write'];

  /** @param maxContactGapMs the maximum time by which one contact with a peer advances the age */
  constructor(parts: ReplicaParts, saved: SavedCopy | undefined, maxContactGapMs: Millis) {
    this.#parts = parts;
    this.#maxContactGapMs = maxContactGapMs;
    this.#retentionMs = parts.retentionMs ?? RETENTION_MS;
    this.#copy = saved?.copy ?? Copy.EMPTY;
    this.#age = saved?.age ?? 0;
    this.#savedAge = this.#age;
  }

  get copy(): Copy {
    return this.#copy;
  }

  get age(): Millis {
    return this.#age;
  }

  /** Empty if this process has not written yet. */
  get writerId(): string {
    return this.#writer?.id ?? '';
  }

  /** This member's latest write, if the copy has not changed since that write. */
  get lastWrite(): SyncMessage['write'] {
    return this.#lastWrite;
  }

  /** @throws CodedError `ERR_SETTING_INVALID`, `ERR_SETTING_LIMIT` or `ERR_SETTING_UNKNOWN`; nothing changes then */
  write(write: Write): Entry {
    const before = this.#copy;
    refuseInvalid(before, write);
    const { key, value } = write;
    const { random, self } = this.#parts;
    this.#writer ??= { id: asBuffer(random.bytes(WRITER_ID_BYTES)).toString('base64url'), seq: 0 };
    this.#writer.seq += 1;
    const at = Math.min(Math.max(Math.floor(write.at), 0), MAX_WALL_CLOCK);
    // Each key has its own logical clock, so a wall clock that is far ahead does not affect the order of other keys.
    const previous = before.entries.get(key)?.clock ?? before.floor;
    const entry: Entry = {
      key,
      ...(value !== undefined && { value }),
      writer: this.#writer.id,
      seq: this.#writer.seq,
      clock: Math.min(Math.max(at, previous + 1), Number.MAX_SAFE_INTEGER),
      at,
      age: this.#age,
      node: labelOf(self, MAX_NODE_BYTES),
      by: labelOf(write.by, MAX_USER_BYTES),
    };
    this.#commit(before.with(entry));
    this.#lastWrite = { base: before.digest, entry };
    return entry;
  }

  /** Applies the content of a peer's message. */
  receive(now: Millis, { digest, age, write, copy }: SyncMessage): void {
    this.#advanceAge(now);
    const own = this.#copy;
    if (digest === own.digest) this.#adopt(own, age);
    else if (write?.base === own.digest) this.#adopt(own.with(write.entry), age);
    else if (copy !== undefined) this.#merge(copy, age);
  }

  #merge(theirs: Copy, age: Millis): void {
    const own = this.#copy;
    if (Math.abs(age - this.#age) <= this.#retentionMs || !haveCommonHistory(own, theirs)) {
      const { copy, evicted } = merge(own, theirs);
      this.#adopt(copy, age, { evicted });
    } else if (age > this.#age) {
      // This copy is too old to merge. A write that only this copy has may have been overridden by a deletion whose
      // tombstone has expired.
      const discarded = [...own.entries.values()].filter((entry) => !theirs.hasSeen(entry));
      // A new writer ID is needed. Another write with the old ID would make peers treat the discarded writes as seen.
      this.#writer = undefined;
      this.#adopt(theirs, age, { discarded });
    }
  }

  #advanceAge(now: Millis): void {
    if (this.#copy.isEmpty) return;
    const gapMs = Math.floor(now) - (this.#contactAt ?? Math.floor(now));
    this.#contactAt = Math.floor(now);
    this.#age = Math.min(this.#age + Math.min(gapMs, this.#maxContactGapMs), Number.MAX_SAFE_INTEGER);
  }

  /**
   * Replaces the copy after an exchange, and raises the age to the peer's `age`. `copy` must include all writes that the
   * peer has.
   */
  #adopt(copy: Copy, age: Millis, notes?: Partial<CopyChange>): void {
    if (copy.isEmpty) return;
    this.#age = Math.max(this.#age, age);
    this.#commit(copy.withoutTombstonesUpTo(this.#age - this.#retentionMs), notes);
  }

  #commit(after: Copy, notes?: Partial<CopyChange>): void {
    const before = this.#copy;
    const isChanged = after.digest !== before.digest;
    if (!isChanged && this.#age - this.#savedAge < this.#retentionMs / AGE_SAVES_PER_RETENTION) return;
    if (isChanged) {
      this.#copy = after;
      this.#lastWrite = undefined;
    }
    this.#savedAge = this.#age;
    this.#parts.save();
    if (isChanged) this.#parts.changed({ before, after, evicted: [], ...notes });
  }
}

/**
 * True if the copies share a writer. Copies from clusters that were separate until now share no writer, and their ages
 * cannot be compared. The result is also true if either version vector is full, because a full vector may have dropped
 * the shared writers.
 */
function haveCommonHistory(a: Copy, b: Copy): boolean {
  if (a.isEmpty || b.isEmpty) return false;
  const isFull = Math.max(a.writers.size, b.writers.size) === MAX_WRITERS;
  return isFull || [...a.writers.keys()].some((id) => b.writers.has(id));
}

function refuseInvalid(copy: Copy, { key, value }: Write): void {
  if (!SETTING_KEY.test(key)) {
    const shown = JSON.stringify(key.slice(0, 140));
    throw new CodedError('ERR_SETTING_INVALID', `${shown} is not a valid key: ${SETTING_KEY_RULE}`);
  }
  const old = copy.entries.get(key);
  if (value === undefined) {
    if (old !== undefined) return;
    throw new CodedError('ERR_SETTING_UNKNOWN', `'${key}' is not set; 'reeve setting list' shows all keys`);
  }
  if (!isText(value)) {
    throw new CodedError(
      'ERR_SETTING_INVALID',
      `the value of '${key}' contains a control character or is not valid UTF-8; encode binary data as base64`,
    );
  }
  const { live } = copy;
  if (old?.value === undefined && live.length >= MAX_SETTINGS) {
    throw new CodedError(
      'ERR_SETTING_LIMIT',
      `cannot add '${key}', because the limit of ${MAX_SETTINGS} keys is reached; delete keys that are no longer needed`,
    );
  }
  // If a merge has left the copy above the limit, a write that does not enlarge the copy is still allowed.
  const growth = sizeOf({ key, value }) - (old === undefined ? 0 : sizeOf(old));
  const total = totalSize(live) + growth;
  if (growth > 0 && total > MAX_SETTINGS_BYTES) {
    throw new CodedError(
      'ERR_SETTING_LIMIT',
      `with this value of '${key}', all keys and values would take ${total} bytes, but the limit is ${MAX_SETTINGS_BYTES}; shorten the value or delete other keys`,
    );
  }
}
