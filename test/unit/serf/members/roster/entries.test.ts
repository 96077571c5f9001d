import { expect, it } from 'vitest';
import { EPHEMERAL_TAG } from '../../../../../src/events/ephemeral.ts';
import { MAX_TAGS_BYTES } from '../../../../../src/serf/config.ts';
import { MAX_NAME_CHARS } from '../../../../../src/serf/members/leave-kinds.ts';
import { combine, isCovered, readAbsence } from '../../../../../src/serf/members/roster/entries.ts';
import { facts } from '../../../../support/machines/serf-parts.ts';

const B = facts('b');
const SHARED = { ...B, node: 'b', absentMs: 30, unconfirmedMs: 0, isStopped: false, ltime: 0 };

it("converts the ages in a peer's entry to local times", () => {
  expect(readAbsence(100, SHARED)).toMatchObject({
    facts: { address: B.address },
    since: 70,
    validAt: undefined,
  });
  expect(readAbsence(100, { ...SHARED, unconfirmedMs: 10 })?.validAt).toBe(90);
});

it('accepts an entry whose name and tags are at their limits', () => {
  expect(
    readAbsence(0, { ...SHARED, node: 'b'.repeat(MAX_NAME_CHARS), meta: new Uint8Array(MAX_TAGS_BYTES) }),
  ).toBeDefined();
});

it.each([
  ['an empty name', { node: '' }],
  ['an oversized name', { node: 'b'.repeat(MAX_NAME_CHARS + 1) }],
  ['oversized tags', { meta: new Uint8Array(MAX_TAGS_BYTES + 1) }],
  ['oversized versions', { vsn: new Uint8Array(1_000) }],
  ['an invalid address', { addr: Uint8Array.of(1) }],
  ['the ephemeral tag', { meta: facts('b', 1, { [EPHEMERAL_TAG]: '1' }).meta }],
])('rejects an entry with %s', (_, fields) => {
  expect(readAbsence(0, { ...SHARED, ...fields })).toBeUndefined();
});

it('tolerates network delay when it decides whether a roster covers an entry', () => {
  expect([0, 100, 10_000, undefined].map((since) => isCovered({ validAt: 0 }, since))).toEqual([
    true,
    true,
    false,
    false,
  ]);
});

const entry = (since: number, validAt?: number) => ({ facts: B, since, validAt });

it.each([
  ['prefers a confirmed entry', entry(10_000, 5_000), entry(50_000), entry(50_000)],
  [
    'prefers the newer entry if the member may have returned',
    entry(10_000, 5_000),
    entry(50_000, 40_000),
    entry(50_000, 40_000),
  ],
  [
    'keeps the earlier start if the member cannot have returned',
    entry(30_000, 5_000),
    entry(50_000, 20_000),
    { since: 30_000 },
  ],
])('%s, on either node', (_, first, second, expected) => {
  expect([combine(first, second), combine(second, first)]).toMatchObject([expected, expected]);
});

it('keeps its own entry if both entries are confirmed, or if they differ only by network delay', () => {
  expect(combine(entry(50_000), entry(0))).toEqual(entry(50_000));
  expect(combine(entry(50_000, 60_000), entry(50_100, 60_100))).toEqual(entry(50_000, 60_000));
});
