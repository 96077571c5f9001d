import { expect, it, vi } from 'vitest';
import { MemberLedger } from '../../../../../src/handlers/member-events/ledger/ledger.ts';
import { stateAtStart } from '../../../../../src/handlers/member-events/ledger/records.ts';
import { idOf, MAX_OUTCOMES, Outcomes } from '../../../../../src/handlers/user-events/results/outcomes.ts';
import { member, user } from '../../../events/samples.ts';
import { fakeView } from '../../member-events/ledger/fake-view.ts';

it('keeps the outcomes of simultaneous deploys while they are fresh, although unique names have filled the table', () => {
  const outcomes = new Outcomes();
  for (let at = 0; at < MAX_OUTCOMES; at += 1) outcomes.add(0, user(`built-${at}`, at), []);
  const deploys = [user('deploy', 5_000), user('deploy', 5_001)];
  const kept = () => deploys.map((event) => outcomes.get(idOf(event)) !== undefined);
  for (const event of deploys) outcomes.add(100_000, event, []);
  expect(kept()).toEqual([true, true]);
  outcomes.add(200_000, user('other', 5_002), []);
  expect(kept()).toEqual([false, true]);
  expect(outcomes.all()).toHaveLength(MAX_OUTCOMES);
});

it('does not scan all names to evict an outcome', () => {
  const outcomes = new Outcomes();
  const get = vi.fn(() => 0);
  for (let at = 0; at < MAX_OUTCOMES; at += 1)
    Object.defineProperty(outcomes.add(0, user(`built-${at}`, at), []), 'changedAt', { get });
  outcomes.add(0, user('other', 5_000), []);
  expect(get.mock.calls.length).toBeLessThan(MAX_OUTCOMES / 10);
});

it.each(['real', 'inferred'])('reads the member table once for many %s reaps', (kind) => {
  const view = fakeView();
  const members = [1, 2, 3].map((port) => ({ ...member(`old${port}`), port, status: 'failed' as const }));
  const records = members.map((one) => ({ id: one.port, member: one, handlers: ['list'] }));
  const ledger = new MemberLedger(view, stateAtStart(0, records));
  const types = new Set(['member-join', 'member-leave'] as const);
  ledger.configure(0, [
    { key: 'list', types, selects: () => true, timeoutMs: 1_000, isConcurrent: false, isSerial: false },
  ]);
  ledger.take(0);
  view.table.set('new', { ...members[1], name: 'new', status: 'alive' });
  for (const { name } of members) view.evidence.set(name, { isConfirmed: true, isExpected: false });
  const read = vi.spyOn(view, 'liveMembers');
  if (kind === 'real') ledger.event(1, { type: 'member-reap', members });
  else ledger.review(1);
  expect(ledger.take(1).deliveries).toMatchObject([
    { event: { type: 'member-leave', members: [{ name: 'old2' }] } },
  ]);
  expect(read).toHaveBeenCalledOnce();
});

it.each([
  ['a frequent name behind many rare names', 'succeeded', () => 'beat'],
  ['a unique name behind many running names', 'running', (at: number) => `built-${at}`],
] as const)('evicts the outcome of %s', (_, result, nameOf) => {
  const outcomes = new Outcomes();
  const rare = Array.from({ length: 100 }, (_, at) => user(`rare-${at}`, at));
  for (const event of rare) outcomes.add(0, event, [{ name: 'h', result, unfiltered: false }]);
  for (let at = 0; at < MAX_OUTCOMES; at += 1) outcomes.add(0, user(nameOf(at), 100 + at), []);
  outcomes.add(0, user('other', 5_000), []);
  expect(rare.filter((event) => outcomes.get(idOf(event)) === undefined)).toEqual([]);
  expect(outcomes.get(idOf(user(nameOf(0), 100)))).toBeUndefined();
});
