import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { SimCluster } from '../../src/sim/cluster/cluster.ts';
import { PROFILES } from '../../src/swim/config.ts';
import { retransmitLimit } from '../../src/swim/scaling.ts';
import { formConverged } from '../sim/converged.ts';
import { MEMBERLIST_ONLY } from '../support/machines/memberlist-only.ts';

const CLUSTERS = fc.record({
  seed: fc.nat(),
  profile: fc.constantFrom('lan', 'wan', 'local'),
  areSerfs: fc.array(fc.boolean(), { minLength: 2, maxLength: 30, size: 'max' }),
  pauses: fc.array(fc.constantFrom(0, 5, 150, 2_000), { minLength: 1, maxLength: 40, size: 'max' }),
});

it("no member sends an event more often than Serf's limit, however often it receives it", async () => {
  const isThrifty = fc.property(CLUSTERS, ({ seed, profile, areSerfs, pauses }) => {
    const cluster = new SimCluster({ seed });
    const { world } = cluster;
    const nodes = formConverged(cluster, areSerfs.length, (i) => ({
      profile,
      swim: { enableCompression: false, ...(areSerfs[i] ? MEMBERLIST_ONLY : {}) },
    }));
    const copies = new Map<string, number>();
    world.observer = (record) => {
      if (record.type !== 'datagram') return;
      for (const [event] of Buffer.from(record.bytes)
        .toString('latin1')
        .matchAll(/<event \d+>/g)) {
        const key = `${record.from.ip} ${event}`;
        copies.set(key, (copies.get(key) ?? 0) + 1);
      }
    };
    for (const [i, ms] of pauses.entries()) {
      nodes[i % nodes.length]?.userEvent(`<event ${i}>`, null);
      world.run(ms);
    }
    world.run(10_000);
    const limit = retransmitLimit(PROFILES[profile].retransmitMult, nodes.length);
    // Here the limit is 2, and all three others are told (memberlist.md 4.12).
    const isTiny = profile === 'local' && nodes.length === 4;
    expect(copies.size).toBeGreaterThanOrEqual(pauses.length);
    expect(Math.max(...copies.values())).toBeLessThanOrEqual(isTiny ? 3 : limit);
  });
  await fc.assert(isThrifty, { numRuns: 60 });
});
