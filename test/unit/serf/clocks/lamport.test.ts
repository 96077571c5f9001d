import { describe, expect, it } from 'vitest';
import { MAX_LAMPORT_TIME } from '../../../../src/base/lamport-time.ts';
import { CLOCK_REACH, LamportClock } from '../../../../src/serf/clocks/lamport.ts';

describe('a Lamport clock', () => {
  it('starts at zero and increments to the value it returns', () => {
    const clock = new LamportClock();
    expect(clock.time).toBe(0);
    expect(clock.increment()).toBe(1);
    expect(clock.time).toBe(1);
  });

  it.each([
    [41, 42],
    [42, 43],
    [43, 44],
    [100, 101],
    [0, 42],
  ])('at 42, witnessing %i gives %i', (seen, time) => {
    const clock = new LamportClock();
    clock.witness(41);
    clock.witness(seen);
    expect(clock.time).toBe(time);
  });

  it('counts exactly beyond the precision of a double', () => {
    const clock = new LamportClock();
    clock.witness(Number.MAX_SAFE_INTEGER);
    expect([clock.time, clock.increment(), clock.increment()]).toEqual([
      2n ** 53n,
      2n ** 53n + 1n,
      2n ** 53n + 2n,
    ]);
  });

  it('accepts times as far ahead as a node can lag, and no further', () => {
    const clock = new LamportClock();
    clock.witness(41);
    expect([0, 42, 42 + CLOCK_REACH, 43 + CLOCK_REACH].map((time) => clock.reaches(time))).toEqual([
      true,
      true,
      true,
      false,
    ]);
  });

  it('never wraps: at the largest time it stays there', () => {
    const clock = new LamportClock();
    clock.witness(MAX_LAMPORT_TIME);
    expect(clock.time).toBe(MAX_LAMPORT_TIME);
    expect(clock.increment()).toBe(MAX_LAMPORT_TIME);
    clock.witness(MAX_LAMPORT_TIME);
    expect(clock.time).toBe(MAX_LAMPORT_TIME);
  });
});
