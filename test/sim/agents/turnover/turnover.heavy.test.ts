import { it } from 'vitest';
import { expectCleanTurnover, TURNOVERS } from './replacement.ts';

it.each(TURNOVERS.slice(0, 1))(
  'a cluster whose hosts join by %s and are replaced by %s is silent, and its state does not grow',
  expectCleanTurnover,
);
