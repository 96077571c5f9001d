import type { OwnerReport } from '../api/duties.ts';
import type { ClusterFactsConfig } from '../feature/cluster-facts.ts';
import { hasNoJoinTargets, maxSilenceMs } from '../feature/cluster-facts.ts';
import type { Feature } from '../feature/feature.ts';
import type { FeatureHost } from '../feature/host.ts';
import type { Journal } from '../history/journal.ts';
import { oneLine } from '../log/log-rate-limit.ts';
import { EXCHANGES } from '../swim/exchange/push-pull.ts';
import type { DnsConfig } from './config.ts';
import type { DnsServer, ServerHost } from './server/server.ts';

type DnsFeatureConfig = ClusterFactsConfig & {
  readonly dns: DnsConfig | undefined;
  readonly renderers: readonly { readonly target: string }[];
  readonly values: { readonly disable_coordinates: boolean };
};

/** The file that the systemd-resolved recipe writes. */
const RESOLVED_CONFIG = /\/resolved\.conf(\.d\/[^/]+)?$/;

/** Runs the DNS server while `dns_addr` is set. The server's code is loaded only when it is first needed. */
export function dnsFeature(
  host: FeatureHost<DnsFeatureConfig>,
  ownerReports: (duty: string) => readonly OwnerReport[],
) {
  // The configuration at startup. The node keeps using it even if a reload changes the profile or disables coordinates.
  const started = host.config();
  let server: DnsServer | undefined;
  let isStopped = false;
  let wasReadyAtStop = false;
  // After `reeve restart`, the new process has the member list of the previous process.
  const wasReady = host.stores.carry('dns', () => (wasReadyAtStop ? 'ready' : undefined)) === 'ready';
  const apply = async ({ dns, renderers }: DnsFeatureConfig): Promise<void> => {
    if (server === undefined && dns === undefined) return;
    const module = await import('./server/server.ts');
    if (isStopped) return;
    server ??= new module.DnsServer(serverHost(host, started, ownerReports, wasReady));
    const isGlobalServer = renderers.some(({ target }) => RESOLVED_CONFIG.test(target));
    await server.configure(dns && { ...dns, isGlobalServer });
  };
  const feature = {
    operations: {},
    reload: apply,
    problems: () => server?.problems() ?? [],
    counters: () => server?.counters() ?? new Map<string, number>(),
    async stop() {
      isStopped = true;
      wasReadyAtStop ||= server?.isReady === true;
      await server?.configure(undefined);
    },
  } satisfies Feature<DnsFeatureConfig>;
  return { ...feature, start: () => apply(host.config()) };
}

function serverHost(
  host: FeatureHost<DnsFeatureConfig>,
  started: DnsFeatureConfig,
  ownerReports: ServerHost['ownerReports'],
  wasReady: boolean,
): ServerHost {
  const { cluster, services, config, history, log } = host;
  return {
    cluster,
    services,
    ownerReports,
    clock: () => host.clock.now(),
    hasCoordinates: !started.values.disable_coordinates,
    maxSilenceMs: maxSilenceMs(started),
    hasJoined: () =>
      wasReady || (cluster.counters().get(EXCHANGES) ?? 0) > 0 || hasNoJoinTargets(cluster, config()),
    hasExited: (node) => hasExited(history.journal, node),
    log: (level, text) => log.write(level, 'agent', oneLine(text)),
  };
}

/** True if the member's host refused a connection, either during a fast failure check or during the last probe. */
function hasExited(journal: Journal, node: string): boolean {
  if (journal.statusOf(node)?.proof === 'process-gone') return true;
  return (
    journal.entries({ node: (name) => name === node }).findLast(({ type }) => type === 'suspect')?.tcp ===
    'refused'
  );
}
