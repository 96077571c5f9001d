import { describe, expect, it } from 'vitest';
import type { MemberRecord } from '../../../../src/api/health.ts';
import { HISTORY_TYPES, type HistoryEntry } from '../../../../src/api/history.ts';
import type { MemberStatus } from '../../../../src/events/event.ts';
import { activityOf } from '../../../../src/servers/ui/model/feed.ts';
import {
  briefTimeOf,
  describeEntry,
  entriesAbout,
  listOf,
  pluralPhrase,
  rttOf,
  spanOf,
  subjectOf,
  timeOf,
} from '../../../../src/servers/ui/model/format.ts';
import { headlineFor } from './headline-of.ts';

function members(...statuses: readonly MemberStatus[]): MemberRecord[] {
  return statuses.map((status, index) => ({
    name: `m${index + 1}`,
    address: '',
    port: 0,
    status,
    tags: {},
    agent: '',
    self: index === 0,
  }));
}

describe('the headline', () => {
  it.each<[MemberStatus[], string]>([
    [[], '| No member is known yet.'],
    [['alive'], '| m1 is alone.'],
    [['alive', 'alive'], '| All 2 members are alive.'],
    [['alive', 'alive', 'left'], '| 2 members alive, none failed.'],
    [['alive', 'failed'], 'm2 failed. | 1 of 2 alive.'],
    [['alive', 'failed', 'failed'], 'm2 and m3 failed. | 1 of 3 alive.'],
    [['alive', 'failed', 'failed', 'failed', 'failed'], '4 members failed. | 1 of 5 alive.'],
  ])('of %j is %j', (statuses, expected) => {
    const { problem: trouble = '', rest } = headlineFor(members(...statuses));
    expect(`${trouble} | ${rest}`.trim()).toBe(expected);
  });

  it('has no problem for a failed member that is not expected back', () => {
    const list = members('alive', 'failed').map((member) => ({ ...member, expected_back: false }));
    expect(headlineFor(list)).toEqual({ rest: '1 of 2 alive.' });
  });
});

describe('members out of service', () => {
  const unfit = (...tags: readonly Record<string, string>[]): MemberRecord[] =>
    members(...tags.map(() => 'alive' as const)).map((member, i) => ({ ...member, tags: tags[i] ?? {} }));

  it.each<[Record<string, string>[], string]>([
    [[{ health: 'passing' }, { health: 'warning' }], '| All 2 members are alive.'],
    [[{}, { maint: 'new disk (anna)' }], '| All 2 members are alive, 1 in maintenance.'],
    [[{}, { health: 'failing' }], 'The checks of m2 are failing. | All 2 members are alive.'],
    [[{ maint: 'on' }, { maint: 'on', health: 'failing' }], '| All 2 members are alive, 2 in maintenance.'],
  ])('with %j make it %j', (tags, expected) => {
    const { problem: trouble = '', rest } = headlineFor(unfit(...tags));
    expect(`${trouble} | ${rest}`.trim()).toBe(expected);
  });

  it('come after those that failed', () => {
    const all = [...unfit({ health: 'failing' }), { ...members('failed')[0], name: 'db1' } as MemberRecord];
    expect(headlineFor(all).problem).toBe('db1 failed. The checks of m1 are failing.');
  });

  it.each<[Record<string, string>, string]>([
    [{ maint: 'new disk (anna)' }, 'is in maintenance: new disk (anna)'],
    [{}, 'is out of maintenance'],
  ])('are reported when their tags become %j', (tags, expected) => {
    expect(describeEntry({ id: 1, at: '', type: 'update', node: 'm1', changed: ['maint'], tags })).toBe(
      expected,
    );
  });

  it('are reported with their checks', () => {
    const entry = { id: 1, at: '', type: 'update', node: 'm1', changed: ['health'] } as const;
    expect(describeEntry({ ...entry, tags: { health: 'failing' } })).toBe(
      'is out of service: checks are failing',
    );
    expect(describeEntry({ ...entry, changed: ['role'], tags: { health: 'failing' } })).toBe('changed role');
  });
});

