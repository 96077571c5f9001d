import { describe, expect, it } from 'vitest';
import type { MemberRecord } from '../../../../src/api/health.ts';
import type { HistoryEntry } from '../../../../src/api/history.ts';
import { inOrder, problemsByMember, withEntries } from '../../../../src/servers/ui/model/members.ts';
import { facetsOf, finder, withTag } from '../../../../src/servers/ui/model/search.ts';

function member(name: string, more: Partial<MemberRecord> = {}): MemberRecord {
  return {
    name,
    address: '10.0.0.1',
    port: 7946,
    status: 'alive',
    tags: {},
    agent: '',
    self: false,
    ...more,
  };
}

const MEMBERS: readonly MemberRecord[] = [
  member('web10', { tags: { role: 'web', version: '2' }, agent: 'reeve 0.2' }),
  member('web9', { tags: { role: 'web', version: '1' }, agent: 'reeve 0.1' }),
  member('db1', {
    address: '10.0.7.3',
    status: 'failed',
    tags: { role: 'db', version: '2', note: 'has two words' },
  }),
  member('old', { status: 'left' }),
];

describe('the order of members', () => {
  it('has live members with problems after those with a failing service, and before healthy ones', () => {
    const [disk, clock] = [{ members: ['x', 'y', 'old'] }, { members: ['x'] }];
    const problems = problemsByMember([disk, {}, clock]);
    expect(problems.get('x')).toEqual([disk, clock]);
    const sorted = inOrder([...MEMBERS, member('x'), member('y')], new Map([['y', []]]), problems);
    expect(sorted.map(({ name }) => name)).toEqual(['db1', 'y', 'x', 'web9', 'web10', 'old']);
  });

  it('has the newest failure first and left members last, and sorts numbers in names numerically', () => {
    const later = member('db2', { status: 'failed', since: '2026-01-02' });
    const earlier = member('a', { status: 'failed', since: '2026-01-01' });
    expect(inOrder([...MEMBERS, earlier, later]).map(({ name }) => name)).toEqual([
      ...['db2', 'a', 'db1'],
      ...['web9', 'web10', 'old'],
    ]);
  });

  it('has those out of service before the others that live', () => {
    const unfit = [
      member('z1', { tags: { health: 'failing' } }),
      member('z2', { tags: { maint: 'new disk (anna)' } }),
      member('z3', { tags: { health: 'warning' } }),
    ];
    expect(inOrder([...MEMBERS, ...unfit]).map(({ name }) => name)).toEqual([
      ...['db1', 'z1', 'z2'],
      ...['web9', 'web10', 'z3', 'old'],
    ]);
  });
});

describe('a search', () => {
  it.each([
    ['q', 'say "hi" x'],
    ['my key', 'a=b c'],
    ['constructor', ''],
  ])('finds the selected tag %s=%s', (key, value) => {
    const [first] = MEMBERS;
    const tagged = { ...(first as (typeof MEMBERS)[number]), tags: { [key]: value } };
    const text = withTag(withTag('', key, 'another'), key, value);
    expect([tagged, ...MEMBERS].filter(finder(text))).toEqual([tagged]);
  });

  it.each([
    ['', 'web10 web9 db1 old'],
    ['WEB', 'web10 web9'],
    ['10.0.7', 'db1'],
    ['role=web version=2', 'web10'],
    ['role=we', ''],
    ['web REEVE', ''],
    ['79', ''],
    ['agent="reeve 0.1"', 'web9'],
    ['note="has two words"', 'db1'],
    ['note="has two', ''],
    ['  =x', ''],
  ])('for %j finds %j', (text, expected) => {
    expect(
      MEMBERS.filter(finder(text))
        .map(({ name }) => name)
        .join(' '),
    ).toBe(expected);
  });

  it.each([
    ['', 'role', 'web', 'role=web'],
    ['db role=web', 'role', 'db', 'db role=db'],
    ['note="a b" x', 'note', 'c d', 'x note="c d"'],
  ])('%j is extended to a search for one more tag', (text, key, value, expected) => {
    expect(withTag(text, key, value)).toBe(expected);
  });

  it('offers tags that tell members apart', () => {
    const names = Array.from({ length: 30 }, (_, index) =>
      member(`m${index}`, { tags: { id: `${index}`, all: 'same' } }),
    );
    expect(facetsOf(names)).toEqual([]);
    expect(facetsOf(MEMBERS).map(({ key, values }) => `${key}: ${values.join(' ')}`)).toEqual([
      'agent: reeve 0.1,1 reeve 0.2,1',
      'note: has two words,1',
      'role: db,1 web,2',
      'version: 1,1 2,2',
    ]);
  });
});

describe('members after new entries', () => {
  const changed = (...entries: readonly Partial<HistoryEntry>[]): string =>
    withEntries(
      MEMBERS,
      entries.map((entry, index) => ({ id: index, at: '2026-01-01T00:00:00.000Z', type: 'join', ...entry })),
    )
      .map(({ name, status, address, port }) => `${name} ${status} ${address}:${port}`)
      .join(', ');

  it('have the new status', () => {
    expect(
      changed({ type: 'failed', node: 'web9' }, { type: 'join', node: 'db1' }, { type: 'reap', node: 'old' }),
    ).toBe('web10 alive 10.0.0.1:7946, web9 failed 10.0.0.1:7946, db1 alive 10.0.7.3:7946');
  });

  it('include one that joined, and one that joined again after it was forgotten', () => {
    expect(
      changed({ type: 'reap', node: 'old' }, { node: 'old' }, { node: 'new', address: '[fd00::1]:7946' }),
    ).toContain('old alive 10.0.0.1:7946, new alive fd00::1:7946');
  });

  it('are the same list object if no entry affects them', () => {
    expect(withEntries(MEMBERS, [{ id: 1, at: '', type: 'event', name: 'deploy' }])).toBe(MEMBERS);
  });
});
