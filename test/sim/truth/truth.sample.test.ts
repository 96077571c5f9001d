import { expect, it } from 'vitest';
import { matrix, nameOf } from './matrix.ts';
import { tryCell } from './trial.ts';

/** A prime, so that the sample covers all values of each dimension. */
const SAMPLE_EVERY = 23;

const sample = matrix()
  .filter(({ awayMs }) => awayMs <= 75_000)
  .filter(
    ({ absence, awayMs, size, isMixed }, i) =>
      i % SAMPLE_EVERY === 0 || (absence === 'suspended' && awayMs === 75_000 && size === 4 && !isMixed),
  );

it.each(sample.map((cell) => [nameOf(cell), cell] as const))('member events are true: %s', (name, cell) => {
  expect(tryCell(cell, 1), `npm run sim -- truth --only ${name} --trace`).toEqual([]);
});
