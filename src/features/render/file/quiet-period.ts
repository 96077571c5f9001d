// Determines how long to wait before writing a file that other programs also write.

import type { Millis } from '../../../base/machine.ts';
import { plural } from '../../../base/text.ts';

/**
 * Another program's write counts as complete once the file has been unchanged for this long. This wait applies if the
 * file was changed in place, and has lost no lines or still has the whole block.
 */
const QUIET_MS: Millis = 3_000;

/**
 * A longer wait that applies if the file was truncated in place and has lost lines. Such a file may still be
 * incomplete.
 */
const CUT_QUIET_MS: Millis = 30_000;

/**
 * The maximum wait. After this time, the file is written even if it keeps changing. reeve also waits for this full time
 * if the file stays open for writing, or if all lines outside the block are missing.
 */
const MAX_WAIT_MS: Millis = 5 * 60_000;

export interface FileSample {
  /** A value that changes whenever the file does. */
  readonly identity: string;
  /** The time since the file last changed. */
  readonly ageMs: Millis;
  /** The number of lines outside the block. */
  readonly lines: number;
  /** True if another program has the file open for writing; undefined if that cannot be determined. */
  readonly isOpen: boolean | undefined;
  /** True if the file was replaced by a new file rather than changed in place. */
  readonly isNew: boolean;
  /** True if the file's last change was a write, and not a rename or a change of its mode. */
  readonly endsWithWrite?: boolean;
  /** True if the file's author places the markers (`block.missing`). */
  readonly isAdopted?: boolean;
  /** True if the file has both markers, and between them the content of the last render. */
  readonly hasWholeBlock?: boolean;
}

/** Decides when a file that another program has changed may be written again. */
export class QuietPeriod {
  /** The number of lines that were outside the block when the last render finished. */
  readonly #known: number;
  #beganAt: Millis | undefined;
  #identity: string | undefined;
  #changedAt: Millis = 0;

  constructor(known: number) {
    this.#known = known;
  }

  /** Returns undefined if the file may be written, or else the reason to wait. */
  observe(now: Millis, sample: FileSample): string | undefined {
    const { identity, ageMs, lines, isOpen, isNew, isAdopted, endsWithWrite, hasWholeBlock } = sample;
    if (identity !== this.#identity) this.#changedAt = now - ageMs;
    this.#identity = identity;
    this.#beganAt ??= this.#changedAt;
    const gone = this.#known - lines;
    // A program that has written the whole block back and closed the file has deleted the other lines on purpose.
    const isEdited = hasWholeBlock === true && isOpen === false;
    const isGone = lines === 0 && gone > 0 && !isEdited;
    // If a program replaces the file by renaming a new file, the program has already finished writing that new file.
    // An adopted file may come from a template with an empty block, so a long wait would be an outage.
    const isCut = gone > 0 && !isEdited && !((isNew || isAdopted) && isOpen === false);
    // A script may also move the old file away, and then write the new one in several steps.
    const isComplete = isNew && !(gone > 0 && endsWithWrite);
    let quietMs = QUIET_MS;
    if (isCut) quietMs = CUT_QUIET_MS;
    else if (isComplete) quietMs = 0;
    if (now - this.#beganAt >= MAX_WAIT_MS) return undefined;
    if (isOpen !== true && !isGone && now - this.#changedAt >= quietMs) {
      this.#beganAt = undefined;
      return undefined;
    }
    if (isOpen === true) return 'another program has the file open for writing';
    if (isGone)
      return 'everything outside the block is gone, so another program may be about to write the file again';
    if (isCut)
      return `the file has lost ${plural(gone, 'line')} outside the block, so another program may still be writing the file`;
    return 'another program is writing the file';
  }
}
