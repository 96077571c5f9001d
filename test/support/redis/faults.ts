import { until } from '../until.ts';
import type { RedisCluster, RedisHost } from './cluster.ts';

const MAX_DISCONNECT_MS = 60_000;

/** Causes a fault on one host and repairs it. A lasting fault is repaired once the other hosts accept writes. */
export type Fault = (cluster: RedisCluster, host: RedisHost) => Promise<void>;

export const FAULTS = {
  'Redis is killed': async (cluster, host) => {
    await host.server.kill();
    await cluster.written(host);
    await host.startRedis();
  },
  'the agent is killed': async (cluster, host) => {
    await host.killAgent();
    // A primary keeps its role when its Sentinel dies.
    await cluster.written(host.manager === 'reeve' ? host : undefined);
    host.startAgent();
  },
  'power loss': async (cluster, host) => {
    // The network is cut first, so that the other hosts do not see the connections close.
    cluster.network.cut([host.name], 'everything');
    await Promise.all([host.killAgent(), host.server.kill()]);
    await cluster.written(host);
    cluster.network.heal();
    host.startAgent();
    await host.startRedis();
  },
  partition: async (cluster, host) => {
    cluster.network.cut([host.name], 'everything');
    await cluster.written(host);
    cluster.network.heal();
  },
  'Redis restarts empty': async (_cluster, host) => {
    await host.server.kill();
    host.server.erase();
    await host.startRedis();
  },
  'Redis restarts from an old snapshot': async (_cluster, host) => {
    await host.server.kill();
    await host.startRedis();
  },
} as const satisfies Record<string, Fault>;

/** Faults that only a primary can have. */
export const PRIMARY_FAULTS = {
  'Redis cannot save': async (cluster, host) => {
    await host.server.breakDisk();
    await cluster.written(host);
    await host.server.repairDisk();
  },
  'the replicas return after the backlog expired': async (cluster, host) => {
    const replicas = cluster.hosts.filter((one) => one !== host);
    // SHUTDOWN saves the last writes, which no other replica could supply.
    await Promise.all(replicas.map(({ server }) => server.run('SHUTDOWN', 'SAVE')));
    await Promise.all(replicas.map(({ server }) => server.kill()));
    await host.server.expireBacklog();
    await Promise.all(replicas.map((one) => one.startRedis()));
  },
  'planned move with an idle client': async (cluster, host) => {
    const isOpen = await host.server.connect('PING');
    await host.handOver(cluster.hosts.find((one) => one !== host) ?? host);
    await until(
      'the former primary to disconnect its client',
      async () => !(await isOpen()),
      MAX_DISCONNECT_MS,
    );
    await cluster.written(host);
  },
} as const satisfies Record<string, Fault>;
