import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  dutyStatusesOf,
  dutyTags,
  INELIGIBLE_REASONS,
  ownedBy,
  votersDigestOf,
} from '../../src/api/duties.ts';
import { ownershipOf } from '../../src/features/duties/core/ownership.ts';
import { byRendezvous } from '../../src/features/duties/core/rendezvous.ts';
import { host, rule } from '../unit/features/duties/samples.ts';

const name = fc.stringMatching(/^[a-z0-9][a-z0-9.-]{0,12}$/);
const candidates = fc.uniqueArray(fc.record({ name, weight: fc.integer({ min: 1, max: 1_000 }) }), {
  selector: (one) => one.name,
  minLength: 1,
  maxLength: 12,
});

describe('rendezvous hashing', () => {
  it('moves no duty between the other members when a member joins or leaves', async () => {
    await fc.assert(
      fc.property(name, candidates, fc.nat(), (duty, all, index) => {
        const gone = all[index % all.length]?.name;
        const rest = byRendezvous(
          duty,
          all.filter((one) => one.name !== gone),
        );
        expect(rest).toEqual(byRendezvous(duty, all).filter((one) => one !== gone));
      }),
    );
  });

  it('does not depend on the order in which members are known', async () => {
    await fc.assert(
      fc.property(name, candidates, (duty, all) => {
        expect(byRendezvous(duty, [...all].reverse())).toEqual(byRendezvous(duty, all));
      }),
    );
  });

  it('never ranks a member lower when its weight increases', async () => {
    await fc.assert(
      fc.property(name, candidates, fc.nat(), (duty, all, index) => {
        const grown = all[index % all.length]?.name ?? '';
        const heavier = all.map((one) => (one.name === grown ? { ...one, weight: one.weight * 2 } : one));
        expect(byRendezvous(duty, heavier).indexOf(grown)).toBeLessThanOrEqual(
          byRendezvous(duty, all).indexOf(grown),
        );
      }),
    );
  });
});

describe('owners of a duty', () => {
  const members = fc.uniqueArray(
    fc.record({ name, epoch: fc.integer({ min: 0, max: 5 }), weight: fc.integer({ min: 1, max: 9 }) }),
    { selector: (one) => one.name, minLength: 1, maxLength: 9 },
  );

  it('are the same on every node with the same view, and never exceed the configured number', async () => {
    await fc.assert(
      fc.property(members, fc.integer({ min: 1, max: 3 }), fc.boolean(), (all, count, sticky) => {
        const infos = all.map(({ name: node, epoch, weight }) =>
          host(node, Object.fromEntries(dutyTags(new Map([['vip', weight]]), epochs(epoch)))),
        );
        const cluster = { reachable: all.length, permanent: all.length, missing: [], silent: false };
        const suspects = new Set<string>();
        const views = all.map(({ name: self, epoch }) => {
          const around = {
            now: 0,
            wall: 0,
            self,
            members: infos,
            cluster,
            suspects,
            failedAt: () => undefined,
          };
          return ownershipOf(rule({ count, sticky }), around, epoch).wanted;
        });
        for (const wanted of views) expect(wanted).toEqual(views[0]);
        expect(views[0]).toHaveLength(Math.min(count, all.length));
      }),
    );
  });

  it('round-trip through tags', async () => {
    await fc.assert(
      fc.property(candidates, fc.integer({ min: 1, max: 999_999_999_999_999 }), (all, epoch) => {
        const offers = new Map(all.map((one) => [one.name, one.weight]));
        const owned = new Map(all.slice(1).map((one) => [one.name, epoch]));
        const member = { tags: dutyTags(offers, owned), agent: 'reeve' };
        expect(new Map([...dutyStatusesOf(member)].map(([duty, { weight }]) => [duty, weight]))).toEqual(
          offers,
        );
        expect(ownedBy(member)).toEqual(owned);
      }),
    );
  });

  it('keep their status in tags, and have weight 0 for older agents while a member is ineligible', async () => {
    const statuses = fc.record({
      weight: fc.integer({ min: 1, max: 1_000 }),
      hasLease: fc.boolean(),
      hasRank: fc.boolean(),
      hasChecks: fc.boolean(),
      isFailing: fc.boolean(),
      votersDigest: fc.array(fc.string(), { maxLength: 2 }).map(votersDigestOf),
    });
    await fc.assert(
      fc.property(statuses, fc.constantFrom(undefined, ...INELIGIBLE_REASONS), (eligible, ineligible) => {
        const status = { ...eligible, ...(ineligible && { ineligible, weight: 0 }) };
        const tags = dutyTags(new Map([['vip', status]]), new Map());
        expect(dutyStatusesOf({ tags, agent: 'reeve' }).get('vip')).toEqual(status);
        expect(Number(tags.get('duties')?.split(':')[1] ?? 1)).toBe(status.weight);
      }),
    );
  });
});

function epochs(epoch: number): ReadonlyMap<string, number> {
  return new Map(epoch === 0 ? [] : [['vip', epoch]]);
}
