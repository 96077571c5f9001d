import { describe, expect, test } from 'vitest';
import { OutputTail } from '../../../../src/system/programs/outputs.ts';
import { exitText } from '../../../../src/system/programs/run-program.ts';

describe('OutputTail', () => {
  test.each([
    [['abc'], 'abc'],
    [['abcde'], 'bcde'],
    [['ab', 'cd', 'ef'], 'cdef'],
    [['abcdefgh', 'i'], 'fghi'],
    [['a', 'bcdefgh'], 'efgh'],
    [['abcd', 'efgh'], 'efgh'],
  ])('of %j keeps the last four bytes', (chunks, kept) => {
    const tail = new OutputTail(4);
    for (const chunk of chunks) tail.push(Buffer.from(chunk));
    expect(Buffer.from(tail.bytes()).toString()).toBe(kept);
    expect(tail.total).toBe(chunks.join('').length);
  });
});

test('exit statuses are formatted as in Serf', () => {
  expect(exitText({ type: 'code', code: 0 })).toBeUndefined();
  expect(exitText({ type: 'code', code: 3 })).toBe('exit status 3');
  expect(exitText({ type: 'signal', signal: 'SIGKILL' })).toBe('signal: killed');
});
