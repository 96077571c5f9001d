import { type BlockSpec, splitAtBlock } from './block.ts';

const LINE_END = 10;

/** A file that was written in place while somebody else may have had it open. */
export interface Overwritten {
  /** As he left it. */
  readonly theirs: Buffer;
  /** With our block. */
  readonly ours: Buffer;
}

/**
 * A program that has a file open goes on where it was. By then our block is there: what it writes covers the first part of
 * it, and the rest of the block stays behind as rubbish. Returns what that program takes the file to be, or undefined when
 * it is not that what happened to the file.
 */
export function asContinued(
  now: Buffer,
  { theirs, ours }: Overwritten,
  block: BlockSpec,
): Buffer | undefined {
  const from = theirs.length;
  const kept = Math.min(from, ours.length);
  if (now.length < ours.length || !now.subarray(0, kept).equals(ours.subarray(0, kept))) return undefined;
  let first = from;
  while (first < now.length && now[first] === ours[first]) first += 1;
  // Lines that were put at the end disturb nothing, and somebody may also have edited ours. Who was further than our end
  // has left a hole, which reads as zeros.
  const isOther =
    first >= ours.length ? now[ours.length] !== 0 : first > endOfLine(ours, from) && isComplete(now, block);
  if (isOther) return undefined;
  let end = now.length;
  while (now[end - 1] === ours[end - 1]) end -= 1;
  // Of two different lines the last characters may be the same.
  return Buffer.concat([theirs, now.subarray(from, endOfLine(now, end - 1))]);
}

/** Where the line begins that follows the one at `at`. */
function endOfLine(text: Buffer, at: number): number {
  const end = text.indexOf(LINE_END, at);
  return end < 0 ? text.length : end + 1;
}

function isComplete(now: Buffer, block: BlockSpec): boolean {
  try {
    return splitAtBlock('', now.toString('latin1'), block).inside !== undefined;
  } catch {
    return false;
  }
}
