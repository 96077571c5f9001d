import { expect, it } from 'vitest';
import { seededRandom } from '../../../../src/base/random.ts';
import { MemberDirectory } from '../../../../src/serf/members/directory.ts';
import { sortedInfos } from '../../../../src/serf/members/infos.ts';
import { infoOf, SerfMembers } from '../../../../src/serf/members/table.ts';
import { ownVersions } from '../../../../src/swim/members/versions.ts';
import { bench, facts } from '../../../support/machines/serf-parts.ts';

it('loads only unknown members, and lists all members by name', () => {
  const table = new SerfMembers(1);
  table.add(facts('b'), 'failed');
  table.load(['c', 'b', 'a', 'd'].map((name) => facts(name)));
  expect(sortedInfos(table).map(({ name, status }) => `${name} ${status}`)).toEqual([
    'a alive',
    'b failed',
    'c alive',
    'd alive',
  ]);
});

it('keeps exact 64-bit Lamport times, and skips erased members', () => {
  const [table, large] = [new SerfMembers(1), 2n ** 63n + 1n];
  const erased = table.add(facts('a'), 'failed');
  table.add(facts('b'), 'alive').statusLTime = large;
  table.erase(erased);
  const times: unknown[] = [];
  table.eachLTime((...entry) => times.push(entry));
  expect(times).toEqual([[large, 'b']]);
});

it('reports each addition, update and removal', () => {
  const changed: string[] = [];
  const table = new SerfMembers(1, (name) => changed.push(name));
  const record = table.add(facts('a'), 'alive');
  record.facts = facts('a', 2);
  table.erase(record);
  expect(changed).toEqual(['a', 'a', 'a']);
});

it('finds the members at an address that are still failed', () => {
  const table = new SerfMembers(1);
  const [returned] = ['a', 'b'].map((name) => table.add(facts(name), 'failed'));
  table.setStatus(returned, 'alive');
  expect(table.gone.failedAt(facts('a').address).map(({ name }) => name)).toEqual(['b']);
});

it("lists a member's protocol versions", () => {
  const member = new SerfMembers(1).add({ ...facts('a'), vsn: Uint8Array.of(1, 3, 2, 4, 6, 5) }, 'alive');
  expect(infoOf(member)).toMatchObject({
    protocolMin: 1,
    protocolMax: 3,
    protocolCur: 2,
    delegateMin: 4,
    delegateMax: 6,
    delegateCur: 5,
  });
});

it('offers only other live reeve agents as peers', () => {
  const [table, random, vsn] = [
    new SerfMembers(1),
    seededRandom(1),
    ownVersions(bench().context.config.swim),
  ];
  const directory = new MemberDirectory(table, 'me');
  table.load([{ ...facts('me'), vsn }, facts('serf')]);
  table.add({ ...facts('down'), vsn }, 'failed');
  const peer = table.add({ ...facts('peer'), vsn }, 'alive');
  expect([directory.reevePeers(), directory.anyReevePeer(random)]).toEqual([['peer'], 'peer']);
  expect(['peer', 'serf', 'unknown'].filter((name) => directory.isReevePeer(name))).toEqual(['peer']);
  expect([directory.size, directory.member('peer')]).toEqual([4, infoOf(peer)]);
  table.erase(peer);
  expect([directory.anyReevePeer(random), directory.member('peer')]).toEqual([undefined, undefined]);
});
