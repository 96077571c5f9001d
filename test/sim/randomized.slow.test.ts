import { describe, expect, it } from 'vitest';
import { FAULT_NAMES, type FaultCounts } from '../../src/sim/world/faults.ts';
import { scenarioOf } from './randomized/generate.ts';
import { addCounts } from './randomized/operators.ts';
import { type RunResult, runScenario } from './randomized/run.ts';

/**
 * The seeds are fixed, so results change only when behavior does. `npm run sim -- random` runs more seeds.
 */
const BAND = Array.from({ length: 60 }, (_, i) => i + 1);
const CHUNK = 10;

function told({ violations }: RunResult): string[] {
  return violations.map(({ at, check, text }) => `${Math.round(at)} ${check}: ${text}`);
}

describe('chaos, then calm', () => {
  let faults: FaultCounts | undefined;
  const reached = { asked: 0, answered: 0 };

  it.each(BAND.filter((seed) => seed % CHUNK === 1))('seeds from %i violate no invariant', (from) => {
    for (let seed = from; seed < from + CHUNK; seed += 1) {
      const result = runScenario(scenarioOf(seed));
      expect(told(result), `npm run sim -- --seed ${seed}`).toEqual([]);
      faults = faults === undefined ? result.faults : addCounts(faults, result.faults);
      reached.asked += result.reached.asked;
      reached.answered += result.reached.answered;
    }
  });

  it('every kind of fault was injected', () => {
    const silent = FAULT_NAMES.filter((name) => (faults?.[name] ?? 0) === 0);
    expect(silent).toEqual([]);
  });

  it('nearly all members answer queries in the calm phase', () => {
    expect(reached.asked).toBeGreaterThan(0);
    expect(reached.answered / reached.asked).toBeGreaterThan(0.95);
  });
});
