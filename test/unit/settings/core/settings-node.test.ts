import { describe, expect, it } from 'vitest';
import type { Confirmations } from '../../../../src/settings/core/confirmation.ts';
import { MAX_LOOKUP_MS } from '../../../../src/settings/core/lookup.ts';
import { type Host, INTERVAL, SettingsCluster, valuesOf } from '../../../sim/scenarios/settings/cluster.ts';

function clusterOf(size: number) {
  const cluster = new SettingsCluster(1);
  for (let i = 0; i < size; i += 1) cluster.start(cluster.add());
  cluster.run(5_000);
  return { cluster, hosts: cluster.hosts as [Host, Host, Host, Host] };
}

describe('the settings protocol', () => {
  it('sends a write to each member with one request', () => {
    const { cluster, hosts } = clusterOf(40);
    cluster.write(hosts[0], 'k', '1');
    cluster.run(60_000);
    cluster.requests = 0;
    cluster.write(hosts[1], 'k', '2');
    cluster.run(1_000);
    expect(cluster.requests).toBe(39);
    expect(hosts.map(valuesOf)).toEqual(hosts.map(() => ({ k: '2' })));
  });

  it('reports an older release and an unreachable member, and repairs the missed write later', () => {
    const { cluster, hosts } = clusterOf(4);
    hosts[2].isOld = true;
    hosts[3].side = 1;
    let result: Confirmations | undefined;
    cluster.write(hosts[0], 'k', '1', (found) => {
      result = found;
    });
    cluster.run(6_000);
    expect(Object.fromEntries(result ?? [])).toEqual({
      h0: 'confirmed',
      h1: 'confirmed',
      h2: 'unsupported',
      h3: 'unconfirmed',
    });
    cluster.run(MAX_LOOKUP_MS);
    hosts[3].side = 0;
    cluster.run(20 * INTERVAL);
    expect(valuesOf(hosts[3])).toEqual({ k: '1' });
  });

  it('reports that a concurrent later write has won', () => {
    const { cluster, hosts } = clusterOf(2);
    hosts[1].skewMs = 1_000;
    const results: string[] = [];
    cluster.write(hosts[0], 'k', 'early', (found) => results.push(...found.values()));
    cluster.write(hosts[1], 'k', 'late');
    cluster.run(6_000);
    expect(results).toEqual(['superseded', 'superseded']);
  });

  it('keeps looking up announced settings until the time limit', () => {
    const { cluster, hosts } = clusterOf(2);
    cluster.loss = 1;
    cluster.write(hosts[0], 'k', '1');
    const { node } = hosts[1];
    node?.announced(cluster.time.now, hosts[0].node?.announcement ?? '');
    cluster.run(MAX_LOOKUP_MS - 1);
    expect(node?.lookup).toBe('running');
    cluster.run(2);
    expect([node?.lookup, node?.isCopyMissing]).toEqual(['done', true]);
  });

  it('counts and refuses an invalid request', () => {
    const { node } = clusterOf(1).hosts[0];
    expect(() => node?.answer(0, 'h1', Buffer.from('{"digest":1}'))).toThrow('is invalid');
    expect(node?.counters.values.get('drop:settings-message')).toBe(1);
  });
});
