import { expect, it, vi } from 'vitest';
import { WireError } from '../../../../src/base/errors.ts';
import { MAX_TOMBSTONES, receivesGossip } from '../../../../src/swim/members/table.ts';
import { HERE, THERE } from '../../../support/machines/lone-swim.ts';
import { facts } from '../../../support/machines/serf-parts.ts';
import { swimBench } from '../context.ts';

function setup() {
  const bench = swimBench({ gossipToTheDeadTimeMs: 30_000 });
  return { ...bench, members: bench.context.members };
}

it('gossips to live peers, and to dead members for a limited time', () => {
  const { context, members, set } = setup();
  for (const status of ['alive', 'suspect', 'dead', 'left'] as const)
    members.setStatus(set(status, 'alive'), status, 10_000);
  const recipients = (now: number) =>
    ['a', 'alive', 'suspect', 'dead', 'left'].filter((name) =>
      receivesGossip(members.get(name)!, context.config, now),
    );
  expect(recipients(40_000)).toEqual(['alive', 'suspect', 'dead']);
  expect(recipients(40_001)).toEqual(['alive', 'suspect']);
});

it('stops counting a dead member and its address-like name when the member is purged', () => {
  const { members, set } = setup();
  set('web', 'dead');
  expect(members.hasAddressNames).toBe(false);
  members.setStatus(set('10.0.0.3', 'alive'), 'dead', 10_000);
  const afterPurge = (now: number) => {
    for (let i = 0; i < 3; i += 1) members.nextProbe('a', now, 5_000);
    return [members.counts.dead, members.hasAddressNames];
  };
  expect(afterPurge(11_000)).toEqual([1, true]);
  expect(afterPurge(20_000)).toEqual([0, false]);
});

it('probes the members in a new order in each cycle', () => {
  const { members, add } = setup();
  const names = add(10, 'alive');
  const cycle = () => names.map(() => members.nextProbe('a', 0, 0)?.facts.name);
  expect(cycle()).not.toEqual(cycle());
});

it.each([4, 100])('picks only the requested number among %i peers, without examining the rest', (peers) => {
  const { members, add } = setup();
  add(peers, 'alive');
  const accepts = vi.fn(() => true);
  expect(members.pick(3, accepts)).toHaveLength(3);
  expect(accepts.mock.calls.length).toBeLessThan(10);
});

it('loads unknown members as alive, and leaves known members unchanged', () => {
  const { members } = setup();
  members.load(
    0,
    ['a', 'b'].map((name) => ({ facts: facts(name), incarnation: 7, status: 'alive', since: 0 })),
  );
  expect([members.liveCount, members.get('a')?.incarnation, members.get('b')?.incarnation]).toEqual([
    2, 0, 7,
  ]);
});

it('reports the time of the last message once a message has arrived', () => {
  const { members } = setup();
  expect(members.heardAt).toBeUndefined();
  members.markReceived(5);
  expect(members.heardAt).toBe(5);
});

it('lists an address with a wrong key until its traffic decrypts or stops', () => {
  const { keyMismatches } = setup().members;
  keyMismatches.dropped(600_000, THERE, new WireError('cipher-key', ''));
  keyMismatches.dropped(600_000, HERE, new WireError('truncated', ''));
  expect([
    keyMismatches.recent(660_000).undecryptable,
    keyMismatches.recent(3_600_000).undecryptable,
  ]).toEqual([['10.0.0.99:999'], []]);
  keyMismatches.decrypted(THERE);
  expect(keyMismatches.recent(660_000).undecryptable).toEqual([]);
});

it('takes a peer for keyless from its plaintext reply until its next encrypted one', () => {
  const { keyMismatches } = setup().members;
  keyMismatches.replied(0, THERE, new WireError('stream-not-encrypted', ''));
  keyMismatches.dropped(1, THERE, new WireError('cipher-key', ''));
  expect(keyMismatches.recent(2)).toEqual({ undecryptable: [], keyless: ['10.0.0.99:999'] });
  keyMismatches.replied(3, THERE, new WireError('cipher-key', ''));
  expect(keyMismatches.recent(4)).toEqual({ undecryptable: ['10.0.0.99:999'], keyless: [] });
});

it('tracks how the peers have listed this node since its first state sync', () => {
  const { visibility } = setup().members;
  for (const now of [1, 2]) visibility.synced(now, 'absent');
  expect(visibility).toMatchObject({ isUnlisted: false, doubts: 2, listedAt: undefined });
  visibility.synced(3, THERE);
  expect(visibility).toMatchObject({ isUnlisted: false, doubts: 3, listedAt: THERE });
  visibility.synced(4, 'here');
  expect(visibility).toMatchObject({ joinedAt: 1, doubts: 0, listedAt: undefined });
});

it('evicts the oldest tombstone above the limit, and reports the usage', () => {
  const { members } = setup();
  for (let i = 0; i <= MAX_TOMBSTONES; i += 1) members.addTombstone(0, facts(`n${i}`), 1, 60_000);
  expect(['n0', 'n1'].map((name) => members.hasTombstone(name, 0))).toEqual([false, true]);
  expect(members.tombstoneUsage).toMatchObject({ size: MAX_TOMBSTONES, limit: MAX_TOMBSTONES });
});
