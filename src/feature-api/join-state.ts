// Answers "has this agent joined its cluster?". Each user of the answer lists the states in which it waits.

import type { JoinState } from '../view-policy/types.ts';
import type { FeatureHost } from './feature-host.ts';

export interface JoinConfig {
  readonly values: {
    readonly start_join: readonly string[];
    readonly retry_join: readonly string[];
    readonly anchors: readonly string[];
    readonly discover: string;
  };
}

export type JoinHost = Pick<FeatureHost<JoinConfig>, 'cluster' | 'config' | 'hasPeersSetAside'>;

/** The agent should have peers and has reached none, so what it sends now stays on this host. */
export const BEFORE_FIRST_CONTACT: ReadonlySet<JoinState> = new Set([
  'peers-set-aside',
  'awaits-saved-peers',
  'awaits-join-address',
]);

/** A first host that has lost its state would publish only itself, so answers about the members also wait there. */
const BEFORE_MEMBER_LIST: ReadonlySet<JoinState> = new Set([
  ...BEFORE_FIRST_CONTACT,
  'maybe-first-host',
  'awaits-member-list',
]);

export function joinState(host: JoinHost): JoinState {
  const { cluster, config } = host;
  if (host.hasPeersSetAside?.()) return 'peers-set-aside';
  if (cluster.exchanges > 0) return 'joined';
  if (hasNoJoinTargets(host)) return 'standalone';
  if (cluster.peerHealth().live > 1 || cluster.roster.isSynced) return 'awaits-member-list';
  if (hasSavedPeers(host)) return 'awaits-saved-peers';
  // If every address has answered and this node is still alone, they are all its own.
  const hasSilentAddress = hasListedAddresses(config()) && !cluster.hasReachedEveryAddress;
  return hasSilentAddress ? 'awaits-join-address' : 'maybe-first-host';
}

/** Returns a test that is true if DNS, the Consul API and `/v1/sd` may answer. Call this function when the agent starts. */
export function memberListTest(host: JoinHost & Pick<FeatureHost, 'stores'>): () => boolean {
  // After `reeve restart`, the new process has the member list of the previous process. The previous release uses the same key.
  const hadJoined: boolean =
    host.stores.carry('dns', () => (hadJoined || joinState(host) === 'joined' ? 'ready' : undefined)) ===
    'ready';
  return () => hadJoined || !BEFORE_MEMBER_LIST.has(joinState(host));
}

/**
 * True if this node has no address to join, whether or not others have joined it. A node that has set its peers aside has
 * no address either, but its cluster still exists.
 */
export function hasNoJoinTargets({ cluster, config, hasPeersSetAside }: JoinHost): boolean {
  return !hasJoinAddresses(config()) && cluster.remembered().length === 0 && hasPeersSetAside?.() !== true;
}

/** The names of the saved peers that are expected back. Ephemeral peers are not. */
export function awaitedPeers(cluster: Pick<JoinHost['cluster'], 'remembered'>): ReadonlySet<string> {
  const awaited = new Set(cluster.remembered().map(({ name }) => name));
  for (const peer of cluster.remembered()) if (peer.isEphemeral) awaited.delete(peer.name);
  return awaited;
}

export function hasSavedPeers({ cluster, hasPeersSetAside }: JoinHost): boolean {
  return awaitedPeers(cluster).size > 0 || hasPeersSetAside?.() === true;
}

/** True if saved peers or the configuration show that this node is not meant to run alone. */
export function expectsCluster(host: Pick<JoinHost, 'cluster' | 'config'>): boolean {
  return awaitedPeers(host.cluster).size > 0 || hasJoinAddresses(host.config());
}

export function hasJoinAddresses(config: JoinConfig): boolean {
  return hasListedAddresses(config) || config.values.discover !== '';
}

function hasListedAddresses({ values }: JoinConfig): boolean {
  return values.start_join.length + values.retry_join.length + values.anchors.length > 0;
}