describe('labels', () => {
  it('are short in the list, also of last night just after midnight', () => {
    const midnight = new Date(2026, 11, 23, 0, 37).getTime();
    const told = [0.5, 1, 13, 200].map((hours) => briefTimeOf(midnight - hours * 3_600_000, midnight));
    expect(told).toEqual(['00:07', '23:37', 'Tue', '14 Dec']);
  });

  it('for lists, spans, round trips and times are short', () => {
    expect([['a'], ['a', 'b'], ['a', 'b', 'c', 'd']].map((names) => listOf(names))).toEqual([
      'a',
      'a and b',
      'a, b and 2 more',
    ]);
    expect([4000, 600_000, 7_200_000, 400_000_000].map(spanOf)).toEqual(['4 s', '10 min', '2 h', '5 days']);
    expect([0.42, 84.4].map(rttOf)).toEqual(['0.4 ms', '84 ms']);
    const now = new Date(2026, 11, 22, 20, 30).getTime();
    const ago = (hours: number): string => timeOf(now - hours * 3_600_000, now);
    expect([1, 24, 400].map(ago)).toEqual(['19:30', 'Mon 20:30', '6 Dec']);
  });

  it('exist for every kind of entry', () => {
    for (const type of HISTORY_TYPES) {
      const entry: HistoryEntry = { id: 1, at: '', type, node: 'db2', by: 'web1', name: 'x', text: 'why' };
      expect(`${subjectOf(entry)} ${describeEntry(entry)}`).toMatch(/^(db2|web1|x) \S/);
    }
  });
});

describe('the list of events', () => {
  const entry = (id: number, type: HistoryEntry['type'], node: string, second: number): HistoryEntry => ({
    id,
    type,
    node,
    at: new Date(second * 1000).toISOString(),
  });
  const lines = (entries: readonly HistoryEntry[], most = 9): string[] =>
    activityOf(entries, most).map(({ type, subjects }) => `${type} ${subjects.join(' ')}`);

  it('has one line for simultaneous events, newest first', () => {
    const joins = [entry(1, 'join', 'a', 0), entry(2, 'join', 'b', 1), entry(3, 'join', 'a', 5)];
    expect(lines([...joins, entry(4, 'join', 'c', 20), entry(5, 'failed', 'c', 21)])).toEqual([
      'failed c',
      'join c',
      'join a b',
    ]);
  });

  it('has a line for each status that members report about themselves', () => {
    const says = (id: number, node: string, maint: string): HistoryEntry => ({
      ...entry(id, 'update', node, id),
      changed: ['maint'],
      tags: { maint },
    });
    const news = [says(1, 'a', 'disk'), says(2, 'b', 'disk'), says(3, 'c', 'kernel')];
    expect(lines(news)).toEqual(['update c', 'update b a']);
  });

  it.each([
    ['changed its duties', 'changed their duties'],
    ['changed its jobs and its services', 'changed their jobs and their services'],
    ['wrote its file', 'wrote their files'],
    ['was removed from the member list', 'were removed from the member list'],
    ['is in maintenance: its disk', 'are in maintenance: its disk'],
  ])('turns %j into %j for several members', (phrase, expected) => {
    expect(pluralPhrase(phrase)).toBe(expected);
  });

  it('leaves out renders that changed nothing', () => {
    const runs = ['replaced', 'unchanged'].map((exit, id): HistoryEntry => {
      return { id, at: new Date(0).toISOString(), type: 'renderer', name: `r${id}`, ok: true, exit };
    });
    expect(activityOf(runs, 9).map((line) => `${line.subjects.join()} ${describeEntry(line.entry)}`)).toEqual(
      ['r0 wrote its file'],
    );
  });

  it('names no reporter for suspicions that came from several', () => {
    const doubts = [
      { ...entry(1, 'suspect', 'a', 0), by: 'x' },
      { ...entry(2, 'suspect', 'b', 0), by: 'y' },
    ];
    expect(activityOf(doubts, 9).map((line) => describeEntry(line.entry))).toEqual(['is suspected']);
  });

  it('lists a failure under the failed member and not under its witness', () => {
    const history = [entry(1, 'join', 'a', 0), { ...entry(2, 'failed', 'b', 1), by: 'a' }];
    expect(['a', 'b'].map((name) => entriesAbout(name, history).map(({ type }) => type))).toEqual([
      ['join'],
      ['failed'],
    ]);
  });

  it('stops at its size limit', () => {
    const many = Array.from({ length: 50 }, (_, index) => entry(index, 'failed', 'a', index * 10));
    expect(lines(many, 3)).toHaveLength(3);
  });
});
