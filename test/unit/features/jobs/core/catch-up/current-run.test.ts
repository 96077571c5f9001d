import { expect, it } from 'vitest';
import { currentRun } from '../../../../../../src/api/current-run.ts';
import { isCompleteDeploy, type RunStatus, type TargetState } from '../../../../../../src/api/jobs.ts';
import {
  nextOrder,
  previousAfter,
  promotionOf,
  withCurrentRun,
} from '../../../../../../src/features/jobs/core/catch-up/current-run.ts';
import { idOf, planOf } from './plans.ts';

const keyOf = (order: number): string => `jobs/deploy/${idOf(order)}`;
const settingsOf = (...orders: number[]): Map<string, string> =>
  new Map(orders.map((order) => [keyOf(order), JSON.stringify({ order, args: [`v${order}`] })]));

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

it.each<[TargetState[], boolean]>([
  [['succeeded', 'unreachable'], true],
  [['succeeded', 'failed'], false],
  [['succeeded', 'not-started'], false],
  [['unreachable'], false],
])('a run on all hosts with the results %j can become current: %s', (states, expected) => {
  expect(isCompleteDeploy(planOf('v5', { order: 5, coversAll: true }), states)).toBe(expected);
  expect(isCompleteDeploy(planOf('v5', { order: 5 }), states)).toBe(false);
});

it('replaces older runs, but not a newer one', () => {
  const plan = planOf('v5', { order: 5, coversAll: true });
  expect(promotionOf(settingsOf(3), plan)).toEqual({
    key: keyOf(5),
    value: '{"order":5,"args":["v5"],"previous":["v3"]}',
    obsoleteKeys: [keyOf(3)],
  });
  expect(promotionOf(settingsOf(6), plan)).toBeUndefined();
});

const CURRENT = { id: idOf(3), order: 3, args: ['v3'], previous: ['v2'] };

it.each([
  ['a working release becomes the previous one', 'v4', false, ['v3']],
  ['a failing release never becomes the previous one', 'v4', true, ['v2']],
  ['a withdrawn release never becomes the previous one', 'v2', false, undefined],
  ['the same arguments keep the previous release', 'v3', false, ['v2']],
])('%s', (_title, release, isFailing, expected) => {
  expect(previousAfter(CURRENT, [release], isFailing)).toEqual(expected);
});

it.each([
  ['the current release', { order: 4 }, { rollback: ['v3'] }],
  [
    'the previous release if the current one was failing',
    { order: 4, replacesFailing: true },
    { rollback: ['v2'] },
  ],
  ['the previous release if it is the current run', { order: 3 }, { rollback: ['v2'], isCurrent: true }],
  ['only its successor if it has been replaced', { order: 1 }, { replacedBy: idOf(3) }],
  [
    'the previous release if it repeats the current run',
    { order: 3, repeats: idOf(3) },
    { rollback: ['v2'] },
  ],
  [
    'only the current run if it repeats a replaced one',
    { order: 2, repeats: idOf(2) },
    { replacedBy: idOf(3) },
  ],
])('a failed run names %s', (_title, catchUp, expected) => {
  const id = 'repeats' in catchUp ? 'attempt' : idOf(catchUp.order);
  const status = { id, state: 'failed', plan: planOf('new', catchUp) } as RunStatus;
  expect(withCurrentRun(status, CURRENT)).toEqual({ ...status, ...expected });
});
