import { startTimer, type Timer } from '../system/timers.ts';

/** Entries of a kind within a window that are all kept. */
const PER_WINDOW = 100;
const WINDOW_MS = 10_000;

interface Window {
  entries: number;
  readonly timer: Timer;
  /** Told how many were not kept. */
  readonly over: (left: number) => void;
}

/** Keeps floods of events and runs from wearing out the disk: many of a kind at once are counted, not listed. */
export class HistoryRateLimiter {
  readonly #windows = new Map<string, Window>();

  /** True when another of this kind is to be kept. `over` is told how many were not, as soon as their window ends. */
  admits(kind: string, over: (left: number) => void): boolean {
    let window = this.#windows.get(kind);
    if (window === undefined) {
      window = { entries: 0, timer: startTimer(() => this.#end(kind), WINDOW_MS).unref(), over };
      this.#windows.set(kind, window);
    }
    window.entries += 1;
    return window.entries <= PER_WINDOW;
  }

  /** Ends all windows now. */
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
