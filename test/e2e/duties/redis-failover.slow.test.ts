import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { NO_NAMESPACES } from '../../support/host/network.ts';
import { RedisCluster } from '../../support/redis/cluster.ts';
import { FAULTS } from '../../support/redis/faults.ts';
import { NO_REDIS } from '../../support/redis/server.ts';
import { until } from '../../support/until.ts';

/** The redis recipe with real agents and servers. `npm run bench -- redis-faults` is the long version of this test. */

const missing = NO_NAMESPACES ?? NO_REDIS;
if (missing !== undefined) console.warn(`Skipped: Redis failover with real agents: ${missing}`);

describe.skipIf(missing !== undefined)('the redis recipe with three voters', () => {
  let cluster: RedisCluster;

  beforeAll(async () => {
    cluster = await RedisCluster.create();
    // This lease is long enough to be renewed while other tests keep the machine busy.
    await cluster.start('4s');
  });

  afterAll(async () => {
    await cluster.stop();
    cluster.removeFiles();
  });

  it('keeps all acknowledged writes during a planned move', async () => {
    const first = await cluster.recovered();
    const next = cluster.hosts.find((host) => host !== first) ?? first;
    await first.reeve('duty', 'move', 'redis', next.name);
    await until('the new primary', async () => (await next.server.info('role')) === 'master');
    expect((await cluster.recovered()).name).toBe(next.name);
    expect(await cluster.lostOn(next)).toEqual([]);
  });

  it.each(['partition', 'Redis restarts empty'] as const)(
    'keeps all acknowledged writes: %s',
    async (fault) => {
      const first = await cluster.recovered();
      await FAULTS[fault](cluster, first);
      const second = await cluster.recovered();
      expect(second.name).not.toBe(first.name);
      expect(await cluster.lostOn(second)).toEqual([]);
    },
  );
});

describe.skipIf(missing !== undefined)('the redis recipe without voters or a manual include', () => {
  const HOUR_MS = 3_600_000;
  let cluster: RedisCluster;

  beforeAll(async () => {
    cluster = await RedisCluster.create();
    await cluster.start('4s', 'quorum');
  });

  afterAll(async () => {
    await cluster.stop();
    cluster.removeFiles();
  });

  it.each([
    [2, 'killAgent'],
    [200, 'stopAgent'],
  ] as const)(
    'keeps all acknowledged writes if the primary boots without a network %i hours after %s',
    async (hours, end) => {
      const first = await cluster.recovered();
      await first[end]();
      cluster.network.cut([first.name], 'everything');
      await first.server.run('SAVE');
      await first.server.kill();
      await cluster.written(first);

      first.backdateDuties(hours * HOUR_MS);
      await first.startRedis();
      first.startAgent();
      // An agent that reaches no member waits 30 s before it decides.
      const report = () => first.reeve('duty').catch(({ stdout }) => String(stdout));
      await expect.poll(report, { timeout: 60_000, interval: 1_000 }).toContain('will not return');
      expect(await first.server.info('role')).toBe('slave');

      cluster.network.heal();
      const second = await cluster.recovered();
      expect(await cluster.lostOn(second)).toEqual([]);
    },
    240_000,
  );
});
