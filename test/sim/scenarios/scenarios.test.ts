import { describe, expect, it } from 'vitest';
import { runScenario } from '../randomized/run.ts';
import type { Scenario } from '../randomized/scenario.ts';
import { narrate } from '../randomized/trace-text.ts';

/**
 * Small scenarios that are compared with their full trace, so that a change in behavior appears as a readable
 * diff.
 */

const QUIET: Omit<Scenario, 'steps' | 'chaosMs'> = {
  seed: 1,
  size: 3,
  profile: 'lan',
  encrypted: false,
  protocols: [5],
  maxQueueDepth: 4096,
  finale: [],
};

function story(scenario: Pick<Scenario, 'steps' | 'chaosMs'>): string[] {
  const lines: string[] = [];
  const { violations } = runScenario(
    { ...QUIET, ...scenario },
    { prepare: (stage) => narrate(stage, (line) => lines.push(line)) },
  );
  expect(violations).toEqual([]);
  return lines.filter((line) => !/ (?:user-event|query): /.test(line));
}

describe('scenarios', () => {
  it('a member dies and stays dead', () => {
    const crash = { type: 'crash', node: 'n3', disk: 'kept', powerLoss: true, newAddress: false } as const;
    expect(
      story({ chaosMs: 20_000, steps: [{ at: 1_000, action: crash }] }).join('\n'),
    ).toMatchInlineSnapshot(`
      "    0.000 n1 starts at 10.0.0.1
          0.000 n1 member-join n1
          0.000 n2 starts at 10.0.0.2
          0.000 n2 member-join n2
          0.000 n3 starts at 10.0.0.3
          0.000 n3 member-join n3
          0.003 n1 member-join n2
          0.003 n1 member-join n3
          0.004 n2 member-join n1
          0.004 n3 member-join n1
          0.004 n3 member-join n2
          0.004 n2 member-join n3
          1.250 n3 ends: crashed
          4.679 n1 member-failed n3
          4.680 n2 member-failed n3
         36.360 n2 ends: crashed
         37.360 n2 starts at 10.0.0.2
         37.360 n2 member-join n2
         37.368 n2 member-join n1
         48.860 n2 ends: crashed
         50.115 n1 member-failed n2
         54.360 n2 starts at 10.0.0.2
         54.360 n2 member-join n2
         54.368 n2 member-join n1
         54.369 n1 member-join n2"
    `);
  });

  it('a member leaves and comes back', () => {
    const leave = { type: 'leave', node: 'n2', returnAfterMs: 5_000 } as const;
    expect(
      story({ chaosMs: 15_000, steps: [{ at: 1_000, action: leave }] }).join('\n'),
    ).toMatchInlineSnapshot(`
      "    0.000 n1 starts at 10.0.0.1
          0.000 n1 member-join n1
          0.000 n2 starts at 10.0.0.2
          0.000 n2 member-join n2
          0.000 n3 starts at 10.0.0.3
          0.000 n3 member-join n3
          0.003 n1 member-join n2
          0.003 n1 member-join n3
          0.004 n2 member-join n1
          0.004 n3 member-join n1
          0.004 n3 member-join n2
          0.004 n2 member-join n3
          1.300 n2 member-leave n2
          1.301 n3 member-leave n2
          1.301 n1 member-leave n2
          2.350 n2 ends: left
          6.250 n2 starts at 10.0.0.2
          6.250 n2 member-join n2
          6.254 n2 member-join n1
          6.254 n2 member-join n3
          6.255 n3 member-join n2
          6.255 n1 member-join n2
         34.760 n3 ends: crashed
         35.760 n3 starts at 10.0.0.3
         35.760 n3 member-join n3
         35.768 n3 member-join n1
         35.768 n3 member-join n2
         47.260 n3 ends: crashed
         48.515 n1 member-failed n3
         48.515 n2 member-failed n3
         52.760 n3 starts at 10.0.0.3
         52.760 n3 member-join n3
         52.768 n3 member-join n1
         52.768 n3 member-join n2
         52.769 n1 member-join n3
         52.769 n2 member-join n3
         57.679 n1 member-failed n2
         57.680 n3 member-failed n2
         60.008 n3 member-join n2
         60.008 n1 member-join n2"
    `);
  });
});
