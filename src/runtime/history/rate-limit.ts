import { startTimer, type Timer } from '../../system/timers.ts';

const PER_WINDOW = 100;
const WINDOW_MS = 10_000;

interface Window {
  entries: number;
  readonly timer: Timer;
  /** Called with the number of dropped entries. */
  readonly over: (left: number) => void;
}

/**
 * Limits disk writes when there is a flood of cluster events or handler runs. Entries beyond the limit are counted but
 * not stored.
 */
export class HistoryRateLimiter {
  readonly #windows = new Map<string, Window>();

  /**
   * True if another entry of this kind should be kept. When the rate limit's time window ends, the `over` callback
   * receives the number of dropped entries.
   */
  admits(kind: string, over: (left: number) => void): boolean {
    const window = this.#windows.getOrInsertComputed(kind, () => ({
      entries: 0,
      timer: startTimer(() => this.#end(kind), WINDOW_MS).unref(),
      over,
    }));
    window.entries += 1;
    return window.entries <= PER_WINDOW;
  }

  close(): void {
    for (const kind of [...this.#windows.keys()]) this.#end(kind);
  }

  #end(kind: string): void {
    const window = this.#windows.get(kind);
    if (window === undefined) return;
    this.#windows.delete(kind);
    clearTimeout(window.timer);
    if (window.entries > PER_WINDOW) window.over(window.entries - PER_WINDOW);
  }
}
