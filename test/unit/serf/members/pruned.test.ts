import { expect, it, vi } from 'vitest';
import { PrunedMembers } from '../../../../src/serf/members/pruned.ts';
import type { SerfMemberRow } from '../../../../src/serf/members/table.ts';
import { bench, facts } from '../../../support/machines/serf-parts.ts';

const KEEP_MS = 60_000;
const LAST_KNOWN = { facts: facts('b'), incarnation: 7 };

function setup() {
  const addTombstone = vi.fn();
  const pruned = new PrunedMembers(bench({ tombstoneTimeoutMs: KEEP_MS, port: { addTombstone } }).context);
  pruned.reaped({ name: 'b', ...LAST_KNOWN } as SerfMemberRow);
  pruned.add(0, 'b', 5);
  return { pruned, addTombstone };
}

it('refuses join intents up to the latest prune until the tombstone expires', () => {
  const { pruned } = setup();
  pruned.add(0, 'b', 3);
  expect([5, 6].map((ltime) => pruned.refusesJoin(KEEP_MS, 'b', ltime))).toEqual([true, false]);
  expect(pruned.refusesJoin(KEEP_MS + 1, 'b', 5)).toBe(false);
});

it('accepts the join intents of a member that has returned', () => {
  const { pruned } = setup();
  pruned.back('b');
  expect(pruned.refusesJoin(0, 'b', 5)).toBe(false);
});

it('passes the last incarnation of a reaped member to its tombstone', () => {
  expect(setup().addTombstone.mock.calls).toEqual([[0, 'b', LAST_KNOWN, KEEP_MS]]);
});
