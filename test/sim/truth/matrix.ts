import type { Millis } from '../../../src/base/machine.ts';
import { seededRandom } from '../../../src/base/random.ts';

const CHANGES = [
  'leaves',
  'stops',
  'crashes',
  'loses-power',
  'force-left',
  'pruned',
  'reaped',
  'new-tags',
  'new-address',
  'replaced',
  'replaced-elsewhere',
] as const;
const ABSENCES = ['suspended', 'cut-off', 'minority', 'crashed', 'stopped'] as const;
const RESTARTS = ['stays', 'restarts', 'is-killed'] as const;
const HOUR_MS = 3_600_000;
const DURATIONS_MS = [10_000, 45_000, 75_000, 300_000, HOUR_MS];
/** The share of the hour-long absences that run in the large cluster. */
const HOUR_SHARE = 0.05;

/** One run: a member changes while another host is away. */
export interface Cell {
  readonly change: (typeof CHANGES)[number];
  readonly absence: (typeof ABSENCES)[number];
  readonly awayMs: Millis;
  readonly size: number;
  /** If true, about half of the members follow Serf's rules. */
  readonly isMixed: boolean;
  /** What one observer does between the change and the host's return. */
  readonly observer: (typeof RESTARTS)[number];
}

export function nameOf({ change, absence, awayMs, size, isMixed, observer }: Cell): string {
  return [change, absence, `${awayMs / 1000}s`, size, isMixed ? 'mixed' : 'reeve', observer].join('/');
}

/** All cells. The large cluster and the longest absence run with one random kind of observer, and the others with each kind. */
export function matrix(): Cell[] {
  const random = seededRandom(1, 'matrix');
  const cases = CHANGES.flatMap((change) =>
    ABSENCES.flatMap((absence) =>
      DURATIONS_MS.flatMap((awayMs) =>
        [false, true].map((isMixed) => ({ change, absence, awayMs, isMixed })),
      ),
    ),
  );
  return cases.flatMap((one) => {
    // The shortest absence leaves no time for a restart.
    const observers = one.awayMs === DURATIONS_MS[0] ? RESTARTS.slice(0, 1) : RESTARTS;
    const any = observers[random.below(observers.length)] ?? 'stays';
    const small = (one.awayMs === HOUR_MS ? [any] : observers).map((observer) => ({
      ...one,
      size: 4,
      observer,
    }));
    if (one.awayMs === HOUR_MS && random.float() >= HOUR_SHARE) return small;
    return [...small, { ...one, size: 24, observer: any }];
  });
}
