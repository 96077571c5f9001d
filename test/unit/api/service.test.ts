import { describe, expect, it } from 'vitest';
import { outOfService } from '../../../src/api/service.ts';
import type { MemberStatus } from '../../../src/events/event.ts';

const ROWS: readonly (readonly [
  title: string,
  MemberStatus,
  tags: Record<string, string>,
  string | undefined,
])[] = [
  ['one that says nothing, as members of Serf do', 'alive', {}, undefined],
  ['one that passes its checks', 'alive', { health: 'passing' }, undefined],
  ['one with a warning', 'alive', { health: 'warning' }, undefined],
  ['one whose tag is a word of somebody else', 'alive', { health: 'green' }, undefined],
  ['one that fails its checks', 'alive', { health: 'failing' }, 'failing'],
  ['one in maintenance', 'alive', { maint: 'new disk' }, 'maintenance'],
  ['one whose maintenance was emptied by hand', 'alive', { maint: '' }, undefined],
  ['both: the operator decided', 'alive', { maint: 'on', health: 'failing' }, 'maintenance'],
  ['one that leaves', 'leaving', {}, 'gone'],
  ['one that failed, whatever it said last', 'failed', { health: 'passing' }, 'gone'],
];

describe('in service', () => {
  it.each(ROWS)('%s', (_title, status, tags, expected) => {
    expect(outOfService({ status, tags: new Map(Object.entries(tags)) })).toBe(expected);
  });
});
