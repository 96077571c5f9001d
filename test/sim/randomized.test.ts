import { describe, expect, it } from 'vitest';
import { PROFILES } from '../../src/swim/config.ts';
import { boundMs, convergenceBound } from './randomized/bound.ts';
import { scenarioOf } from './randomized/generate.ts';
import { type RunResult, runScenario } from './randomized/run.ts';
import type { Scenario } from './randomized/scenario.ts';
import { brokenChecks, failsLike, shrink } from './randomized/shrink.ts';
import { REGRESSIONS } from './regressions.ts';

function told({ violations }: RunResult): string[] {
  return violations.map(({ at, check, text }) => `${Math.round(at)} ${check}: ${text}`);
}

describe('chaos, then calm', () => {
  // The full band of seeds is in randomized.slow.test.ts.
  it('a seed violates no invariant, and reproduces the same run byte for byte', () => {
    const first = runScenario(scenarioOf(7));
    expect(told(first), 'npm run sim -- --seed 7').toEqual([]);
    expect(runScenario(scenarioOf(7)).hash).toBe(first.hash);
    expect(runScenario(scenarioOf(8)).hash).not.toBe(first.hash);
  });
});

describe('regression scenarios', () => {
  it.each(REGRESSIONS)('seed $scenario.seed: $what', ({ scenario }) => {
    expect(told(runScenario(scenario))).toEqual([]);
  });
});

describe('the convergence bound', () => {
  it('is derived from the configuration and grows with the number of names ever used', () => {
    const small = convergenceBound(PROFILES.lan, 30_000, 3);
    expect(small).toEqual({
      streamsOver: 30_000,
      found: 2 * 16_000 + 10_000 + 10_000,
      probed: 5 * 8_000,
      condemned: 2 * 24_000,
      reclaimed: 30_000,
      told: 4 * 30_000,
    });
    expect(boundMs(convergenceBound(PROFILES.lan, 30_000, 40))).toBeGreaterThan(boundMs(small));
  });
});

describe('shrinking', () => {
  it('finds the one step that matters, in the smallest cluster that shows it', () => {
    const full = { ...scenarioOf(3), size: 6 } satisfies Scenario;
    const culprit = { at: 5_000, action: { type: 'tags', node: 'n2', tags: { a: 'b' } } } as const;
    const steps = [...full.steps, culprit].sort((a, b) => a.at - b.at);
    const small = shrink(
      { ...full, steps },
      ({ steps: kept, size }) => size >= 2 && kept.some(({ action }) => action === culprit.action),
    );
    expect(small.steps).toEqual([culprit]);
    expect([small.size, small.finale]).toEqual([2, []]);
  });

  it('preserves which invariant was violated', () => {
    const { scenario } = REGRESSIONS[0] as (typeof REGRESSIONS)[number];
    expect(failsLike(['convergence'])(scenario)).toBe(false);
    const violations = [
      { at: 1, check: 'b', text: '' },
      { at: 2, check: 'a', text: '' },
      { at: 3, check: 'b', text: '' },
    ];
    expect(brokenChecks({ violations })).toEqual(['a', 'b']);
  });
});
