/** A bounded first-in-first-out buffer that drops its oldest entry when full and counts what it dropped. */
export class Ring<T> {
  readonly #capacity: number;
  readonly #items: T[] = [];
  /** How many of these were taken out; they are let go of together, which costs less than one by one. */
  #taken = 0;
  #dropped = 0;

  /** @param capacity entries kept, at least 1; `Infinity` where something else bounds them */
  constructor(capacity: number) {
    this.#capacity = Math.max(1, capacity);
  }

  get size(): number {
    return this.#items.length - this.#taken;
  }

  /** How many entries were lost to overflow since the start. */
  get dropped(): number {
    return this.#dropped;
  }

  /** Adds at the end; returns the entry that had to go, if any. */
  push(item: T): T | undefined {
    this.#items.push(item);
    if (this.size <= this.#capacity) return undefined;
    this.#dropped += 1;
    return this.shift();
  }

  /** Removes and returns the oldest entry. */
  shift(): T | undefined {
    // Most readers keep up.
    if (this.#items.length <= 1) return this.#items.pop();
    const item = this.#items[this.#taken];
    this.#taken += 1;
    if (2 * this.#taken >= this.#items.length) {
      this.#items.splice(0, this.#taken);
      this.#taken = 0;
    }
    return item;
  }

  /** Oldest first. */
  [Symbol.iterator](): Iterator<T> {
    return this.#items.slice(this.#taken)[Symbol.iterator]();
  }
}
