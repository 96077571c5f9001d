import { type BlockSpec, splitAtBlock } from './block.ts';

const LINE_END = 10;

/** A file that was written in place while another program may have had the file open. */
export interface Overwritten {
  /** The file's content as the other program wrote it, before reeve changed the file. */
  readonly theirs: Buffer;
  /** The content after reeve wrote its block. */
  readonly ours: Buffer;
}

/**
 * Reconstructs the content that another program intended to write. Reconstruction is needed if the program
 * kept writing after reeve changed the file. The program then continues at its old offset, overwrites the
 * start of reeve's block, and leaves the rest of the block as garbage. Returns undefined if the file was
 * changed in some other way.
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
  // Rule out ordinary changes, such as appended lines or edits to reeve's lines. Zeros after reeve's content do not
  // count as appended lines. The zeros are a hole, which a program leaves when it writes past the end of the file.
  const isOther =
    first >= ours.length ? now[ours.length] !== 0 : first > endOfLine(ours, from) && isComplete(now, block);
  if (isOther) return undefined;
  let end = now.length;
  while (now[end - 1] === ours[end - 1]) end -= 1;
  // Extend the result to the end of the line, because the line's last characters may match reeve's version by
  // coincidence.
  return Buffer.concat([theirs, now.subarray(from, endOfLine(now, end - 1))]);
}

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
