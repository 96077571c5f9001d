import { Counters } from '../../base/counters.ts';
import { CodedError, messageOf } from '../../base/errors.ts';
import type { Metrics } from '../../base/metrics.ts';
import type { Trace } from '../../base/trace.ts';
import type { PreviousNode } from '../../serf/config.ts';
import { LineReader } from '../../serf/snapshot/line-reader.ts';
import {
  MAX_SNAPSHOT_LINE_BYTES,
  SNAPSHOT_FAILED_SECONDS,
  Snapshot,
  type StartSettings,
  startSettingsOf,
} from '../../serf/snapshot/snapshot.ts';
import { systemClock } from '../system.ts';
import { SnapshotDisk } from './disk.ts';
import { SnapshotWriter } from './writer.ts';

/** The number of line warnings that are logged individually; a corrupt file has one for every line. */
const MAX_LINE_WARNINGS = 8;
/** Enough of a line to recognise it. */
const WARNING_EXCERPT_CHARS = 200;

const MILLIS_PER_SECOND = 1_000;

/** Where a node keeps what lets a later run of it rejoin the cluster. */
export interface SnapshotOptions {
  /** A file of Serf's snapshot format; made when missing, its folder must be writable. */
  readonly path: string;
  /** Rejoin also after a leave; default false. */
  readonly rejoinAfterLeave?: boolean | undefined;
}

interface OpenedFile {
  readonly disk: SnapshotDisk;
  readonly snapshot: Snapshot;
  readonly trace: Trace | undefined;
  readonly metrics: Metrics | undefined;
  readonly isRepaired: boolean;
}

/** A snapshot file that has been read and is being written. */
export class SnapshotFile {
  readonly startSettings: StartSettings;
  readonly #snapshot: Snapshot;
  readonly #writer: SnapshotWriter;
  readonly #counters: Counters;

  /**
   * Opens and replays the file. Neither what it holds nor its disk stops a node from starting: a file that cannot be written
   * yet is tried again every half minute. Rejects with ERR_SNAPSHOT for what is no file, or cannot be read.
   */
  static async open(options: SnapshotOptions, trace?: Trace, metrics?: Metrics): Promise<SnapshotFile> {
    const disk = await SnapshotDisk.open(options.path);
    const snapshot = new Snapshot(options.rejoinAfterLeave === true);
    try {
      const isWhole = await replay(disk, snapshot, trace);
      if (disk.openError !== undefined) warn(trace, 'The snapshot is kept in memory for now', disk.openError);
      const isRepaired = isWhole && disk.openError === undefined;
      return new SnapshotFile({ disk, snapshot, trace, metrics, isRepaired });
    } catch (error) {
      await disk.close();
      throw new CodedError('ERR_SNAPSHOT', `Failed to setup snapshot: ${messageOf(error)}`, { cause: error });
    }
  }

  private constructor({ disk, snapshot, trace, metrics, isRepaired }: OpenedFile) {
    this.#snapshot = snapshot;
    this.#counters = new Counters(metrics);
    snapshot.forgetFailedBefore(calendarSeconds() - SNAPSHOT_FAILED_SECONDS);
    this.startSettings = startSettingsOf(snapshot, calendarSeconds());
    this.#writer = new SnapshotWriter({
      store: disk,
      snapshot,
      counters: this.#counters,
      trace,
      clock: systemClock,
      calendarSeconds,
    });
    if (!isRepaired) this.#writer.rewrite();
  }

  /** Members that are alive and then those that have failed, as far as they are remembered. */
  get remembered(): readonly PreviousNode[] {
    return [...this.#snapshot.alive, ...this.#snapshot.failed];
  }

  /** `snapshot-errors`, `-overflows`, `-compactions`, and `-behind`: 1 while the file lacks something. */
  get counters(): ReadonlyMap<string, number> {
    return new Map([...this.#counters.values, ['snapshot-behind', this.#writer.isBehind ? 1 : 0]]);
  }

  /** Takes one line; never fails and never waits for the disk. */
  record(line: string): void {
    this.#writer.record(line);
  }

  /** Writes what is left and closes the file. Never rejects. */
  close(): Promise<void> {
    return this.#writer.close();
  }
}

/**
 * Reads every line into `snapshot`. An unfinished last line is cut off, for the next one would be appended to it; false
 * when that failed.
 */
async function replay(disk: SnapshotDisk, snapshot: Snapshot, trace: Trace | undefined): Promise<boolean> {
  let warningCount = 0;
  const reader = new LineReader(MAX_SNAPSHOT_LINE_BYTES, (line) => {
    const warning = snapshot.apply(line);
    if (warning === undefined) return;
    warningCount += 1;
    if (warningCount > MAX_LINE_WARNINGS) return;
    const { level, message, text } = warning;
    trace?.note({ level, source: 'serf', message, text: text.slice(0, WARNING_EXCERPT_CHARS) });
  });
  const skipped = await disk.read((chunk) => reader.push(chunk));
  const ignored = Math.max(0, warningCount - MAX_LINE_WARNINGS) + reader.tooLong;
  if (ignored > 0) warn(trace, 'More snapshot lines ignored', `${ignored}`);
  if (skipped > 0) warn(trace, 'Snapshot is too large, its beginning is ignored', `${skipped} bytes`);
  const whole = skipped + reader.completeBytes;
  if (whole === disk.size) return true;
  try {
    await disk.truncate(whole);
    return true;
  } catch (error) {
    warn(trace, 'Failed to remove the unfinished last line of the snapshot', messageOf(error));
    return false;
  }
}

function warn(trace: Trace | undefined, message: string, detail: string): void {
  trace?.note({ level: 'WARN', source: 'serf', message, text: `${message}: ${detail}` });
}

function calendarSeconds(): number {
  return Date.now() / MILLIS_PER_SECOND;
}
