import { afterEach } from 'vitest';
import { Cluster, type ClusterOptions } from '../../src/index.ts';

const clusters: Cluster[] = [];

afterEach(async () => {
  await Promise.all(clusters.splice(0).map((cluster) => cluster.shutdown()));
});

/** Starts a node through the library. The node stops when the test ends. */
export async function start(
  nodeName: string,
  ip: string,
  more: Partial<ClusterOptions> = {},
): Promise<Cluster> {
  // The local profile allows a join only one second, which is too short on a busy machine.
  const swim = { tcpTimeoutMs: 10_000, ...more.swim };
  const cluster = await Cluster.start({ nodeName, bind: { ip }, profile: 'local', ...more, swim });
  clusters.push(cluster);
  return cluster;
}
