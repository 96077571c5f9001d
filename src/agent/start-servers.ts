import { startMdns } from '../discovery/mdns/mdns.ts';
import { membersWithAbsent } from '../events/absence.ts';
import type { Announcer } from '../log/output.ts';
import type { Features } from './features.ts';
import type { Lifecycle } from './lifecycle.ts';
import type { ProcessHost } from './process-host.ts';
import { agentBackend } from './rpc-backend.ts';
import { startHttp } from './start-http.ts';
import { startRpc } from './start-rpc.ts';

/** Starts multicast DNS, the RPC and HTTP servers, the DNS server, the Consul API and the renderers. */
export async function startServers(
  { config, end, cleanups }: Lifecycle,
  features: Features,
  { processHost, ui }: { readonly processHost: ProcessHost; readonly ui: Announcer },
) {
  const { host, operations } = features;
  const { cluster } = host;
  const context = { ...host, processHost };
  const servers: { readonly counters: ReadonlyMap<string, number> }[] = [];
  const counters = () =>
    new Map([
      ...cluster.counters(),
      ...host.topics.counters.values,
      ...features.dns.counters(),
      ...features.consul.counters(),
      ...features.clusterSettings.counters(),
      ...servers.flatMap((one) => [...one.counters]),
    ]);
  const backend = agentBackend({ ...host, features, counters, onLeft: () => end(0) });
  const mdns = await startMdns(host, (found, replay) => backend.join(found, replay, false));
  if (mdns !== undefined) servers.push(mdns);
  cleanups.push(() => mdns?.close());
  const server = await startRpc(context, backend);
  servers.push(server);
  cleanups.push(() => server.close());
  ui.heading('Starting Serf agent RPC...');
  const http = startHttp(context, {
    operations,
    history: host.history.journal,
    nodeMetrics: () => ({
      members: membersWithAbsent(cluster),
      counters: counters(),
      stats: cluster.stats(),
      loads: cluster.loads(),
      jobCounts: host.history.jobCounters.list(),
      isDrained: features.drain.service.isDrained,
    }),
  });
  servers.push(http);
  cleanups.push(() => http.close());
  features.health.network.start();
  await features.dns.start();
  await features.consul.start();
  await features.renderers.start(config.renderers);
  return { backend, mdns, server };
}
