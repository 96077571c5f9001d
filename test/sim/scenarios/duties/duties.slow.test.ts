import { describe, expect, it } from 'vitest';
import type { SituationName } from './situations.ts';
import { tryFault } from './trial.ts';

const SECOND = 1_000;
/** The default of the profile `lan`. */
const GRACE_MS = 10 * SECOND;
/** The program itself takes a quarter of a second to let go. */
const PROGRAM_MS = 300;
/** What passes beside grace and detection: the claim is known for a second, and looks are a second apart. */
const CLAIM_DELAY_MS = 3 * SECOND;
/** Longest time until a member that died without a trace is known to have failed, in clusters of this size. */
const DETECTION_MS = 12 * SECOND;

interface Bounds {
  readonly quorum?: number;
  readonly twoMs: number;
  readonly nobodyMs: number;
}

/** What docs/duties.md promises of each fault, wherever the agents can still hear each other. */
const BOUNDS: readonly (readonly [SituationName, Bounds])[] = [
  ['leave', { twoMs: 0, nobodyMs: CLAIM_DELAY_MS }],
  ['move', { twoMs: 0, nobodyMs: CLAIM_DELAY_MS }],
  ['crash', { twoMs: 0, nobodyMs: GRACE_MS + CLAIM_DELAY_MS + 2 * SECOND }],
  ['power-loss', { twoMs: 0, nobodyMs: GRACE_MS + CLAIM_DELAY_MS + DETECTION_MS }],
  ['restart', { twoMs: 0, nobodyMs: 0 }],
  ['stall', { twoMs: PROGRAM_MS, nobodyMs: GRACE_MS + CLAIM_DELAY_MS + DETECTION_MS }],
  ['cut-off', { quorum: 0.5, twoMs: 0, nobodyMs: GRACE_MS + CLAIM_DELAY_MS + DETECTION_MS }],
  ['partition-beside', { quorum: 0.5, twoMs: 0, nobodyMs: 0 }],
];

describe('a duty in a simulated cluster', () => {
  it.each(BOUNDS)(
    '%s: periods with two owners or none stay within the documented bounds, and one owner remains',
    async (fault, bounds) => {
      for (const seed of [101, 102, 103]) {
        const trial = await tryFault(fault, bounds.quorum ?? 0, seed);
        expect(trial.owners, `seed ${seed}`).toBe(1);
        expect(trial.twoMs, `seed ${seed}`).toBeLessThanOrEqual(bounds.twoMs);
        expect(trial.nobodyMs, `seed ${seed}`).toBeLessThanOrEqual(bounds.nobodyMs);
      }
    },
  );

  // In these the small side found the last members of the other one missing after that one had taken the duty.
  it.each([17, 91])(
    'a partition with a quorum (seed %i): the minority releases the duty before the majority acquires it',
    async (seed) => {
      const { twoMs, nobodyMs, owners } = await tryFault('partition', 0.5, seed);
      expect([twoMs, owners]).toEqual([0, 1]);
      expect(nobodyMs).toBeLessThanOrEqual(GRACE_MS + CLAIM_DELAY_MS + DETECTION_MS);
    },
  );

  it('has two owners for as long as a partition lasts without a quorum, and one again soon after', async () => {
    const { twoMs, settledMs, owners } = await tryFault('partition', 0, 101);
    expect(twoMs).toBeGreaterThan(30 * SECOND);
    expect(settledMs).toBeLessThan(10 * SECOND);
    expect(owners).toBe(1);
  });
});
