import type { Feature } from '../../feature-api/feature.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import { oneLine } from '../../system/log/log-rate-limit.ts';
import type { DnsConfig } from './config.ts';
import type { ClusterAccess } from './server/live-view.ts';
import type { DnsServer } from './server/server.ts';

export interface DnsFeatureConfig {
  readonly dns: DnsConfig | undefined;
  readonly renderers: readonly { readonly target: string }[];
}

/** The file that the systemd-resolved recipe writes. */
const RESOLVED_CONFIG = /\/resolved\.conf(\.d\/[^/]+)?$/;

/** Runs the DNS server while `dns_addr` is set. The server's code is loaded only when it is first needed. */
export function dnsFeature(host: FeatureHost<DnsFeatureConfig>, clusterAccess: ClusterAccess) {
  let server: DnsServer | undefined;
  let isStopped = false;
  const apply = async ({ dns, renderers }: DnsFeatureConfig): Promise<void> => {
    if (server === undefined && dns === undefined) return;
    const module = await import('./server/server.ts');
    if (isStopped) return;
    server ??= new module.DnsServer({
      ...clusterAccess,
      log: (level, text) => host.log.write(level, 'agent', oneLine(text)),
    });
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
      await server?.configure(undefined);
    },
  } satisfies Feature<DnsFeatureConfig>;
  return { ...feature, start: () => apply(host.config()) };
}
