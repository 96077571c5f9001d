import { expect, it } from 'vitest';
import { LIST, settled } from './scene.ts';

it.each([
  ['two rows share an id', ({ a, b }) => Object.assign(a, { id: b.id })],
  ['a notice has a future id', ({ notice }) => Object.assign(notice, { id: 1_000 })],
  [
    'a notice waits for no subscriber',
    ({ notice }) => Object.assign(notice, { key: 'gone', isWaiting: true }),
  ],
  ['a live member is reaped', ({ a }) => Object.assign(a, { isReaped: true })],
  ['a failure is forgotten', ({ b }) => Object.assign(b, { hasFailed: false })],
  ['a seen member awaits a reap', ({ b }) => Object.assign(b, { realReapUntil: 1 })],
  ['an absent member has no mark', ({ b }) => b.marks.clear()],
  ['a live member has no mark', ({ a }) => a.marks.clear()],
  ['a mark has no subscriber', ({ a, mark }) => a.marks.set('gone', mark)],
  ['a join is never sent', ({ mark }) => mark.runs.pop()],
  ['a run is recorded twice', ({ mark }) => mark.runs.push(mark.runs[0])],
  ['a mark is not saved', ({ record }) => record.handlers.pop()],
])('finds a broken invariant if %s', (_, corrupt) => {
  const { ledger } = settled(LIST).event('failed', 'b');
  const [a, b] = ledger.state.rows;
  corrupt({ a, b, mark: a.marks.get('list'), notice: ledger.unfinished[0], record: ledger.records()[0] });
  expect(() => ledger.assertInvariants()).toThrow('broken invariant');
});
