import { Ring } from '../../base/ring.ts';
import { type BufferOptions, Subscription } from '../../events/subscription.ts';

/** The number of recent lines that a new monitor receives (agent.md 4.2). */
export const LOG_RING_LINES = 512;

/**
 * Stores the most recent log lines of all levels, and passes new lines to the monitor clients that follow the log.
 * Lines are formatted on demand, because most lines are never read.
 */
export class LogRing<T> {
  readonly #lines = new Ring<T>(LOG_RING_LINES);
  readonly #readers = new Set<Subscription<string>>();
  readonly #textOf: (line: T) => string;

  /**
   * @param textOf formats a line for a reader
   */
  constructor(textOf: (line: T) => string) {
    this.#textOf = textOf;
  }

  push(line: T): void {
    this.#lines.push(line);
    if (this.#readers.size === 0) return;
    const text = this.#textOf(line);
    for (const reader of this.#readers) reader.offer(text);
  }

  /** Yields the stored lines, then new lines. If the reader is too slow, its oldest unread lines are dropped. */
  follow(options: BufferOptions<string>): AsyncIterable<string> {
    const reader = new Subscription<string>(options, () => void this.#readers.delete(reader));
    for (const line of this.#lines) reader.offer(this.#textOf(line));
    if (!reader.ended) this.#readers.add(reader);
    return reader;
  }
}
