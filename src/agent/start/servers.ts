import { membersWithAbsent } from '../../events/absence.ts';
import { startMdns } from '../../features/discovery/mdns/mdns.ts';
import type { HttpBackend } from '../../servers/http/backend.ts';
import type { Listening } from '../../servers/http/keep-listening.ts';
import { oneLine } from '../../system/log/log-rate-limit.ts';
import type { Announcer } from '../../system/log/output.ts';
import { agentBackend } from '../backends/rpc.ts';
import { scrapeInstances } from '../backends/scrape-instances.ts';
import type { HttpConfig } from '../config/config.ts';
import type { Features } from '../features/features.ts';
import type { Lifecycle } from '../lifecycle.ts';
import type { AgentContext, ProcessHost } from '../process-host.ts';
import type { Takeover } from '../restart/successor.ts';
import { startRpc } from './rpc-server.ts';

/** Starts multicast DNS, the RPC and HTTP servers, the DNS server, the Consul API and the renderers. */
export async function startServers(
  { config, end, cleanups }: Lifecycle,
  features: Features,
  {
    processHost,
    ui,
    takeover,
  }: { readonly processHost: ProcessHost; readonly ui: Announcer; readonly takeover?: Takeover | undefined },
) {
  const { host, operations } = features;
  const { cluster } = host;
  const context = { ...host, processHost };
  const instances = scrapeInstances(host);
  const servers: { readonly counters: ReadonlyMap<string, number> }[] = [];
  const counters = () =>
    new Map([
      ...cluster.counters(),
      ...host.topics.counters.values,
      ...features.dns.counters(),
      ...features.consul.counters(),
      ...features.clusterSettings.counters(),
      ...servers.flatMap((started) => [...started.counters]),
    ]);
  const backend = agentBackend({ ...host, features, counters, onLeft: () => end(0) });
  const mdns = await startMdns(host, (found, replay) => backend.join(found, replay, false));
  if (mdns !== undefined) servers.push(mdns);
  cleanups.push(() => mdns?.close());
  await takeover?.claimRpc(host.clock);
  const server = await startRpc(context, { backend, onRefused: features.refusedRequests.record });
  servers.push(server);
  cleanups.push(() => server.close());
  ui.heading(`Starting ${ui.product} agent RPC...`);
  const http = startHttp(context, {
    operations,
    history: host.history.journal,
    scrapeInstances: instances,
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
  features.remote.start(operations);
  await features.dns.start();
  await features.consul.start();
  await features.renderers.start(config.renderers);
  return { backend, mdns, server };
}

/** Runs the HTTP server, if one is configured, until the agent stops. Startup does not wait for the server. */
export function startHttp(context: AgentContext, backend: HttpBackend): Omit<Listening, 'error'> {
  const { http } = context.config();
  let listening: Listening | undefined;
  const loaded =
    http &&
    load(context, http, backend).then((started) => {
      listening = started;
    });
  return {
    get counters() {
      return listening?.counters ?? new Map();
    },
    async close() {
      await loaded;
      await listening?.close();
    },
  };
}

async function load(context: AgentContext, http: HttpConfig, backend: HttpBackend): Promise<Listening> {
  const { log, config, metrics, processHost } = context;
  const { accessRules, Histograms, keepListening, listenHttp } = await import('../../servers/http/server.ts');
  const measured = new Histograms();
  if (metrics !== undefined) metrics.listener = measured;
  const { host, port } = http;
  const options = {
    backend,
    host,
    port,
    measured,
    page: processHost.page ?? (() => new Map()),
    access: accessRules(http, config()),
    onError: (text) => log.write('WARN', 'agent', `HTTP: ${oneLine(text)}`),
  } satisfies Parameters<typeof listenHttp>[0];
  return keepListening({
    label: 'HTTP',
    host,
    port,
    listen: () => listenHttp(options),
    log: (level, text) => log.write(level, 'agent', text),
  });
}
