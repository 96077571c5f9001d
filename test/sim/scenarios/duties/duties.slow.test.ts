import { describe, expect, it } from 'vitest';
import type { SituationName } from './situations.ts';
import { tryFault } from './trial.ts';

const SECOND = 1_000;
/** The default of the profile `lan`. */
const GRACE_MS = 10 * SECOND;
/** The duty's script takes a quarter of a second to release the duty. */
const PROGRAM_MS = 300;
/**
 * The delay in addition to grace and detection: a claim must be known for a second, and checks run once per
 * second.
 */
const CLAIM_DELAY_MS = 3 * SECOND;
/** The longest time to detect a member that died silently, in clusters of this size. */
const DETECTION_MS = 12 * SECOND;

interface Bounds {
  readonly quorum?: number;
  readonly twoMs: number;
  readonly nobodyMs: number;
}

/**
 * The bounds that docs/duties.md guarantees for each fault, provided that the agents can still communicate.
 */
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

  // With these seeds, the minority once detected the last failures of the majority only after the majority
  // had acquired the duty.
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
