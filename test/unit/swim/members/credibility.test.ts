import { expect, it } from 'vitest';
import { Credibility, MANY_MISSING } from '../../../../src/swim/members/credibility.ts';
import { swimBench } from '../context.ts';

const claim = (from: string) => ({ name: 'b', incarnation: 1, from });

function setup({ alive = 20, missing = 2, score = 0, asksBack = true } = {}) {
  const { context, add } = swimBench({ deaths: { asksBack, inquests: true, parallelProbes: true } });
  add(alive - 1, 'alive');
  add(1, 'suspect');
  add(missing - 1, 'dead');
  context.awareness.apply(score);
  return new Credibility(context);
}

it.each([
  [{ missing: MANY_MISSING, alive: MANY_MISSING }, true],
  [{ missing: MANY_MISSING, alive: MANY_MISSING + 1 }, false],
  [{ missing: MANY_MISSING, score: 3 }, true],
  [{ missing: MANY_MISSING - 1, alive: 2, score: 3 }, false],
  [{ missing: MANY_MISSING, alive: 2, asksBack: false }, false],
])("with %j, withholds and distrusts its peers' dead claims: %s", (view, isPartitioned) => {
  const credibility = setup(view);
  expect(credibility.withholds(claim('alive0'), { proof: 'timeout', by: 'alive0' })).toBe(isPartitioned);
  expect(credibility.isUnreliable(0, claim('alive0'))).toBe(isPartitioned);
  expect(credibility.isUnreliable(0, claim('a'))).toBe(false);
});

it('withholds its own dead claim only if this node is unhealthy and no peer has confirmed the suspicion', () => {
  const withholds = (score: number, confirmations: number) =>
    setup({ score }).withholds(claim('a'), { proof: 'timeout', by: 'a', confirmations });
  expect([withholds(3, 0), withholds(3, 1), withholds(0, 0)]).toEqual([true, false, false]);
});

it('distrusts claims from suspect and dead members, and temporarily from members that have returned', () => {
  const credibility = setup();
  credibility.missed(600_000, 'alive0');
  const distrusted = (now: number) =>
    ['suspect0', 'dead0', 'alive0', 'alive1', 'unknown'].filter((name) =>
      credibility.isUnreliable(now, claim(name)),
    );
  expect(distrusted(610_000)).toEqual(['suspect0', 'dead0', 'alive0']);
  expect(distrusted(1_200_000)).toEqual(['suspect0', 'dead0']);
});
