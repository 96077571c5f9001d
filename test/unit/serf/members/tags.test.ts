import { expect, it, vi } from 'vitest';
import { MAX_TAGS_BYTES } from '../../../../src/serf/config.ts';
import { decodeTags, encodeTags, fitsTagLimit, withLongHeader } from '../../../../src/serf/members/tags.ts';
import { steppedNode, WEB } from './stepped-node.ts';

const numbered = (length: number) => new Map(Array.from({ length }, (_, i) => [`k${i}`, 'v']));
/** The magic byte, the headers and the key take 7 bytes. */
const ofSize = (bytes: number) => new Map([['k', 'v'.repeat(bytes - 7)]]);

it.each([
  [2, { role: 'web' }],
  [3, { role: 'web', dc: 'east' }],
])('protocol version %i carries the tags %j', (version, tags) => {
  const failed = vi.fn();
  const meta = encodeTags(new Map(Object.entries({ role: 'web', dc: 'east' })), version);
  expect([Object.fromEntries(decodeTags(meta, failed)), failed.mock.calls]).toEqual([tags, []]);
});

it('accepts tags up to the size limit', () => {
  const sets = [ofSize(MAX_TAGS_BYTES), ofSize(MAX_TAGS_BYTES + 1), numbered(MAX_TAGS_BYTES + 1)];
  expect(sets.map((tags) => fitsTagLimit(tags, 5))).toEqual([true, false, false]);
});

it.each([numbered(15), numbered(16), ofSize(MAX_TAGS_BYTES - 2)])(
  'a long header changes the bytes but not the tags (case %#)',
  (tags) => {
    const meta = encodeTags(tags, 5);
    const long = withLongHeader(meta);
    expect([long.length, decodeTags(long)]).toEqual([meta.length + 2, tags]);
  },
);

it('keeps the header if the metadata has no map, or would exceed the limit', () => {
  for (const meta of [Buffer.from('web'), encodeTags(ofSize(MAX_TAGS_BYTES - 1), 5)])
    expect(withLongHeader(meta)).toBe(meta);
});

it('keeps the readable part of corrupt tags, and reports the member on a join and on an update', () => {
  const { statuses, table, counters, log } = steppedNode();
  const corrupt = { ...WEB, meta: encodeTags(numbered(2), 5).slice(0, -1) };
  statuses.joined(0, corrupt);
  statuses.updated(0, corrupt);
  expect([table.get('web')?.tags, counters.get('drop:tags')]).toEqual([numbered(1), 2]);
  expect(log[0]).toMatchObject({ level: 'ERR', fields: { member: 'web' } });
});
