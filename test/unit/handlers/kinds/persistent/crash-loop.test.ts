import { expect, it } from 'vitest';
import { CatchUpBreaker } from '../../../../../src/handlers/kinds/persistent/crash-loop.ts';

/** A process exits on a catch-up join (c), a real join (j), a catch-up leave (l) or no event (n), or becomes stable (s). */
const SUSPECTS = {
  c: { event: { type: 'member-join', catchUp: true } },
  j: { event: { type: 'member-join' } },
  l: { event: { type: 'member-leave', catchUp: true } },
};

it.each(['ccCccC', 'ccjccC', 'cclc', 'ccnCn', 'ccsccC', 'ccCjSs', 'ccCSccCsccCS'])(
  'drops or repeats the catch-up at the capital letters of %s',
  (steps) => {
    const breaker = new CatchUpBreaker();
    const acts = (step: string) => (step === 's' ? breaker.stabilized() : breaker.exited(SUSPECTS[step]));
    expect(steps.toLowerCase().replace(/./g, (step) => (acts(step) ? step.toUpperCase() : step))).toBe(steps);
  },
);
