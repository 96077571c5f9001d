import { describe, expect, it } from 'vitest';
import { ephemeralTags, isAbsentEphemeral, mayRemoveEphemeral } from '../../../src/events/ephemeral.ts';
import { hasQuorum } from '../../../src/features/duties/core/quorum.ts';
import { parseRecentlySeen, RecentMembers } from '../../../src/features/duties/core/recent-members.ts';
import { clusterFacts, member, ownAddress } from '../../support/member.ts';

/** A name that starts with `e` is ephemeral, and `-` marks a failed member. */
const members = (text: string) =>
  text.split(' ').map((word) => {
    const name = word.replace('-', '');
    return member(name, {
      addr: ownAddress(name),
      status: word === name ? 'alive' : 'failed',
      tags: ephemeralTags(name.startsWith('e')),
    });
  });

describe('ephemeral hosts', () => {
  it.each([
    ['a -e1', false],
    ['a -b e1 -e2', true],
    ['a -b -c e1 e2 e3 -e4', false],
    ['e1 e2 -e3 -e4 -e5', true],
  ])('may be removed from "%s": %s', (text, expected) => {
    expect(mayRemoveEphemeral(members(text))).toBe(expected);
  });

  it.each([
    ['a b -c -e1 -e2 -e3', 1, true],
    ['-a -b c e1 e2 e3', 1, false],
    ['e1 e2 -e3 -e4 -e5', 1, false],
    ['e1 e2 -e3 -e4 -e5', 6, true],
  ])('in "%s", %i minutes after a restart, a duty has a quorum: %s', (text, minutes, expected) => {
    const [before, after] = [new RecentMembers(), new RecentMembers()];
    const facts = (list: string) => ({ ...clusterFacts(members(list)), self: '' });
    before.observe(0, facts(text.replaceAll('-', '')), ['vip']);
    after.restore(0, parseRecentlySeen(before.recentlySeen(0), 0));
    const census = after.observe(minutes * 60_000, facts(text), ['vip']);
    expect(hasQuorum({ name: 'vip', quorum: 0.5 }, census)).toBe(expected);
  });

  it('may not be removed if the unlisted members outnumber the live members', () => {
    expect([2, 3].map((unlisted) => mayRemoveEphemeral(members('a b -e1'), unlisted))).toEqual([true, false]);
  });

  it('count as absent unless they are alive', () => {
    expect(members('a -b e1 -e2').filter(isAbsentEphemeral)).toMatchObject([{ name: 'e2' }]);
  });
});
