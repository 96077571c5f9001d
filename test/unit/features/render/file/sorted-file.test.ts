import { expect, it } from 'vitest';
import { joinBlock, splitAtBlock } from '../../../../../src/features/render/file/block.ts';
import { withSortedLinesBack } from '../../../../../src/features/render/file/sorted-file.ts';

const BLOCK = { begin: '# BEGIN reeve hosts', end: '# END reeve hosts' };
const { begin: BEGIN, end: END } = BLOCK;
const OWN = ['10.0.0.1\ta', '10.0.0.2\tb'];
const LOCAL = '127.0.0.1 localhost';

function repaired(lines: string[], lineEnd = '\n'): string[] {
  const found = splitAtBlock('hosts', lines.map((line) => line + lineEnd).join(''), BLOCK);
  const split = withSortedLinesBack(found, OWN, '#');
  return joinBlock(split, split.inside, BLOCK).split(lineEnd).slice(0, -1);
}

it.each(['\n', '\r\n'])('takes the lines back, and moves a comment out of the block (%j)', (lineEnd) => {
  const sorted = ['', BEGIN, '# Custom', END, ...OWN, LOCAL];
  expect(repaired(sorted, lineEnd)).toEqual(['', '# Custom', BEGIN, ...OWN, END, LOCAL]);
});

it('takes the lines back after a sort in a locale that ignores punctuation', () => {
  const sorted = [...OWN, LOCAL, '::1 localhost', BEGIN, END, 'ff02::1 ip6-allnodes'];
  expect(repaired(sorted)).toEqual([LOCAL, '::1 localhost', BEGIN, ...OWN, END, 'ff02::1 ip6-allnodes']);
});

it.each([
  ['is not sorted', [LOCAL, ...OWN, BEGIN, END]],
  ['lacks one of the lines', [BEGIN, END, OWN[0], LOCAL]],
  ['has an edited line', [BEGIN, END, OWN[0], `${OWN[1]} alias`]],
  ['still has an entry in the block', [...OWN, BEGIN, 'cafe::1 c', END]],
])('leaves a file alone that %s', (_, lines) => {
  expect(repaired(lines)).toEqual(lines);
});
