import { describe, expect, it } from 'vitest';
import { SendBudget } from '../../../../src/swim/broadcasts/send-budget.ts';
import { phaseOf } from '../../../../src/swim/members/rings.ts';

const COPIES = 3;
const PAUSE_MS = 200 / 0.9;

/** The credit of a member that has sent at time 0 until none was left. */
function spent(name = 'node-1'): SendBudget {
  const credit = new SendBudget({ name, gossipIntervalMs: 200, gossipNodes: 3 });
  while (credit.availableAt <= 0) credit.spend(0, COPIES, false);
  return credit;
}

describe('the send budget', () => {
  it('never runs out at one datagram per round, however many copies are sent', () => {
    const credit = new SendBudget({ name: 'a', gossipIntervalMs: 200, gossipNodes: 3 });
    for (let now = 0; now < 60_000; now += 200) {
      expect(credit.availableAt).toBeLessThanOrEqual(now);
      credit.spend(now, 9, false);
    }
  });

  it.each([
    [3, PAUSE_MS],
    [5, (PAUSE_MS * 5) / 3],
    [13, 400],
  ])('in a stream lets a datagram for %i members leave every %d ms', (copies, pauseMs) => {
    const credit = spent();
    const first = credit.availableAt;
    credit.spend(first, copies, false);
    expect(credit.availableAt - first).toBeCloseTo(pauseMs);
  });

  it('schedules members that batch broadcasts in the order of the first ring', () => {
    const names = ['a', 'b', 'c', 'd', 'e'].sort((a, b) => phaseOf(a) - phaseOf(b));
    const times = names.map((name) => {
      const credit = spent(name);
      credit.gathered();
      return credit.availableAt;
    });
    for (const [at, time] of times.entries()) expect(time).toBeGreaterThan(times[at - 1] ?? 0);
  });

  it.each([
    ['is free for who only passes on', false, 10, 0],
    ['is free long before the turn of who gathers', true, 150, 0],
    ['takes a turn that is near', true, 10, PAUSE_MS],
  ])('a full datagram %s', (_rule, gathers, earlyMs, costMs) => {
    const credit = spent();
    if (gathers) credit.gathered();
    const before = credit.availableAt;
    credit.spend(before - earlyMs, COPIES, true);
    expect(credit.availableAt - before).toBeCloseTo(costMs);
  });
});
