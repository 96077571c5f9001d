import { Readable } from 'node:stream';
import { expect, it, vi } from 'vitest';
import { run } from './fake-context.ts';

const BYTES = Buffer.of(0xff, 0, 10);

it.each([
  [['-stdin', 'e'], BYTES, /^$/],
  [['e', '-'], Buffer.from('-'), /-stdin NAME/],
  [['e'], null, /^$/],
])('event %j reads standard input only with the flag', async (words, payload, hint) => {
  const event = vi.fn(async () => undefined);
  const result = await run(['event', ...words], { client: { event }, stdin: Readable.from([BYTES]) });
  expect(result).toMatchObject({ code: 0, stderr: expect.stringMatching(hint) });
  expect(event).toHaveBeenCalledWith('e', payload, false, expect.any(Function));
});

it.each([
  [['q'], /query_size_limit.*jobs/],
  [['q', 'x'], /not both/],
])('query -stdin %j with a large input is refused', async (words, text) => {
  const result = await run(['query', '-stdin', ...words], { stdin: Readable.from([Buffer.alloc(1 << 20)]) });
  expect(result).toMatchObject({ code: 1, stderr: expect.stringMatching(text) });
});
