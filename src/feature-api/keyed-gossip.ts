import type { FeatureHost } from './feature-host.ts';

export interface KeyedGossipConfig {
  readonly values: { readonly gossip_verify_incoming: boolean };
}

export type KeyedGossipHost<C = unknown> = Pick<FeatureHost<C & KeyedGossipConfig>, 'config'> & {
  readonly cluster: Pick<FeatureHost['cluster'], 'installedKeys'>;
};

/** Returns a test of whether only holders of the gossip key can reach this agent. A reload cannot change that. */
export function keyedGossip({ config, cluster }: KeyedGossipHost): () => boolean {
  const verifiesIncoming = config().values.gossip_verify_incoming;
  return () => verifiesIncoming && cluster.installedKeys().length > 0;
}
