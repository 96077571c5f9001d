import { bytesOfText } from '../../base/bytes.ts';
import type { Counters } from '../../base/counters.ts';
import { messageOf } from '../../base/errors.ts';
import type { Millis } from '../../base/machine.ts';
import type { Trace, TraceLevel } from '../../base/trace.ts';
import { type Cancel, type Clock, within } from '../../platform/clock.ts';
import {
  isDeliveryLine,
  isEventLine,
  isLeaveLine,
  needsCompaction,
  SNAPSHOT_FAILED_SECONDS,
  type Snapshot,
  stamped,
} from '../../serf/snapshot/snapshot.ts';
import type { LineStore } from './disk.ts';

/**
 * The maximum number of queued lines. If more lines are waiting, the writer rewrites the whole file instead of
 * appending the lines. The value is Serf's buffer size (serf.md 15.1).
 */
export const MAX_SNAPSHOT_QUEUE = 2_048;

/** Lines about members are collected for at most this long and then written together (serf.md 16.2). */
const FLUSH_MS = 500;
/** The delay between a user event and the `fsync` that keeps a power failure from repeating the event. */
const EVENT_SYNC_MS = 500;
/** The backoff between attempts to rewrite the file (serf.md 16.3). */
const RETRY_MS = 30_000;
/** The maximum time that shutdown waits for a hung disk. */
const MAX_CLOSE_MS = 1_000;

export interface SnapshotWriterParts {
  readonly store: LineStore;
  /** The file's current content, which the writer keeps up to date. */
  readonly snapshot: Snapshot;
  readonly counters: Counters;
  readonly trace: Trace | undefined;
  readonly clock: Pick<Clock, 'now' | 'after'>;
  /** Returns the current unix time, in seconds. */
  readonly calendarSeconds: () => number;
}

/**
 * Writes snapshot lines in the background, so that the node never waits for the disk. A line that cannot be written
 * remains in the in-memory snapshot, and the whole file is rewritten once the disk accepts writes again.
 */
export class SnapshotWriter {
  readonly #parts: SnapshotWriterParts;
  #queue: string[] = [];
  /** True if some lines are neither in the file nor in the queue, so the file must be rewritten. */
  #isBehind = false;
  #needsSync = false;
  /**
   * True if the queue contains the Lamport time of an event or query. The queued lines are then written immediately,
   * because a handler is about to run.
   */
  #isUrgent = false;
  #isClosed = false;
  #flushedAt: Millis = Number.NEGATIVE_INFINITY;
  /** The earliest time at which the file may be rewritten again after a failure. */
  #rewriteFrom: Millis = Number.NEGATIVE_INFINITY;
  /**
   * The file's size after the last compaction. The writer tracks this size so that unusually long lines do not trigger
   * another compaction immediately.
   */
  #compactBytes = 0;
  #cancelWrite: Cancel | undefined;
  #hasUnsyncedEvent = false;
  /** Defined until the `fsync` for user events has finished. */
  #cancelSync: Cancel | undefined;
  #work: Promise<void> | undefined;

  constructor(parts: SnapshotWriterParts) {
    this.#parts = parts;
  }

  /** True while the file lacks lines and must be rewritten. */
  get isBehind(): boolean {
    return this.#isBehind;
  }

  /** Queues one line. This method never fails or blocks. */
  record(line: string): void {
    if (this.#isClosed) return;
    const { snapshot, counters, calendarSeconds } = this.#parts;
    const whole = stamped(line, calendarSeconds());
    snapshot.apply(whole);
    if (isLeaveLine(line)) this.#needsSync = true;
    if (isDeliveryLine(line)) this.#isUrgent = true;
    if (!this.#isBehind) this.#queue.push(whole);
    if (this.#queue.length > MAX_SNAPSHOT_QUEUE) {
      counters.add('snapshot-overflows');
      this.#fallBehind();
    }
    this.#arm();
  }

  /** Schedules a rewrite because the file is incomplete. */
  rewrite(): void {
    this.#fallBehind();
    this.#arm();
  }

  /** Flushes, syncs and closes the file. Stops waiting if the disk hangs. Never rejects. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#cancelWrite?.();
    this.#cancelSync?.();
    await within(this.#parts.clock, MAX_CLOSE_MS, this.#finish());
    this.#parts.store.abandon?.();
  }

  async #finish(): Promise<void> {
    await this.#work;
    this.#needsSync = true;
    await this.#step();
    await this.#parts.store
      .close()
      .catch((error: unknown) => this.#logError('Failed to close snapshot', error));
  }

  /** Sets the timer for the next write. An urgent write starts immediately, unless the file must be rewritten. */
  #arm(): void {
    if (this.#work !== undefined || this.#isClosed) return;
    if (this.#isUrgent && !this.#isBehind) {
      this.#cancelWrite?.();
      this.#run();
      return;
    }
    if (this.#cancelWrite !== undefined && !this.#needsSync) return;
    const waitMs = this.#dueAt() - this.#parts.clock.now();
    if (waitMs === Number.POSITIVE_INFINITY) return;
    this.#cancelWrite?.();
    this.#cancelWrite = this.#parts.clock.after(Math.max(0, waitMs), () => this.#run());
  }

  #dueAt(): Millis {
    if (this.#isBehind) return this.#rewriteFrom;
    if (this.#needsSync) return Number.NEGATIVE_INFINITY;
    return this.#queue.length === 0 ? Number.POSITIVE_INFINITY : this.#flushedAt + FLUSH_MS;
  }

  #run(): void {
    this.#cancelWrite = undefined;
    this.#isUrgent = false;
    this.#work = this.#step().finally(() => {
      this.#work = undefined;
      this.#arm();
    });
  }

