import { describe, expect, it } from 'vitest';
import { MAX_JOB_OUTPUT_BYTES } from '../../../../../src/api/jobs.ts';
import { JobOutput } from '../../../../../src/features/jobs/target/output.ts';

function collected(text: string, chunkBytes: number) {
  const output = new JobOutput();
  const bytes = Buffer.from(text);
  for (let at = 0; at < bytes.length; at += chunkBytes) output.push(bytes.subarray(at, at + chunkBytes));
  const { output: kept, cutBytes } = output.snapshot();
  return { text: Buffer.from(kept).toString(), cutBytes };
}

const numbers = (bytes: number): string =>
  Array.from({ length: Math.ceil(bytes / 64) }, (_, n) => `${n}`.padEnd(64))
    .join('')
    .slice(0, bytes);

describe('JobOutput', () => {
  it.each([0, 5, MAX_JOB_OUTPUT_BYTES])('keeps %i bytes unchanged', (bytes) => {
    const { text, cutBytes } = collected(numbers(bytes), 4_097);
    expect([text === numbers(bytes), cutBytes]).toEqual([true, 0]);
  });

  it.each([
    [MAX_JOB_OUTPUT_BYTES + 1, 1_000],
    [4 * MAX_JOB_OUTPUT_BYTES + 13, 65_537],
    [3 * MAX_JOB_OUTPUT_BYTES, 3 * MAX_JOB_OUTPUT_BYTES],
  ])('keeps the start and the end of %i bytes in chunks of %i', (bytes, chunkBytes) => {
    const all = numbers(bytes);
    const { text, cutBytes } = collected(all, chunkBytes);
    const [head = '', tail = ''] = text.split('\n[reeve: output was cut here]\n');
    expect([text.length, all.startsWith(head), all.endsWith(tail)]).toEqual([
      MAX_JOB_OUTPUT_BYTES,
      true,
      true,
    ]);
    expect(head.length + cutBytes + tail.length).toBe(bytes);
  });
});
