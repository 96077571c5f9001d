import { afterEach } from 'vitest';
import { Cluster, type ClusterOptions } from '../../src/index.ts';
import { NodeHandle } from '../../src/runtime/node-handle.ts';
import { systemPlatform } from '../../src/runtime/platform.ts';

const nodes: (Cluster | NodeHandle)[] = [];

afterEach(async () => {
  await Promise.all(nodes.splice(0).map((node) => node.shutdown()));
});

function optionsOf(nodeName: string, ip: string, more: Partial<ClusterOptions>): ClusterOptions {
  // The local profile allows a join only one second, which is too short on a busy machine.
  const swim = { tcpTimeoutMs: 10_000, ...more.swim };
  return { nodeName, bind: { ip }, profile: 'local', ...more, swim };
}

/** Starts a node through the library. The node stops when the test ends. */
export async function start(
  nodeName: string,
  ip: string,
  more: Partial<ClusterOptions> = {},
): Promise<Cluster> {
  const cluster = await Cluster.start(optionsOf(nodeName, ip, more));
  nodes.push(cluster);
  return cluster;
}

/** Like `start`, but returns the handle that an agent has. */
export async function startHandle(
  nodeName: string,
  ip: string,
  more: Partial<ClusterOptions> = {},
): Promise<NodeHandle> {
  const handle = await NodeHandle.start(systemPlatform(), optionsOf(nodeName, ip, more));
  nodes.push(handle);
  return handle;
}
