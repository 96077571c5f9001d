import type { Millis } from '../../../../src/base/machine.ts';
import type { Random } from '../../../../src/base/random.ts';

/** Linux writes a changed file to the disk within this time. */
const WRITEBACK_MS: Millis = 30_000;

/** A file that scripts replace without `fsync`. A power cut restores any version that was current in the last 30 s. */
export class UnsyncedFile<T> {
  #content: T;
  #earlier: { readonly content: T; readonly replacedAt: Millis }[] = [];

  constructor(content: T) {
    this.#content = content;
  }

  get content(): T {
    return this.#content;
  }

  write(now: Millis, content: T): void {
    this.#earlier.push({ content: this.#content, replacedAt: now });
    this.#content = content;
  }

  sync(): void {
    this.#earlier = [];
  }

  /** Returns true if an edit was undone. */
  losePower(now: Millis, random: Random): boolean {
    const recent = this.#earlier.filter(({ replacedAt }) => now - replacedAt < WRITEBACK_MS);
    const restored = recent[random.below(recent.length + 1)];
    this.#content = restored?.content ?? this.#content;
    this.sync();
    return restored !== undefined;
  }
}
