import * as fc from 'fast-check';

/** Property tests draw the same cases in every run. `REEVE_PROPERTY_SEED` selects others: a number, or `random`. */
const seed = process.env['REEVE_PROPERTY_SEED'] ?? '1';
if (!/^(?:random|-?\d+)$/.test(seed)) {
  throw new Error(`REEVE_PROPERTY_SEED must be an integer or 'random', not '${seed}'`);
}
if (seed !== 'random') fc.configureGlobal({ seed: Number(seed) });
