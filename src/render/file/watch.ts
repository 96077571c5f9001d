import { type Stats, unwatchFile, watchFile } from 'node:fs';
import type { Millis } from '../../base/machine.ts';
import type { FileState } from '../../system/files.ts';
import { sleep, within } from '../../system/timers.ts';
import type { RendererSpec } from '../spec.ts';
import { foreignLines } from './compose.ts';
import type { isBeingWritten } from './open-writers.ts';
import { QuietPeriod } from './quiet-period.ts';
import { OwnWrites } from './siblings.ts';
import { fileOf, identityOf, readTarget, withTarget } from './target.ts';

/** Notices when others write the same file: a package's script, a DHCP client, a person with an editor. */

/** How often the file is looked at. Unlike notifications, this works on every file system. */
const POLL_INTERVAL_MS: Millis = 1_000;

/** A render waits so long for others, and is tried again later: whoever asked for it wants an answer. */
const WRITER_TIMEOUT_MS: Millis = 5_000;

/** Where nothing tells who has a file open, somebody who changed it may go on for that long. */
const RECENT_WRITER_MS: Millis = 10 * 60_000;

type Watched = Pick<RendererSpec, 'target' | 'block'>;

/** What is known of a file that others write too. */
export class TargetWatch {
  readonly #onChange: () => void;
  readonly #isBeingWritten: typeof isBeingWritten;
  readonly #ownWrites: OwnWrites;
  readonly #listener = (now: Stats, before: Stats): void => {
    // For a missing file Node.js calls this at once, although nothing has changed.
    const identity = identityOf(now);
    if (identity !== identityOf(before) && identity !== this.#left) this.#onChange();
  };
  #watched: Watched | undefined;
  /** The file as we left it, and how many lines of others it had. */
  #left = '';
  #leftFile = '';
  #lines = 0;
  #quietPeriod = new QuietPeriod(0);
  /** When somebody else last changed it. */
  #changedAt: Millis = Number.NEGATIVE_INFINITY;
  /** Resolves when nobody seems to be writing the file. */
  #quiet: Promise<void> | undefined;
  #why = 'another program may be writing it';
  #abortController = new AbortController();

  /** @param isOpen whether somebody has a file open for writing */
  constructor(onChange: () => void, isOpen: typeof isBeingWritten, ownWrites = new OwnWrites()) {
    this.#ownWrites = ownWrites;
    this.#onChange = onChange;
    this.#isBeingWritten = isOpen;
  }

  /** Watches this file instead of the one before. `lines` of others are known to belong there. */
  start(watched: Watched, lines = 0): void {
    const isSame = watched.target === this.#watched?.target;
    if (!isSame) {
      this.stop();
      this.#abortController = new AbortController();
      [this.#left, this.#leftFile, this.#lines] = ['', '', lines];
      this.#quietPeriod = new QuietPeriod(lines);
      watchFile(watched.target, { interval: POLL_INTERVAL_MS, persistent: false }, this.#listener);
    }
    this.#watched = watched;
  }

  stop(): void {
    if (this.#watched !== undefined) unwatchFile(this.#watched.target, this.#listener);
    this.#watched = undefined;
    this.#abortController.abort();
    this.#quiet = undefined;
  }

  /** The file was up to date in this state, with so many lines of others. */
  wasRight(stats: Stats | undefined, lines: number): void {
    this.#left = stats === undefined ? '' : identityOf(stats);
    this.#leftFile = stats === undefined ? '' : fileOf(stats);
    this.#lines = lines;
    this.#quietPeriod = new QuietPeriod(lines);
  }

  /** This renderer has just written the file. */
  wrote(stats: Stats): void {
    this.#ownWrites.add(stats);
  }

  /**
   * Waits until nobody else seems to be writing the file. Resolves with the reason if it has to be left alone for longer;
   * when that is over, the watch tells of a change.
   */
  async quiet(): Promise<string | undefined> {
    this.#quiet ??= this.#untilQuiet(this.#abortController.signal).finally(() => {
      this.#quiet = undefined;
    });
    const { signal } = this.#abortController;
    const isQuiet = await within(
      WRITER_TIMEOUT_MS,
      this.#quiet.then(() => true),
    );
    if (signal.aborted) return 'the agent ends, or has another file to write';
    if (isQuiet === true) return undefined;
    // Nothing else tells that somebody has closed the file.
    const again = (): void => (signal.aborted ? undefined : this.#onChange());
    void this.#quiet?.then(again, again);
    return this.#why;
  }

  /** Whether somebody else may have the file open, and go on writing where he was. */
  async mayBeContinued(): Promise<boolean> {
    const isOpen = this.#watched && (await this.#isBeingWritten(this.#watched.target));
    return isOpen ?? performance.now() - this.#changedAt < RECENT_WRITER_MS;
  }

  async #untilQuiet(signal: AbortSignal): Promise<void> {
    while (!signal.aborted && this.#watched !== undefined) {
      const { target } = this.#watched;
      const found = await withTarget(target, undefined, readTarget);
      const identity = found === undefined ? '' : identityOf(found.stats);
      if (identity === this.#left && (found !== undefined || this.#lines === 0)) return;
      if (found !== undefined && this.#ownWrites.has(found.stats)) return;
      const ageMs = ageOf(found);
      const now = performance.now();
      this.#changedAt = now - ageMs;
      const why = this.#quietPeriod.observe(now, {
        identity,
        ageMs,
        lines: foreignLines(this.#watched, found?.bytes),
        isOpen: await this.#isBeingWritten(target),
        isNew: found !== undefined && this.#leftFile !== '' && fileOf(found.stats) !== this.#leftFile,
      });
      if (why === undefined) return;
      this.#why = why;
      await sleep(POLL_INTERVAL_MS, { signal });
    }
  }
}

/** The time of the last change of any kind: programs set the other one as they like. A clock that was set back makes it new. */
function ageOf(found: FileState | undefined): Millis {
  return found === undefined ? 0 : Math.max(0, Date.now() - found.stats.ctimeMs);
}
