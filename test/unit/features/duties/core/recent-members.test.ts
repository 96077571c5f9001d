import { describe, expect, it } from 'vitest';
import type { MemberInfo } from '../../../../../src/events/event.ts';
import { hasQuorum, whyNoQuorum } from '../../../../../src/features/duties/core/quorum.ts';
import { parseRecentlySeen, RecentMembers } from '../../../../../src/features/duties/core/recent-members.ts';
import type { ClusterFacts } from '../../../../../src/view-policy/types.ts';
import { clusterFacts } from '../../../../support/member.ts';
import { host } from '../samples.ts';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const CONFIGURED = { name: 'vip', quorum: 0.5 };
const DEFAULT = { ...CONFIGURED, isQuorumDefault: true };
const STATUSES: Record<string, MemberInfo['status']> = { '-': 'failed', '=': 'left' };

/**
 * A name with a capital is a candidate of `vip`, any other of `cron`, and a name that starts with e is ephemeral.
 * `-` marks a failed member, and `=` one that has left.
 */
function members(text: string): MemberInfo[] {
  return text.split(' ').map((word) => {
    const name = word.replace(/^[-=]/, '');
    const tags = {
      duties: /[A-Z]/.test(name) ? 'vip' : 'cron',
      ...(/^e/i.test(name) && { 'reeve.ephemeral': '1' }),
    };
    return host(name, tags, { status: STATUSES[word.charAt(0)] ?? 'alive' });
  });
}

function observe(memory: RecentMembers, now: number, text: string, more: Partial<ClusterFacts> = {}) {
  return memory.observe(now, { ...clusterFacts(members(text), more), self: 'A' }, ['vip', 'other']);
}

/** Returns the memory of a node that saw all of these members alive at time 0. */
function having(text: string): RecentMembers {
  const memory = new RecentMembers();
  observe(memory, 0, text.replace(/[-=]/g, ''));
  return memory;
}

function restarted(before: RecentMembers, now: number): RecentMembers {
  const memory = new RecentMembers();
  memory.restore(now, parseRecentlySeen(JSON.parse(JSON.stringify(before.recentlySeen(now))), 0));
  return memory;
}

const reaped = (text: string): string => text.replace(/ -\w+/g, '');

describe.each([
  [
    'a configured quorum',
    CONFIGURED,
    [
      ['A b -C', true, true],
      ['A =B =C', true, true],
      ['A -B -c', false, false],
      ['A -b -c', false, false],
      ['A -B', false, false],
      ['A b -C -d', false, false],
      ['A b -C -d -f', false, false],
      ['A b -c -d -f -E1', false, false],
      ['E1 e2 -B -c', false, false],
      ['A B -c -d -f', false, true],
    ],
  ],
  [
    'the default quorum',
    DEFAULT,
    [
      ['A -B -c', false, false],
      ['A b -C -d -f', false, false],
      ['E1 -E2 -b', false, false],
      ['A -B', true, true],
      ['E1 -B', true, true],
      ['A b -C -d', true, true],
      ['E1 -E2 -E3', true, true],
      ['A -b -c', true, true],
      ['A B -c -d -f', true, true],
    ],
  ],
] as const)('%s', (_name, rule, table) => {
  it.each<readonly [string, boolean, boolean]>(table)(
    'in "%s" is met at first: %s, and after an hour, a reap and a restart: %s',
    (text, atFirst, later) => {
      const memory = having(text);
      const censuses = [
        observe(memory, MINUTE, text),
        observe(memory, 2 * HOUR, text),
        observe(memory, 25 * HOUR, reaped(text)),
        observe(restarted(memory, 25 * HOUR), 200 * HOUR, reaped(text)),
      ];
      expect(censuses.map((census) => hasQuorum(rule, census))).toEqual([atFirst, later, later, later]);
    },
  );
});

describe('the remembered members', () => {
  it('are forgotten by a majority after an hour, so that it survives further failures', () => {
    const memory = having('A B C D F');
    expect(observe(memory, HOUR, 'A B C -D -F').missing).toHaveLength(2);
    expect(observe(memory, HOUR + 1, 'A B C -D -F').missing).toEqual([]);
    expect(hasQuorum(CONFIGURED, observe(memory, 2 * HOUR, 'A B -C -D -F'))).toBe(true);
  });

  it('count only for the duty whose candidate is missing', () => {
    const census = observe(having('A b C D F'), 2 * HOUR, 'A b -C -D -F');
    expect([hasQuorum(CONFIGURED, census), hasQuorum({ ...CONFIGURED, name: 'other' }, census)]).toEqual([
      false,
      true,
    ]);
  });

  it('are named after their reap, and forgotten after force-leave', () => {
    const memory = having('A B c');
    expect(whyNoQuorum(CONFIGURED, observe(memory, 25 * HOUR, 'A'))).toBe(
      "1 of the 3 members are reachable: no quorum. If B and c will not return, run 'reeve force-leave NAME' for each",
    );
    const departureOf = (name: string) => (name === 'A' ? undefined : 'gone');
    expect(hasQuorum(CONFIGURED, observe(memory, 26 * HOUR, 'A', { departureOf }))).toBe(true);
  });

  it('of a cluster that this node has left count for only an hour', () => {
    const memory = restarted(having('A B C'), 0);
    expect(observe(memory, HOUR, 'A', { nobodyToJoin: true }).missing).toHaveLength(2);
    expect(observe(memory, HOUR + 1, 'A', { nobodyToJoin: true }).missing).toEqual([]);
  });

  it('still count on a first host that has no saved peers', () => {
    expect(observe(having('A B C'), 2 * HOUR, 'A', { nobodyToJoin: true }).missing).toHaveLength(2);
  });

  it.each([
    ['A B', false],
    ['A B -c -d -f', true],
  ])(
    'of release 1.1.0 may be candidates until their tags are known: "%s" has a quorum: %s',
    (text, expected) => {
      const memory = new RecentMembers();
      memory.restore(
        0,
        parseRecentlySeen(
          ['c', 'd', 'f'].map((name) => [name, 0]),
          0,
        ),
      );
      expect(hasQuorum(CONFIGURED, observe(memory, 2 * HOUR, text))).toBe(expected);
    },
  );

  it('get a new version for a join, a leave or a new candidate, but not as time passes', () => {
    const memory = having('A b');
    const changes = (list: readonly MemberInfo[]): boolean => {
      const { version } = memory;
      memory.observe(MINUTE, { ...clusterFacts(list), self: 'A' }, ['vip']);
      return memory.version > version;
    };
    const lists = [...['A b', 'A b c', 'A b =c'].map(members), [host('A'), host('b')]];
    expect(lists.map(changes)).toEqual([false, true, true, true]);
  });
});
