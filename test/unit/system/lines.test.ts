import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { linesOf } from '../../../src/system/lines.ts';

const read = (chunks, maxBytes = 16) => linesOf(Readable.from(chunks), maxBytes);

it('ends lines only at a line feed and at the end of the input', async () => {
  const bytes = [...Buffer.from('a\u2028b\rc\n\né\u2029')].map((byte) => Buffer.of(byte));
  expect(await Array.fromAsync(read(bytes))).toEqual(['a\u2028b\rc', '', 'é\u2029']);
});

it.each([
  ['has ended', [`first\n${'x'.repeat(16)}\nlast\n`]],
  ['has not ended', ['first\n', 'x'.repeat(10), 'x'.repeat(10)]],
])('yields the earlier lines, and then fails at an overlong line that %s', async (_when, chunks) => {
  const lines = read(chunks);
  expect((await lines.next()).value).toBe('first');
  await expect(lines.next()).rejects.toThrow('exceeds the limit of 16 bytes');
});