  /** Performs one round of disk writes. Never rejects. */
  async #step(): Promise<void> {
    try {
      if (this.#isBehind) await this.#repair();
      else await this.#append();
      if (!this.#needsSync || this.#isBehind) return;
      this.#needsSync = false;
      await this.#parts.store.sync();
    } catch (error) {
      this.#logError('Failed to update snapshot', error);
      this.#fallBehind();
    }
  }

  async #append(): Promise<void> {
    const { store, snapshot } = this.#parts;
    this.#flushedAt = this.#parts.clock.now();
    if (this.#queue.length === 0) return;
    const lines = this.#queue.splice(0);
    await store.append(bytesOf(lines));
    this.#hasUnsyncedEvent ||= lines.some(isEventLine);
    this.#armSync();
    this.#parts.counters.metrics?.sample(
      'serf.snapshot.appendLine',
      this.#parts.clock.now() - this.#flushedAt,
    );
    const isOver = needsCompaction(store.size, snapshot.aliveCount) && store.size > 2 * this.#compactBytes;
    if (!isOver || this.#flushedAt < this.#rewriteFrom) return;
    try {
      await this.#compact();
    } catch (error) {
      this.#rewriteFrom = this.#flushedAt + RETRY_MS;
      this.#logError('Failed to compact snapshot', error);
    }
  }

  /** Syncs in parallel with the writes, so that a slow `fsync` does not keep later events out of the file. */
  #armSync(): void {
    if (!this.#hasUnsyncedEvent || this.#cancelSync !== undefined || this.#isClosed) return;
    this.#cancelSync = this.#parts.clock.after(EVENT_SYNC_MS, () => void this.#syncEvents());
  }

  async #syncEvents(): Promise<void> {
    this.#hasUnsyncedEvent = false;
    try {
      await this.#parts.store.sync();
    } catch (error) {
      this.#logError('Failed to update snapshot', error);
      this.rewrite();
    }
    this.#cancelSync = undefined;
    this.#armSync();
  }

  /** Rewrites the file after an error. */
  async #repair(): Promise<void> {
    this.#log('INFO', 'Attempting compaction to recover from error...');
    // Resume queueing. New lines are appended after the rewrite.
    this.#isBehind = false;
    this.#rewriteFrom = this.#parts.clock.now() + RETRY_MS;
    try {
      await this.#compact();
      this.#log('INFO', 'Finished compaction, successfully recovered from error state');
    } catch (error) {
      this.#logError('Compaction failed, will reattempt after 30s', error);
      this.#fallBehind();
    }
  }

  /** Rewrites the file from the in-memory snapshot, which already includes the queued lines. */
  async #compact(): Promise<void> {
    const { store, snapshot, counters, calendarSeconds } = this.#parts;
    snapshot.forgetFailedBefore(calendarSeconds() - SNAPSHOT_FAILED_SECONDS);
    const startedAt = this.#parts.clock.now();
    const bytes = bytesOf(snapshot.lines());
    const included = this.#queue.length;
    await store.replace(bytes);
    counters.metrics?.sample('serf.snapshot.compact', this.#parts.clock.now() - startedAt);
    this.#queue.splice(0, included);
    this.#compactBytes = bytes.length;
    counters.add('snapshot-compactions');
  }

  #fallBehind(): void {
    this.#isBehind = true;
    this.#queue = [];
  }

  #logError(message: string, error: unknown): void {
    this.#parts.counters.add('snapshot-errors');
    this.#log('ERR', message, messageOf(error));
  }

  #log(level: TraceLevel, message: string, why?: string): void {
    const text = why === undefined ? message : `${message}: ${why}`;
    this.#parts.trace?.note({ level, source: 'serf', message, text });
  }
}

function bytesOf(lines: readonly string[]): Uint8Array {
  return lines.length === 0 ? new Uint8Array(0) : bytesOfText(`${lines.join('\n')}\n`);
}
