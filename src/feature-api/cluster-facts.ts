import type { MemberInfo } from '../events/event.ts';
import type { ProfileName } from '../swim/config.ts';
import { PROFILES } from '../swim/config.ts';
import { EXCHANGES } from '../swim/exchange/push-pull.ts';
import type { ClusterFacts } from '../view-policy/types.ts';
import type { FeatureHost } from './feature-host.ts';

/**
 * A node counts as isolated if it receives no message for this many probe intervals. In each interval, a node normally
 * probes one member and receives about one probe. The suspicion timeout is longer than this period of silence, so the
 * node detects its isolation before it declares any member failed.
 */
const SILENT_INTERVALS = 3;

export interface ClusterFactsConfig {
  readonly profile: ProfileName;
  readonly values: {
    readonly start_join: readonly string[];
    readonly retry_join: readonly string[];
    readonly anchors: readonly string[];
    readonly discover: string;
  };
}

/** How long a node may receive nothing from any member before the node counts as isolated. */
export function maxSilenceMs({ profile }: Pick<ClusterFactsConfig, 'profile'>): number {
  return SILENT_INTERVALS * PROFILES[profile].probeIntervalMs;
}

/** True if the last message from any member is older than `limitMs`, or if none has arrived. */
export function isNetworkSilent(now: number, heardAt: number | undefined, limitMs: number): boolean {
  return heardAt === undefined || now - heardAt > limitMs;
}

/** Returns the cluster data for `state` handlers and renderers. Flapping members count as failed, as in events. */
export function steadyFacts(
  host: Parameters<typeof clusterFacts>[0] & Pick<FeatureHost, 'services' | 'clusterSettings'>,
): ClusterFacts {
  const facts = { ...clusterFacts(host), services: host.services, settings: host.clusterSettings };
  const { flapping } = host.cluster.peerHealth();
  const steady = (member: MemberInfo): MemberInfo =>
    flapping.has(member.name) ? { ...member, status: 'failed' } : member;
  return flapping.size === 0 ? facts : { ...facts, members: facts.members.map(steady) };
}

type JoinHost = Pick<FeatureHost<ClusterFactsConfig>, 'cluster' | 'config' | 'hasPeersSetAside'>;

export function clusterFacts(host: JoinHost & Pick<FeatureHost, 'clock' | 'reachability'>): ClusterFacts {
  const { clock, cluster, config, reachability } = host;
  const members = cluster.members();
  const { heardAt, suspects } = cluster.peerHealth();
  return {
    members,
    suspects,
    silent: hasOthers(members) && isNetworkSilent(clock.now(), heardAt, maxSilenceMs(config())),
    exchanges: cluster.counters().get(EXCHANGES) ?? 0,
    requestSync: () => cluster.requestSync(),
    nobodyToJoin: hasNoJoinTargets(host),
    hasPeersSetAside: host.hasPeersSetAside?.() === true,
    reachability,
    departureOf: (name) => cluster.departureOf(name),
  };
}

/**
 * True if this node has no address to join. The node is then a single-node cluster and need not wait for other members.
 * A node that has set its peers aside has no address either, but its cluster still exists.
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

/** True if this node awaits saved peers, or has a join address other than its own, and has reached none of them. */
export function awaitsFirstJoin(host: JoinHost): boolean {
  const { cluster, config } = host;
  if (cluster.peerHealth().live > 1 || cluster.roster.isSynced) return false;
  if (hasSavedPeers(host)) return true;
  const { start_join, retry_join, anchors } = config().values;
  // If every address has answered and this node is still alone, they are all its own.
  return start_join.length + retry_join.length + anchors.length > 0 && !cluster.hasReachedEveryAddress;
}

/** Like `awaitsFirstJoin`, but false on a first host, whose join addresses may not exist yet. */
export function awaitsSavedPeers(host: JoinHost): boolean {
  return awaitsFirstJoin(host) && hasSavedPeers(host);
}

export function hasSavedPeers({ cluster, hasPeersSetAside }: JoinHost): boolean {
  return awaitedPeers(cluster).size > 0 || hasPeersSetAside?.() === true;
}

/** True if saved peers or the configuration show that this node is not meant to run alone. */
export function expectsCluster(host: Pick<JoinHost, 'cluster' | 'config'>): boolean {
  return awaitedPeers(host.cluster).size > 0 || hasJoinAddresses(host.config());
}

export function hasJoinAddresses(config: ClusterFactsConfig): boolean {
  const { start_join, retry_join, anchors, discover } = config.values;
  const configured = start_join.length + retry_join.length + anchors.length;
  return configured > 0 || discover !== '';
}

function hasOthers(members: readonly MemberInfo[]): boolean {
  return members.filter(({ status }) => status === 'alive').length > 1;
}
