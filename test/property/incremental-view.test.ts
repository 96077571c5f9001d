import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { CodedError } from '../../src/base/errors.ts';
import { byName } from '../../src/base/text.ts';
import type { MemberInfo } from '../../src/events/event.ts';
import { parseState, stateJson } from '../../src/feature-api/guard-state.ts';
import { listedInstances } from '../../src/features/render/template/listed-instances.ts';
import { MemberList } from '../../src/runtime/member-list.ts';
import { isSameEntry, placeOf } from '../../src/view-policy/entries.ts';
import { MemberIndex } from '../../src/view-policy/member-index.ts';
import { Presence } from '../../src/view-policy/presence.ts';
import { changeBetween, type KnownCandidates, select, viewFilter } from '../../src/view-policy/view.ts';
import { member } from '../unit/view-policy/samples.ts';

const NAMES = [...'abcdefg'];
const change = fc.record({
  name: fc.constantFrom(...NAMES),
  status: fc.constantFrom('alive', 'alive', 'alive', 'failed', 'left', undefined),
  tags: fc.constantFrom<Record<string, string>>(
    {},
    { role: 'web' },
    { role: 'web', maint: 'x' },
    { role: 'db' },
  ),
  address: fc.integer({ min: 1, max: 5 }),
});

/** The successive member lists of a cluster, in which an unchanged member stays the same object. */
const histories = fc
  .array(fc.array(change, { maxLength: 3 }), { minLength: 5, maxLength: 30 })
  .map((steps) => {
    const members = new Map<string, MemberInfo>();
    return steps.map((changes) => {
      for (const { name, status, tags, address } of changes) {
        if (status === undefined) members.delete(name);
        else members.set(name, member(name, status, tags, [10, 0, 0, address]));
      }
      return { changed: changes.map(({ name }) => name), members: [...members.values()].sort(byName) };
    });
  });

const find = (members: readonly MemberInfo[], name: string) => members.find((found) => found.name === name);
const aliveIn = (members: readonly MemberInfo[]) => members.filter(({ status }) => status === 'alive');

it('keeps the member list and its index as they would be built from scratch', async () => {
  await fc.assert(
    fc.property(histories, (history) => {
      const list = new MemberList();
      const index = new MemberIndex();
      for (const { changed, members } of history) {
        for (const name of changed) list.changed(name);
        const source = { members: () => [...members], listedMember: (name: string) => find(members, name) };
        expect(list.read(source)).toEqual(members);
        index.update(members);
        expect(NAMES.map((name) => index.get(name))).toEqual(NAMES.map((name) => find(members, name)));
        const owners = new Map(aliveIn(members).map((alive) => [placeOf(alive), alive.name]));
        const places = history.flatMap((step) => step.members.map(placeOf));
        expect(places.map((place) => index.ownerOf(place))).toEqual(places.map((place) => owners.get(place)));
      }
    }),
  );
});

it('finds the changes between two lists, even if they are not sorted', async () => {
  await fc.assert(
    fc.property(histories, fc.boolean(), (history, isReversed) => {
      let before: readonly MemberInfo[] = [];
      for (const { members } of history) {
        expect(changeBetween(before, members)).toEqual({
          added: members.filter(({ name }) => !find(before, name)),
          removed: before.filter(({ name }) => !find(members, name)),
          changed: members.filter((entry) => !isSameEntry(find(before, entry.name) ?? entry, entry)),
        });
        before = isReversed ? [...members].reverse() : members;
      }
    }),
  );
});

it('selects what it would select from scratch, also if only the instances of a member change', async () => {
  const filters = fc.constantFrom(
    viewFilter({}),
    viewFilter({ tags: new Map([['role', 'web']]), service: 'in' }),
    viewFilter({ statuses: ['alive', 'leaving', 'failed'], self: 'exclude' }),
    viewFilter({ provides: '*' }),
    viewFilter({ provides: 'web' }),
  );
  const instance = fc.record(
    {
      node: fc.constantFrom(...NAMES),
      name: fc.constantFrom('web', 'api'),
      port: fc.constantFrom(80, 81),
      status: fc.constantFrom('passing', 'failing', 'maintenance'),
      tags: fc.constantFrom([], ['blue']),
      fallback: fc.constant(false),
    },
    { requiredKeys: ['node', 'name', 'port', 'status', 'tags'] },
  );
  const catalog = fc.uniqueArray(instance, { selector: ({ node, name }) => node + name, minLength: 8 });
  await fc.assert(
    fc.property(histories, filters, fc.array(catalog, { minLength: 1 }), (history, filter, catalogs) => {
      const known: KnownCandidates = new WeakMap();
      for (const [at, { members }] of history.entries()) {
        const listed = catalogs[(at >> 1) % catalogs.length];
        const services = listedInstances(listed, (why) => new CodedError('ERR_MEMBERS_FILE', why));
        const absent = members.filter(({ status }) => status === 'left');
        const selection = select(members, filter, 'a', services, absent, known);
        expect(selection).toEqual(select(members, filter, 'a', services, absent));
        const again = select(members, filter, 'a', services, absent, known).members;
        expect(again.filter((entry) => !selection.members.includes(entry))).toEqual([]);
      }
    }),
  );
});

it('finds the peak of all observations, also after a crash at any time', async () => {
  await fc.assert(
    fc.property(histories, fc.nat(30), (history, crashAt) => {
      let presence = new Presence();
      /** The time at which each observed count has ended, on the clock of `presence`. */
      let counts: { count: number; until: number }[] = [];
      let now = 0;
      for (const [at, { members }] of history.entries()) {
        now += 1;
        const alive = aliveIn(members);
        presence.observe(now, alive);
        counts = counts.map(({ count, until }) => ({ count, until: Math.min(until, now) }));
        counts.push({ count: alive.length, until: Infinity });
        for (const since of [now - 40, now - 3, now]) {
          const recent = counts.filter(({ until }) => until >= since).map(({ count }) => count);
          expect(presence.peak(since)).toBe(Math.max(...recent));
        }
        const spans = presence.saved(now);
        const json = JSON.stringify(stateJson({ entries: alive, alive: spans, live: spans, agoMs: 0 }, 0));
        const saved = parseState(JSON.parse(json), 0)!;
        expect(changeBetween(saved.entries, alive)).toEqual({ added: [], changed: [], removed: [] });
        expect(
          saved.alive
            .slice(saved.alive.length - alive.length)
            .map(({ place }) => place)
            .sort(),
        ).toEqual(alive.map(placeOf).sort());
        if (at !== crashAt) continue;
        presence = new Presence(saved.alive);
        counts = counts.map(({ count, until }) => ({ count, until: Math.min(until, now) - now }));
        now = 0;
      }
    }),
  );
});
