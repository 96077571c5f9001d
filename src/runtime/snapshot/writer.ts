import { bytesOfText } from '../../base/bytes.ts';
import type { Counters } from '../../base/counters.ts';
import { messageOf } from '../../base/errors.ts';
import type { Millis } from '../../base/machine.ts';
import type { Trace, TraceLevel } from '../../base/trace.ts';
import {
  isDeliveryLine,
  isEventLine,
  isLeaveLine,
  needsCompaction,
  SNAPSHOT_FAILED_SECONDS,
  type Snapshot,
  stamped,
} from '../../serf/snapshot/snapshot.ts';
import { type Cancel, type Clock, within } from '../../system/platform/clock.ts';
import { Writer } from '../../system/platform/writer.ts';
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

const REPORT = { what: 'snapshot', subject: 'the snapshot', consequence: 'the node may not rejoin' };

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
  /** Is awaited before lines about user events are appended. It must resolve soon, and never reject. */
  beforeEvents: (() => Promise<void>) | undefined;
  readonly #parts: SnapshotWriterParts;
  readonly #writer: Writer;
  readonly #abandoned = new AbortController();
  #queue: string[] = [];
  /** True if some lines are neither in the file nor in the queue, so the file must be rewritten. */
  #isBehind = false;
  #needsSync = false;
  #isClosed = false;
  #flushedAt: Millis = Number.NEGATIVE_INFINITY;
  /** The earliest time at which the file may be compacted again after a failure. */
  #compactFrom: Millis = Number.NEGATIVE_INFINITY;
  /**
   * The file's size after the last compaction. The writer tracks this size so that unusually long lines do not trigger
   * another compaction immediately.
   */
  #compactBytes = 0;
  #cancelWrite: Cancel | undefined;
  #hasUnsyncedEvent = false;
  /** Defined until the `fsync` for user events has finished. */
  #cancelSync: Cancel | undefined;

  constructor(parts: SnapshotWriterParts) {
    this.#parts = parts;
    const { signal } = this.#abandoned;
    const retry = { firstMs: RETRY_MS, maxMs: RETRY_MS };
    // This class logs the failures itself, in Serf's words.
    this.#writer = new Writer({ clock: parts.clock, path: '', report: REPORT, signal, retry });
  }

  /** True while the file lacks lines and must be rewritten. */
  get isBehind(): boolean {
    return this.#isBehind;
  }

  /** Queues one line. This method never fails or blocks. */
  record(line: string): void {
    if (this.#isClosed) return;
    const { snapshot, counters, calendarSeconds, clock } = this.#parts;
    const whole = stamped(line, calendarSeconds());
    snapshot.apply(whole);
    if (isLeaveLine(line)) this.#needsSync = true;
    if (this.#isBehind) return;
    if (this.#queue.push(whole) > MAX_SNAPSHOT_QUEUE) {
      counters.add('snapshot-overflows');
      this.rewrite();
    } else if (isDeliveryLine(line) || isLeaveLine(line)) {
      // A handler is about to run, or the process is about to exit.
      void this.#write();
    } else {
      const waitMs = Math.max(0, this.#flushedAt + FLUSH_MS - clock.now());
      this.#cancelWrite ??= clock.after(waitMs, () => void this.#write());
    }
  }

  /** Resolves when the latest write has ended, or at once while the disk is failing. */
  async written(): Promise<void> {
    if (!this.#isBehind) await this.#writer.flush();
  }

  /** Schedules a rewrite because the file is incomplete. */
  rewrite(): void {
    this.#fallBehind();
    void this.#write();
  }

  /** Flushes, syncs and closes the file. Stops waiting if the disk hangs. Never rejects. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#cancelSync?.();
    this.#needsSync = true;
    const { store, clock } = this.#parts;
    const closed = this.#write()
      .then(() => store.close())
      .catch((error: unknown) => this.#logError('Failed to close snapshot', error));
    await within(clock, MAX_CLOSE_MS, closed);
    this.#abandoned.abort();
    store.abandon?.();
  }

  #write(): Promise<unknown> {
    this.#cancelWrite?.();
    this.#cancelWrite = undefined;
    return this.#writer.write(async () => {
      const fail = (error: unknown): void => this.#fail('Failed to update snapshot', error);
      if (!this.#isBehind) await this.#append().catch(fail);
      if (this.#isBehind) await this.#repair();
      if (this.#needsSync && !this.#isBehind && !this.#queue.some(isLeaveLine)) {
        this.#needsSync = this.#isClosed;
        await this.#parts.store.sync().catch(fail);
      }
      if (this.#isBehind) throw new Error('the snapshot is incomplete');
    });
  }

  async #append(): Promise<void> {
    const { store, snapshot } = this.#parts;
    this.#flushedAt = this.#parts.clock.now();
    if (this.#queue.length === 0) return;
    const lines = this.#queue.splice(0);
    const hasEvent = lines.some(isEventLine);
    if (hasEvent && this.beforeEvents !== undefined) await this.beforeEvents();
    await store.append(bytesOf(lines));
    this.#hasUnsyncedEvent ||= hasEvent;
    this.#armSync();
    this.#parts.counters.metrics?.sample(
      'serf.snapshot.appendLine',
      this.#parts.clock.now() - this.#flushedAt,
    );
    const isOver = needsCompaction(store.size, snapshot.aliveCount) && store.size > 2 * this.#compactBytes;
    if (!isOver || this.#flushedAt < this.#compactFrom) return;
    try {
      await this.#compact();
    } catch (error) {
      this.#compactFrom = this.#flushedAt + RETRY_MS;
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
    try {
      await this.#compact();
      this.#log('INFO', 'Finished compaction, successfully recovered from error state');
    } catch (error) {
      this.#fail('Compaction failed, will reattempt after 30s', error);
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

  #fail(message: string, error: unknown): void {
    this.#logError(message, error);
    this.#fallBehind();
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
