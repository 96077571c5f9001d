import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../src/base/random.ts';
import { EPHEMERAL_TAG } from '../../src/events/ephemeral.ts';
import { ReconnectTargets } from '../../src/serf/join/reconnect-targets.ts';
import { World } from '../../src/sim/world/world.ts';
import { addSerf, type SerfNode, serfCluster } from '../support/machines/serf-node.ts';
import { churn } from './scenarios/ephemeral/churn.ts';

const MINUTE = 60_000;

function cluster(permanent: number) {
  const world = new World(1);
  const nodes = serfCluster(world, permanent);
  const spot = addSerf(world, 'spot', 99, { tags: { [EPHEMERAL_TAG]: '1' } });
  spot.join(nodes[0]!);
  world.run(5_000);
  const cutOff = (side: readonly SerfNode[]): void => {
    const ips = new Set(side.map(({ address }) => address.ip));
    world.partition((from, to) => ips.has(from.ip) !== ips.has(to.ip));
  };
  const statusesAfter = (ms: number): string => {
    world.run(ms);
    return nodes.map((node) => node.member('spot')?.status ?? '-').join(' ');
  };
  return { world, nodes, spot, cutOff, statusesAfter };
}

describe('an ephemeral host', () => {
  it('is removed five minutes after it leaves', () => {
    const { spot, statusesAfter } = cluster(2);
    spot.run((now, operation) => spot.serf.leave(now, operation));
    expect(statusesAfter(5 * MINUTE - 1)).toBe('left left');
    expect(statusesAfter(5_000)).toBe('- -');
  });

  it('stays listed on an isolated member and in a minority until the partition heals', () => {
    for (const size of [1, 2]) {
      const { world, nodes, spot, cutOff, statusesAfter } = cluster(5);
      cutOff(nodes.slice(0, size));
      world.kill(spot.address);
      expect(statusesAfter(10 * MINUTE)).toBe(`failed ${size === 2 ? 'failed' : '-'} - - -`);
      world.heal();
      expect(statusesAfter(2 * MINUTE)).toBe('- - - - -');
    }
  });

  it('returns after a partition during which it was removed', () => {
    const { world, spot, cutOff, statusesAfter } = cluster(2);
    cutOff([spot]);
    expect(statusesAfter(10 * MINUTE)).toBe('- -');
    world.heal();
    expect(statusesAfter(MINUTE)).toBe('alive alive');
  });

  it('never displaces a permanent member from the reconnect targets', () => {
    const targets = new ReconnectTargets(seededRandom(1, 'targets'));
    const address = { ip: '10.0.0.1', port: 7946 };
    for (let at = 0; at < 200; at += 1)
      targets.add(0, 'lost', { name: `n${at}`, address, isEphemeral: at > 0 });
    expect(targets.all(0, 'lost')).toHaveLength(128);
    expect(targets.all(0, 'lost')[0]?.name).toBe('n0');
  });

  it('leaves no trace when hosts are replaced continuously', async () => {
    const samples = [];
    for await (const sample of churn({ permanent: 3, ephemeral: 3, replacements: 30, everyMs: MINUTE }))
      samples.push(sample);
    expect(Math.max(...samples.map(({ members }) => members))).toBeLessThanOrEqual(12);
    expect(samples.at(-1)).toMatchObject({
      members: 6,
      rendered: 6,
      absent: 0,
      expectedBack: 0,
      problems: 0,
      pingsPerSecond: 1,
    });
  });
});
