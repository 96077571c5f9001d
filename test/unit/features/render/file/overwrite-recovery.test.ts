import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { asContinued } from '../../../../../src/features/render/file/overwrite-recovery.ts';

const block = { begin: '# BEGIN x', end: '# END x' };
const latin1 = (text: string) => Buffer.from(text, 'latin1');
const OURS = '1 one\n# BEGIN x\n10.0.0.2 a\n10.0.0.3 b\n# END x\n';

/** The file after a write at `at`. */
function overlaid(file: string, at: number, text: string): string {
  return file.slice(0, at).padEnd(at, '\0') + text + file.slice(at + text.length);
}

function meant(now: string, theirs = '1 one\n', ours = OURS): string | undefined {
  return asContinued(latin1(now), { theirs: latin1(theirs), ours: latin1(ours) }, block)?.toString('latin1');
}

describe('a file that another writer continues to write', () => {
  it.each([
    '2 two\n',
    '2 two\n3 three\n',
    '# x\n',
    '#\n',
    '2 a line longer than all that stands there, markers and members\n',
  ])("is recovered as that writer's content, without remnants of the managed block: %j", (more) => {
    expect(meant(overlaid(OURS, 6, more))).toBe(`1 one\n${more}`);
  });

  it('is also recovered if the managed block became shorter than the one that the writer saw', () => {
    const theirs = '1 one\n# BEGIN x\n10.0.0.2 a\n10.0.0.3 b\n10.0.0.4 c\n# END x\n';
    expect(meant(overlaid(OURS, theirs.length, '2 two\n'), theirs)).toBe(`${theirs}2 two\n`);
  });

  it.each([
    ['nothing happened', OURS],
    ['a line was put at the end', `${OURS}2 two\n`],
    ['a line was put in front', `0 zero\n${OURS}`],
    ['somebody edited a member', OURS.replace('10.0.0.3', '10.0.0.4')],
    ['it is a new file', '1 one\n2 two\n'],
  ])('is taken as it stands when %s', (_title, now) => {
    expect(meant(now)).toBeUndefined();
  });

  it('keeps every line of the other writer, whatever it contains', async () => {
    const line = fc.string({ unit: fc.constantFrom('1', '0', '.', ' ', 'a', '#'), maxLength: 30 });
    await fc.assert(
      fc.property(
        fc.array(line, { maxLength: 4 }),
        fc.array(line, { minLength: 1, maxLength: 6 }),
        (before, after) => {
          const theirs = before.map((one) => `${one}z\n`).join('');
          const more = after.map((one) => `${one}z\n`).join('');
          const ours = `${theirs}${OURS.slice(6)}`;
          expect(meant(overlaid(ours, theirs.length, more), theirs, ours)).toBe(theirs + more);
        },
      ),
    );
  });
});
