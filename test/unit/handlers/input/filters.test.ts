import { describe, expect, test } from 'vitest';
import { selectEvent } from '../../../../src/handlers/input/filters.ts';
import { select, viewFilter } from '../../../../src/view-policy/view.ts';
import { member, query, user } from '../../events/samples.ts';

const ANY = [{ type: '*' }] as const;
const tagged = (name: string, tags: Record<string, string>, status: 'alive' | 'failed' = 'alive') => ({
  ...member(name),
  tags: new Map(Object.entries(tags)),
  status,
});

const web = tagged('web-1', { role: 'web' });
const database = tagged('db-1', { role: 'db' });
const joined = { type: 'member-join', members: [web, database] } as const;

describe('the member selection of a handler', () => {
  test('filters a member event, and the handler is skipped if no member remains', () => {
    const selection = viewFilter({ tags: new Map([['role', 'web']]) });
    expect(selectEvent(ANY, selection, joined, 'me')).toEqual({ type: 'member-join', members: [web] });
    expect(selectEvent(ANY, selection, { ...joined, members: [database] }, 'me')).toBeUndefined();
  });

  test('matches whole values, also with alternatives', () => {
    expect(selectEvent(ANY, viewFilter({ name: 'web' }), joined, 'me')).toBeUndefined();
    const both = selectEvent(ANY, viewFilter({ name: 'web-1|db-1' }), joined, 'me');
    expect(both).toBe(joined);
  });

  test('can be this node only, or all other nodes', () => {
    const only = selectEvent(ANY, viewFilter({ self: 'only' }), joined, 'web-1');
    expect(only).toEqual({ type: 'member-join', members: [web] });
    const others = selectEvent(ANY, viewFilter({ self: 'exclude' }), joined, 'web-1');
    expect(others).toEqual({ type: 'member-join', members: [database] });
  });

  test('does not apply to user events and queries, which use only the event filters', () => {
    const selection = viewFilter({ name: 'nobody' });
    expect(selectEvent(ANY, selection, user('u', 1), 'me')).toEqual(user('u', 1));
    expect(selectEvent([{ type: 'query', name: 'a' }], selection, query('b'), 'me')).toBeUndefined();
  });

  test('of a view contains live members unless other statuses are requested, sorted by name', () => {
    const table = [web, tagged('a', {}, 'failed'), database];
    expect(select(table, viewFilter({}), 'me').members.map(({ name }) => name)).toEqual(['db-1', 'web-1']);
    const failed = viewFilter({ statuses: ['failed', 'alive'] });
    expect(select(table, failed, 'me').members.map(({ name }) => name)).toEqual(['a', 'db-1', 'web-1']);
  });
});
