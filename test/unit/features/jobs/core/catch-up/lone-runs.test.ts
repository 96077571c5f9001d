import { expect, it } from 'vitest';
import { currentRun } from '../../../../../../src/api/current-run.ts';
import { LoneRunFilter, orderOfNewRun } from '../../../../../../src/features/jobs/core/catch-up/lone-runs.ts';
import { idOf } from './plans.ts';

const NOW = Date.UTC(2027, 0, 1);
const YEAR_MS = 365 * 86_400_000;

it("ranks a lone run below a cluster's, whatever the clocks and the host's former runs", () => {
  const lone = orderOfNewRun({ wallMs: NOW + YEAR_MS, isAlone: true }, 0, [NOW]);
  expect(lone).toBeLessThan(orderOfNewRun({ wallMs: 0, isAlone: false }, 0, []));
});

it.each([0, NOW])('ranks a run of the last host above the current run %i', (current) => {
  expect(orderOfNewRun({ wallMs: 0, isAlone: true }, current, [])).toBeGreaterThan(current);
});

it('orders the lone runs of different jobs by their time', () => {
  const orderAt = (wallMs: number) => orderOfNewRun({ wallMs, isAlone: true }, 0, []);
  expect(orderAt(NOW)).toBeLessThan(orderAt(NOW + 500));
});

/** Each run's argument is its number. A number above 100 stands for a run of a cluster. */
const settingsOf = (numbers: readonly number[]) =>
  new Map(
    numbers.map((number) => [
      `jobs/deploy/${idOf(number)}`,
      JSON.stringify({ order: number > 100 ? NOW + number : number, args: [String(number)] }),
    ]),
  );

it.each([
  ['a host in service discards a trial', [], [2], {}, undefined, [2]],
  ['a single host in service keeps its own run', [1], [1, 2], { own: 1 }, '1', [2]],
  ["a host in service takes a cluster's run", [1], [1, 101], { own: 1 }, '101', []],
  ['a host in service keeps the run that it has made', [], [1], { own: 1 }, '1', []],
  ['a host in service takes the successor of the run that it follows', [1], [2], {}, '2', []],
  ["a new host takes the first host's run", [], [1], { isKeptOut: true }, '1', []],
  ['a joining host discards its own later trial', [2], [1, 2], { own: 2, isKeptOut: true }, '1', [2]],
])('%s', (_, before, after, { own = 0, isKeptOut = false }, current, discarded) => {
  let settings = settingsOf(before);
  const deleted: string[] = [];
  const filter = new LoneRunFilter({
    settings: () => settings,
    jobs: () => ['deploy'],
    isOwn: (id) => id === idOf(own),
    isKeptOut: () => isKeptOut,
    adopted() {},
    discard: (_key, { id }) => deleted.push(id),
  });
  settings = settingsOf(after);
  expect(currentRun(filter.accepted(), 'deploy')?.args[0]).toBe(current);
  expect(deleted).toEqual(discarded.map(idOf));
});
