import type { Millis } from '../../base/machine.ts';
import { plural } from '../../base/text.ts';

/** How long a file that others write is left alone. */

/** After this time without a change nobody is still writing a file that has all its lines. */
const QUIET_MS: Millis = 3_000;

/** A file that was emptied in its place, and has fewer lines than before, may not be complete yet. */
const CUT_QUIET_MS: Millis = 30_000;

/**
 * Nobody wants a file without a line of his own, and who has it open has more to write. But the file is written after this
 * time in any case, also if it changes again and again.
 */
const MAX_WAIT_MS: Millis = 5 * 60_000;

/** A file at one moment. */
export interface FileSample {
  /** Differs after each change. */
  readonly identity: string;
  /** How long ago it was changed. */
  readonly ageMs: Millis;
  /** Lines outside the block. */
  readonly lines: number;
  /** Another program has it open for writing; undefined if that cannot be told. */
  readonly isOpen: boolean | undefined;
  /** It was made anew and put in the place of the one before. */
  readonly isNew: boolean;
}

/** Decides when a file that somebody else has changed may be written again. */
export class QuietPeriod {
  /** Lines outside the block that were there after the last render. */
  readonly #known: number;
  #beganAt: Millis | undefined;
  #identity: string | undefined;
  #changedAt: Millis = 0;

  constructor(known: number) {
    this.#known = known;
  }

  /** Undefined when the file may be written, or else why it may not yet. */
  observe(now: Millis, { identity, ageMs, lines, isOpen, isNew }: FileSample): string | undefined {
    if (identity !== this.#identity) this.#changedAt = now - ageMs;
    this.#identity = identity;
    this.#beganAt ??= this.#changedAt;
    const gone = this.#known - lines;
    const isGone = lines === 0 && gone > 0;
    // Who puts a whole file in the place of another has written it before.
    const isCut = gone > 0 && !(isNew && isOpen === false);
    const quietMs = isCut ? CUT_QUIET_MS : QUIET_MS;
    if (now - this.#beganAt >= MAX_WAIT_MS) return undefined;
    if (isOpen !== true && !isGone && now - this.#changedAt >= quietMs) {
      this.#beganAt = undefined;
      return undefined;
    }
    if (isOpen === true) return 'another program has it open for writing';
    if (isGone) return 'everything outside the block is gone, and somebody may be about to write it again';
    if (isCut)
      return `${plural(gone, 'line')} fewer than before outside the block, and somebody may be about to write more`;
    return 'another program is writing it';
  }
}
