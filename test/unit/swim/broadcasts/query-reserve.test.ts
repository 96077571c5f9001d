import { describe, expect, it } from 'vitest';
import { plainQuery } from '../../../../src/base/requests.ts';
import { SimCluster } from '../../../../src/sim/cluster/cluster.ts';
import type { SimNode } from '../../../../src/sim/cluster/node.ts';
import { QUERY_RESERVE, QueryReserve } from '../../../../src/swim/broadcasts/query-reserve.ts';
import { formConverged } from '../../../sim/converged.ts';

/** Asks for `count` datagrams, `gapMs` apart, and returns how many were granted. */
function granted(reserve: QueryReserve, from: number, count: number, gapMs: number): number {
  return Array.from({ length: count }, (_, i) => reserve.take(from + i * gapMs)).filter(Boolean).length;
}

describe('the query reserve', () => {
  it('does not refill during a continuous stream', () => {
    expect(granted(new QueryReserve(200), 0, 1_000, 50)).toBe(QUERY_RESERVE);
  });

  it('is full again after a pause of five gossip intervals', () => {
    const reserve = new QueryReserve(200);
    granted(reserve, 0, 100, 0);
    expect(granted(reserve, 1_000, 100, 0)).toBe(QUERY_RESERVE);
  });

  it('lets each of 20 queries in a row reach all members immediately, although events have used the budget', () => {
    const cluster = new SimCluster({ seed: 1 });
    const { world } = cluster;
    Object.assign(world.conditions, { latencyMs: 0.2, tailMs: 0.3 });
    const [sender] = formConverged(cluster, 12, { snapshot: false }) as [SimNode];
    let received = 0;
    cluster.watch({
      published(_node, event) {
        if (event.type === 'query') received += 1;
      },
    });
    world.run(4_000);
    for (let i = 0; i < 10; i += 1) sender.userEvent(`e${i}`, null);
    for (let i = 1; i <= 20; i += 1) {
      sender.run((now, id) => sender.serf.query(now, id, plainQuery('load', null)));
      world.run(10);
      expect(received).toBe(12 * i);
    }
  });
});
