import { describe, expect, it } from 'vitest';
import { IdleGc } from '../../../src/system/idle-gc.ts';

/** Looks after so much processor time each; says at which of them garbage was collected. The last number of members stays. */
function collectedAt(spent: readonly number[], costMs = 0, members = [1000]): readonly number[] {
  const collected: number[] = [];
  let cpuMs = 130;
  let look = 0;
  const collector = new IdleGc(
    () => {
      collected.push(look);
      cpuMs += costMs;
    },
    () => cpuMs,
    () => members[Math.min(look, members.length - 1)] ?? 0,
  );
  for (const more of spent) {
    look += 1;
    cpuMs += more;
    collector.poll();
  }
  return collected;
}

describe('garbage is collected', () => {
  it('once after startup in a large cluster, when startup is complete', () => {
    expect(collectedAt([400, 160, 20, 20, 20, 20])).toEqual([3]);
  });

  it('not after the start in a small cluster, but when that has grown', () => {
    expect(collectedAt([20, 20, 20, 20, 20, 20], 0, [1, 24, 24, 200, 400, 2000])).toEqual([4]);
  });

  it('after a busy period, not during it', () => {
    expect(collectedAt([20, 20, 900, 5000, 900, 20, 20])).toEqual([1, 6]);
  });

  it('after several short busy periods that add up to as much', () => {
    expect(collectedAt([20, 200, 20, 200, 20, 200, 20, 20])).toEqual([1, 7]);
  });

  it('never by a quiet process, however long it runs', () => {
    expect(collectedAt(Array.from({ length: 10_000 }, () => 140))).toEqual([1]);
  });

  it('less often if it takes long, and its own time does not count as work', () => {
    expect(collectedAt([20, 900, 20, 2000, 20, 20], 200)).toEqual([1, 5]);
  });
});
