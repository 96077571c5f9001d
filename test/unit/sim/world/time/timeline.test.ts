import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Timeline } from '../../../../../src/sim/world/time/timeline.ts';

describe('the timeline', () => {
  it('runs items in time order, and those of one instant in the order they were scheduled', async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(20), { maxLength: 3_000 }), (instants) => {
        const timeline = new Timeline();
        const seen: number[] = [];
        instants.forEach((at, order) => {
          timeline.push(at, () => void seen.push(order));
        });
        timeline.runTo(20);
        const expected = instants
          .map((at, order) => ({ at, order }))
          .sort((a, b) => a.at - b.at || a.order - b.order)
          .map(({ order }) => order);
        expect(seen).toEqual(expected);
        expect(timeline.nextAt).toBe(Number.POSITIVE_INFINITY);
      }),
    );
  });

  it('mixes wakes and items in the order they were caused, and never goes back', () => {
    const timeline = new Timeline();
    const seen: string[] = [];
    const happens = (what: string) => () => void seen.push(`${what}@${timeline.now}`);
    const [first, second, third, fourth] = [1, 2, 3, 4].map((host) => timeline.wake(happens(`host ${host}`)));
    timeline.push(5, happens('a'));
    first?.(5);
    timeline.push(5, happens('b'));
    second?.(3);
    third?.(4);
    third?.(Number.POSITIVE_INFINITY);
    second?.(6);
    timeline.runTo(10);
    fourth?.(2);
    timeline.runTo(11);
    expect(seen).toEqual(['a@5', 'host 1@5', 'b@5', 'host 2@6', 'host 4@10']);
    expect(timeline.nextAt).toBe(Number.POSITIVE_INFINITY);
  });

  it('wakes each host at the last instant set for it, and none that was taken away', async () => {
    const change = fc.record({ host: fc.nat(600), at: fc.option(fc.nat(50)) });
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 1_500 }), (changes) => {
        const timeline = new Timeline();
        const woken: number[] = [];
        const wakes = Array.from({ length: 601 }, (_, host) => timeline.wake(() => void woken.push(host)));
        const model = new Map<number, { at: number; order: number }>();
        changes.forEach(({ host, at }, order) => {
          wakes[host]?.(at ?? Number.POSITIVE_INFINITY);
          if (at === null) model.delete(host);
          else model.set(host, { at, order });
          const instants = [...model.values()].map((wake) => wake.at);
          if (order % 100 === 0)
            expect(timeline.nextAt).toBe(Math.min(Number.POSITIVE_INFINITY, ...instants));
        });
        const expected = [...model]
          .sort(([, a], [, b]) => a.at - b.at || a.order - b.order)
          .map(([host]) => host);
        timeline.runTo(50);
        expect(woken).toEqual(expected);
      }),
    );
  });
});
