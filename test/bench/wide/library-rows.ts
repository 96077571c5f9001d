import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Library from '../../../src/index.ts';
import type { Host } from '../changes/hosts.ts';
import { timeUntil } from '../fleet.ts';
import type { Row } from './cpu.ts';
import { SERVING_MEMBERS } from './members.ts';

const MAX_JOIN_MS = 120_000;

type Measure = (rows: readonly Row[]) => Promise<void>;

/** Loads the library of the build that the host runs. */
function libraryOf({ program }: Host): Promise<typeof Library> {
  return import(pathToFileURL(join(dirname(program), '../src/index.js')).href);
}

export async function withClientRows(host: Host, measure: Measure): Promise<void> {
  const { RpcClient } = await libraryOf(host);
  await using client = await RpcClient.connect({ address: { host: host.ip, port: 7373 } });
  await measure([
    { title: 'RpcClient.members()', calls: 10, call: () => client.members() },
    { title: 'RpcClient.services()', calls: 10, call: () => client.services() },
    { title: 'RpcClient.stats()', calls: 100, call: () => client.stats() },
  ]);
}

/** Joins the host's cluster with a member in this process. */
export async function withClusterRows(host: Host, measure: Measure): Promise<void> {
  const { Cluster } = await libraryOf(host);
  await using cluster = await Cluster.start({
    nodeName: 'app',
    bind: { ip: host.ip, port: 0 },
    keys: [SERVING_MEMBERS.key],
  });
  await cluster.join([`${host.ip}:7946`]);
  await timeUntil('the embedded catalog', () => cluster.services.pending().length === 0, MAX_JOIN_MS);
  await measure([
    { title: 'Cluster.members()', calls: 100, call: () => cluster.members() },
    { title: 'Cluster.localMember()', calls: 100, call: () => cluster.localMember() },
    { title: 'Cluster.peerHealth()', calls: 100, call: () => cluster.peerHealth() },
    { title: 'Cluster.stats()', calls: 100, call: () => cluster.stats() },
    { title: 'Cluster.services.instances()', calls: 100, call: () => cluster.services.instances('web') },
    { title: 'Cluster.userEvent()', calls: 20, call: () => cluster.userEvent('ping') },
  ]);
}
