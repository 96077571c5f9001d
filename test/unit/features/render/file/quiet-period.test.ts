import { describe, expect, it } from 'vitest';
import { type FileSample, QuietPeriod } from '../../../../../src/features/render/file/quiet-period.ts';

const SECOND = 1_000;

/** Returns the first second at which the file may be written. `changes` maps a second to the file's new state. */
function writtenAfter(known: number, changes: Readonly<Record<number, Partial<FileSample>>>): number {
  const settling = new QuietPeriod(known);
  let look: FileSample = { identity: '', ageMs: 0, lines: known, isOpen: false, isNew: false };
  let since = 0;
  for (let at = 0; at < 3_600; at += 1) {
    const change = changes[at];
    if (change !== undefined) {
      if (change.lines !== undefined) since = at;
      look = { ...look, identity: `${since}`, ...change };
    }
    const ageMs = (at - since) * SECOND;
    if (settling.observe(at * SECOND, { ...look, ageMs }) === undefined) return at;
  }
  return Number.POSITIVE_INFINITY;
}

describe('a file that another process has changed is written', () => {
  it.each([
    ['three seconds later if no lines are missing', 2, { 0: { lines: 2 } }, 3],
    [
      'three seconds later even if open files cannot be detected',
      2,
      { 0: { lines: 3, isOpen: undefined } },
      3,
    ],
    ['at once if a rename has replaced it, even with fewer lines', 2, { 0: { lines: 1, isNew: true } }, 0],
    [
      'three seconds later if a new file with fewer lines was written under its final name',
      2,
      { 0: { lines: 1, isNew: true, endsWithWrite: true } },
      3,
    ],
    ['30 seconds later if lines are missing', 2, { 0: { lines: 1 } }, 30],
    [
      '30 seconds later if the process that recreated it may still be writing',
      2,
      { 0: { lines: 1, isNew: true, isOpen: undefined } },
      30,
    ],
    ['three seconds after the missing lines are restored', 2, { 0: { lines: 1 }, 20: { lines: 2 } }, 23],
    ['five minutes later if it stays empty', 2, { 0: { lines: 0 } }, 300],
    [
      'when the writer closes it, even after long pauses between writes',
      1,
      { 0: { lines: 1, isOpen: true }, 20: { lines: 2 }, 40: { lines: 3 }, 100: { isOpen: false } },
      100,
    ],
    ['five minutes later if a process keeps it open', 1, { 0: { lines: 1, isOpen: true } }, 300],
  ] as const)('%s', (_title, known, changes, seconds) => {
    expect(writtenAfter(known, changes)).toBe(seconds);
  });

  it('after five minutes even if it changes all the time', () => {
    const changes = Object.fromEntries(Array.from({ length: 400 }, (_, at) => [at, { lines: 2 }]));
    expect(writtenAfter(2, changes)).toBe(300);
  });

  it('immediately if its last change is old, even if it is open', () => {
    const look = { identity: 'x', ageMs: 400 * SECOND, lines: 2, isOpen: true, isNew: false };
    expect(new QuietPeriod(2).observe(0, look)).toBeUndefined();
  });
});
