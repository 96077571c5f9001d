import { describe, expect, it } from 'vitest';
import { SimCluster } from '../../src/sim/cluster/cluster.ts';
import { formConverged, hasConverged } from './converged.ts';
import { historyOf, keepHistory } from './randomized/history.ts';

const SIZE = 20;

describe('a world that begins converged', () => {
  it('starts with full membership, broadcasts nothing, and keeps probing', () => {
    const cluster = new SimCluster({ seed: 3 });
    keepHistory(cluster);
    const nodes = formConverged(cluster, SIZE);
    expect(hasConverged(cluster)).toBe(true);
    for (const node of nodes) {
      expect(node.swim.members.liveCount).toBe(SIZE);
      // Each node publishes only its own join.
      expect(historyOf(node).map(({ event }) => event.type)).toEqual(['member-join']);
    }
    cluster.world.run(60_000);
    expect(hasConverged(cluster)).toBe(true);
    const sent = nodes.map(({ traffic }) => traffic.datagramsOut);
    // Each node sends one ping and one ack per second, and initially broadcasts its own alive message.
    for (const datagrams of sent) expect(datagrams).toBeLessThan(60 * 2 + 30);
    expect(Math.min(...sent)).toBeGreaterThan(60);
  });

  it('shares the facts of a member between all tables', () => {
    const cluster = new SimCluster({ seed: 3 });
    const [a, b, c] = formConverged(cluster, 3);
    expect(b!.swim.members.get('n1')!.facts).toBe(a!.swim.self.facts);
    expect(c!.swim.members.get('n1')!.facts).toBe(a!.swim.self.facts);
  });

  it('detects failures and accepts new members', () => {
    const cluster = new SimCluster({ seed: 4 });
    const nodes = formConverged(cluster, SIZE);
    nodes[7]!.crash();
    cluster.add('late').join([nodes[0]!]);
    expect(cluster.world.runUntil(() => hasConverged(cluster), 60_000, 1_000)).toBeDefined();
    for (const node of cluster.running) {
      if (node.name !== 'late')
        expect(node.members().find(({ name }) => name === 'n8')?.status).toBe('failed');
    }
  });
});
