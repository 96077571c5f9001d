import { expect, it, vi } from 'vitest';
import type { AliveClaim } from '../../../../src/swim/members/claims.ts';
import { Tombstones } from '../../../../src/swim/members/tombstones.ts';
import { encodeSuspect } from '../../../../src/swim/messages/messages.ts';
import { facts } from '../../../support/machines/serf-parts.ts';
import { swimBench } from '../context.ts';

const KEEP_MS = 60_000;
const B = facts('b', 2);

function setup(lastKnown?: number) {
  const { context } = swimBench();
  const tombstones = new Tombstones(context);
  tombstones.addTombstone(
    0,
    'b',
    lastKnown === undefined ? undefined : { facts: B, incarnation: lastKnown },
    KEEP_MS,
  );
  return {
    enqueue: vi.spyOn(context.queue, 'enqueue'),
    refuses: (now: number, incarnation: number) =>
      tombstones.refuses(now, { facts: B, incarnation } as AliveClaim),
  };
}

it('refuses claims up to the last known incarnation until the tombstone expires', () => {
  const { refuses } = setup(5);
  expect([refuses(1, 6), refuses(1, 5), refuses(KEEP_MS + 1, 5)]).toEqual([false, true, false]);
});

it('takes an unknown incarnation from the first claim, without extending the tombstone', () => {
  const { refuses } = setup();
  expect([refuses(10, 7), refuses(20, 7), refuses(20, 8), refuses(KEEP_MS + 1, 7)]).toEqual([
    true,
    true,
    false,
    false,
  ]);
  expect(setup().refuses(KEEP_MS + 1, 7)).toBe(false);
});

it('broadcasts one suspicion of the last known incarnation for each burst of refused claims', () => {
  const { refuses, enqueue } = setup(5);
  for (const now of [10_000, 10_100, 11_000, 30_000]) refuses(now, 3);
  const suspicion = [encodeSuspect({ node: 'b', incarnation: 5, from: 'a' }), { name: 'b' }];
  expect(enqueue.mock.calls).toEqual([suspicion, suspicion]);
});
