import type { Feature } from '../../feature-api/feature.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import type { ClusterAccess } from '../dns/server/live-view.ts';
import type { ConsulConfig } from './config.ts';
import type { ConsulServer } from './server.ts';

/** Serves the Consul API while `consul_addr` is set. The server's code is loaded only when it is first needed. */
export function consulFeature(host: FeatureHost<ConsulConfig>, clusterAccess: ClusterAccess) {
  // The RPC access rules change only with a restart.
  const { rpcOthers, rpcAuth } = host.config();
  let server: ConsulServer | undefined;
  let address: string | undefined;
  let isStopped = false;
  /** A promise chain that serializes the opening and closing of listeners. */
  let steps = Promise.resolve();
  const apply = async (): Promise<void> => {
    const consul = isStopped ? undefined : host.config().consul;
    const wanted = consul && `${consul.host} ${consul.port}`;
    if (wanted === address) return;
    address = wanted;
    await server?.close();
    server =
      consul &&
      (await import('./server.ts')).startServer(host, clusterAccess, { ...consul, rpcOthers, rpcAuth });
  };
  const update = (): Promise<void> => {
    steps = steps.then(apply);
    return steps;
  };
  const feature = {
    operations: {},
    reload: update,
    problems: () => server?.problems() ?? [],
    counters: () => server?.counters() ?? new Map<string, number>(),
    stop() {
      isStopped = true;
      return update();
    },
  } satisfies Feature<ConsulConfig>;
  return { ...feature, start: update };
}
