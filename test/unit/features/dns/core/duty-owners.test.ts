import { expect, it } from 'vitest';
import type { OwnerReport } from '../../../../../src/api/duties.ts';
import { claimsOf, ownersOf } from '../../../../../src/features/dns/core/duty-owners.ts';
import { Holders } from '../../../../../src/features/duties/core/leased/holders.ts';
import { member } from '../../../../support/member.ts';

function owners(
  epochs: Readonly<Record<string, number>>,
  reports: readonly OwnerReport[] = [],
  offer = 'vip',
) {
  const members = ['a', 'b'].map((name) => {
    const tags = new Map([['duties', offer]]);
    if (name in epochs) tags.set('duty.vip', String(epochs[name]));
    return member(name, { agent: 'reeve', tags });
  });
  const claims = claimsOf(members).get('vip');
  return claims && ownersOf(claims, reports);
}

it('knows a duty whose candidates are all ineligible', () => {
  expect(owners({}, [], 'vip:0:c')).toEqual([]);
});

it('chooses the later epoch of two claims, unless the duty has many owners', () => {
  expect(owners({ a: 1, b: 2 })).toEqual(['b']);
  expect(owners({ a: 1, b: 2 }, [], 'vip:1:m')).toEqual(['b', 'a']);
});

it('follows heartbeats through the end of a lease and a takeover, while the tags still name the old owner', () => {
  const holders = new Holders();
  const at = (now: number) => owners({ a: 1 }, holders.reports(now));
  holders.record(0, { name: 'a', epoch: 1, phase: 'owning', until: 2_000 });
  expect([at(1_999), at(2_000)]).toEqual([['a'], []]);
  holders.record(2_100, { name: 'b', epoch: 2, phase: 'claiming', until: 4_100 });
  expect(at(2_100)).toEqual([]);
  holders.record(2_200, { name: 'b', epoch: 2, phase: 'owning', until: 4_200 });
  expect(at(2_200)).toEqual(['b']);
});

it('ignores a report about an earlier epoch than that of the tag', () => {
  expect(owners({ a: 3 }, [{ node: 'a', epoch: 1, isOwning: false }])).toEqual(['a']);
});
