import { describe, expect, it } from 'vitest';
import { NEVER_PASSED_TAG } from '../../../src/api/service.ts';
import { buildInstances, NO_SERVICES } from '../../../src/runtime/catalog/instances.ts';
import {
  changeBetween,
  fingerprint,
  isUnchanged,
  select,
  type ViewFilter,
  viewFilter,
} from '../../../src/view-policy/view.ts';
import { member, members } from './samples.ts';

const names = (found: readonly { readonly name: string }[]) => found.map(({ name }) => name);

describe('a view', () => {
  const all = [
    member('b', 'alive', { role: 'web' }),
    member('a', 'alive', { role: 'db' }),
    member('me', 'alive', { role: 'web' }),
    member('c', 'failed', { role: 'web' }),
    member('B', 'left', { role: 'web' }),
  ];
  const rows: readonly (readonly [string, Partial<ViewFilter>, string])[] = [
    [
      'lists the statuses it names, sorted by code unit',
      { statuses: new Set(['alive', 'left']) },
      'B a b me',
    ],
    ['filters by name', { name: (name) => name === 'b' }, 'b'],
    ['filters by tag', { tags: new Map([['role', (value: string) => value === 'web']]) }, 'b me'],
    [
      'asks with an empty text for a tag that is not there',
      { tags: new Map([['x', (v: string) => v === '']]) },
      'a b me',
    ],
    ['lists only this node', { self: 'only' }, 'me'],
    ['lists everybody else', { self: 'except' }, 'a b'],
  ];
  it.each(rows)('%s', (_title, filter, expected) => {
    const whole: ViewFilter = { statuses: new Set(['alive']), tags: new Map(), self: 'any', ...filter };
    expect(names(select(all, whole, 'me').members).join(' ')).toBe(expected);
  });

  it('reports excluded members, except those that the filter would not list anyway', () => {
    const filter: ViewFilter = {
      statuses: new Set(['alive']),
      tags: new Map(),
      self: 'any',
      refuse: ({ name }) => (name === 'b' || name === 'c' ? 'not a host name' : undefined),
    };
    const { members: listed, leftOut } = select(all, filter, 'me');
    expect(names(listed)).toEqual(['a', 'me']);
    expect(leftOut).toEqual([{ name: 'b', why: 'not a host name' }]);
  });
});

describe('a change', () => {
  it('lists added, removed and changed members', () => {
    const change = changeBetween(members('a b c'), [...members('b d'), member('c', 'alive', { x: '1' })]);
    expect([names(change.added), names(change.removed), names(change.changed)]).toEqual([
      ['d'],
      ['a'],
      ['c'],
    ]);
    expect(isUnchanged(change)).toBe(false);
  });

  it('is not reported when only the order of tags differs', () => {
    const before = member('a', 'alive', { x: '1', y: '2' });
    const after = member('a', 'alive', { y: '2', x: '1' });
    expect(fingerprint(after)).toBe(fingerprint(before));
    expect(isUnchanged(changeBetween([before], [after]))).toBe(true);
  });

  it('is reported when only the value of a tag differs', () => {
    const [before, after] = [member('a', 'alive', { port: '80' }), member('a', 'alive', { port: '81' })];
    expect(changeBetween([before], [after]).changed).toEqual([after]);
  });

  it.each([
    ['status', member('a', 'failed')],
    ['address', member('a', 'alive', {}, [10, 0, 0, 2])],
    ['a tag', member('a', 'alive', { x: '' })],
    ['port', { ...member('a'), port: 1 }],
  ])('is reported when %s differs', (_what, after) => {
    expect(names(changeBetween([member('a')], [after]).changed)).toEqual(['a']);
  });
});

describe('members in service', () => {
  const all = [
    member('fit', 'alive', { health: 'warning' }),
    member('ill', 'alive', { health: 'failing' }),
    member('idle', 'alive', { maint: 'new disk' }),
    member('serf'),
  ];

  it('are not filtered by default, as a hosts file needs', () => {
    expect(select(all, viewFilter({}), 'me').members).toHaveLength(4);
  });

  it('are those with passing checks and not in maintenance; the others are excluded with a reason', () => {
    const found = select(all, viewFilter({ service: 'in' }), 'me');
    expect(found.members.map(({ name }) => name)).toEqual(['fit', 'serf']);
    expect(found.leftOut).toEqual([
      { name: 'ill', why: 'its checks fail' },
      { name: 'idle', why: 'in maintenance: new disk' },
    ]);
    expect([found.failing, [...found.excused]]).toEqual([1, ['idle']]);
  });

  it('are the failing members if all fail, except those that have never passed their checks', () => {
    const failing = [all[1], member('new', 'alive', { health: 'failing', [NEVER_PASSED_TAG]: '1' })];
    const filter = { ...viewFilter({ service: 'in' }), keepsAllFailing: true };
    expect(names(select(failing, filter, 'me').members)).toEqual(['ill']);
  });
});

describe('members that are expected back', () => {
  it.each([
    [
      ['alive', 'leaving', 'failed'],
      ['me', 'remembered', 'stopped'],
    ],
    [['alive', 'failed'], ['me']],
  ])('with the statuses %j, the view lists %j', (statuses, listed) => {
    const stopped = member('stopped', 'left');
    const all = [member('me', 'alive'), member('gone', 'left'), stopped];
    const view = select(all, viewFilter({ statuses }), 'me', undefined, [
      stopped,
      member('remembered', 'failed'),
    ]);
    expect(names(view.members)).toEqual(listed);
  });

  it('keep their service instances while they are leaving or stopped', () => {
    const all = (['alive', 'leaving', 'left'] as const).map((status) =>
      member(status, status, { role: 'web' }),
    );
    const filter = viewFilter({ statuses: ['alive', 'leaving', 'failed'], provides: 'web', service: 'any' });
    const view = select(all, filter, 'me', { instancesOf: (one) => buildInstances(one, NO_SERVICES) }, [
      all[2],
    ]);
    expect(view.members.map(({ name, instance }) => `${name} ${instance?.status}`)).toEqual([
      'alive/web passing',
      'leaving/web failed',
      'left/web failed',
    ]);
  });
});
