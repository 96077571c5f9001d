import { bytesOfText } from '../../base/bytes.ts';
import { LineReader } from '../../base/line-reader.ts';
import type { Millis } from '../../base/machine.ts';
import type { Random } from '../../base/random.ts';
import {
  isLeaveLine,
  MAX_SNAPSHOT_LINE_BYTES,
  needsCompaction,
  type RestoredConfig,
  restoredConfigOf,
  SNAPSHOT_FAILED_SECONDS,
  Snapshot,
  stamped,
} from '../../serf/snapshot/snapshot.ts';

/** Snapshot lines reach the disk within this time, as they do in the real agent. A crash loses unflushed lines. */
const FLUSH_MS = 500;
/** The Unix time at which the simulation starts. The value is arbitrary. */
const EPOCH_SECONDS = 1_700_000_000;

export type CrashOutcome = 'kept' | 'lost' | 'torn';

/**
 * A node's simulated snapshot file. Tracks the written lines, the unflushed lines, and the state that these lines
 * describe.
 */
export class VirtualDisk {
  #lines: string[] = [];
  #bytes = 0;
  #waiting: { readonly at: Millis; readonly line: string }[] = [];
  #snapshot = new Snapshot(false);
  /** An incomplete last line, which the next boot truncates. */
  #torn = '';

  /** The lines that a restart would read if the node crashed at `now`. */
  lines(now: Millis): readonly string[] {
    this.#write(now - FLUSH_MS);
    return this.#lines;
  }

  /** Records a line from the state machine at virtual time `now`. */
  record(now: Millis, line: string): void {
    this.#waiting.push({ at: now, line: stamped(line, EPOCH_SECONDS + now / 1000) });
    if (isLeaveLine(line)) this.#write(Number.POSITIVE_INFINITY);
    else this.#write(now - FLUSH_MS);
  }

  /** Flushes all pending lines, as on a graceful exit. */
  close(): void {
    this.#write(Number.POSITIVE_INFINITY);
  }

  /** Simulates a crash. `random` chooses where a partially written line ends. */
  crash(now: Millis, outcome: CrashOutcome, random: Random): void {
    this.#write(now - FLUSH_MS);
    this.#waiting = [];
    if (outcome === 'lost') {
      this.#lines = [];
      this.#bytes = 0;
    }
    const last = outcome === 'torn' ? this.#lines.pop() : undefined;
    if (last === undefined) return;
    this.#bytes -= last.length + 1;
    this.#torn = last.slice(0, random.below(last.length));
  }

  /** Reads the snapshot at startup. As in the real runtime, an incomplete last line is removed. */
  boot(now: Millis): RestoredConfig {
    this.#snapshot = new Snapshot(false);
    const reader = new LineReader(MAX_SNAPSHOT_LINE_BYTES, (line) => void this.#snapshot.apply(line));
    reader.push(bytesOfText(this.#lines.map((line) => `${line}\n`).join('') + this.#torn));
    this.#torn = '';
    this.#snapshot.forgetFailedBefore(EPOCH_SECONDS + now / 1000 - SNAPSHOT_FAILED_SECONDS);
    return restoredConfigOf(this.#snapshot, EPOCH_SECONDS + now / 1000);
  }

  #write(upTo: Millis): void {
    let written = 0;
    for (const { at, line } of this.#waiting) {
      if (at > upTo) break;
      written += 1;
      this.#lines.push(line);
      this.#bytes += line.length + 1;
      this.#snapshot.apply(line);
    }
    if (written === 0) return;
    this.#waiting.splice(0, written);
    if (!needsCompaction(this.#bytes, this.#snapshot.aliveCount)) return;
    this.#lines = this.#snapshot.lines();
    this.#bytes = this.#lines.reduce((sum, line) => sum + line.length + 1, 0);
  }
}
