import { expect, it } from 'vitest';
import type { RunState, RunStatus, TargetState } from '../../../../../../src/api/jobs.ts';
import {
  currentRun,
  nextOrder,
  promotionOf,
} from '../../../../../../src/features/jobs/core/catch-up/current-run.ts';
import { idOf, planOf } from './plans.ts';

const keyOf = (order: number): string => `jobs/deploy/${idOf(order)}`;
const settingsOf = (...orders: number[]): Map<string, string> =>
  new Map(orders.map((order) => [keyOf(order), JSON.stringify({ order, args: [`v${order}`] })]));

function ended(state: RunState, states: readonly TargetState[], coversAll = true): RunStatus {
  const targets = states.map((each, at) => ({ node: `web${at}`, state: each }));
  return { plan: planOf('v5', { order: 5, coversAll }), state, targets } as unknown as RunStatus;
}

it('takes the highest order as current, and ignores other settings', () => {
  const settings = settingsOf(7, 3)
    .set(keyOf(9), 'not JSON')
    .set('jobs/deploy/note', '{"order":8,"args":[]}');
  expect(currentRun(settings, 'deploy')).toEqual({ id: idOf(7), order: 7, args: ['v7'] });
  expect(currentRun(settings, 'dep')).toBeUndefined();
});

it('orders a run after every known run, even if the clock is behind', () => {
  expect([nextOrder(100.5, [3]), nextOrder(100, [3, 900])]).toEqual([100, 901]);
});

it.each<[RunState, TargetState[], boolean]>([
  ['succeeded', ['succeeded', 'unreachable'], true],
  ['failed', ['succeeded', 'failed'], false],
  ['failed', ['succeeded', 'not-started'], false],
  ['failed', ['unreachable'], false],
  ['cancelled', ['succeeded', 'unreachable'], false],
])('a run that has %s with %j becomes current: %s', (state, states, expected) => {
  expect(promotionOf(settingsOf(), ended(state, states)) !== undefined).toBe(expected);
});

it('replaces older runs, but neither a newer one nor with a run on some hosts', () => {
  const status = ended('succeeded', ['succeeded']);
  expect(promotionOf(settingsOf(3), status)).toEqual({
    key: keyOf(5),
    value: '{"order":5,"args":["v5"]}',
    obsoleteKeys: [keyOf(3)],
  });
  expect(promotionOf(settingsOf(6), status)).toBeUndefined();
  expect(promotionOf(settingsOf(3), ended('succeeded', ['succeeded'], false))).toBeUndefined();
});
