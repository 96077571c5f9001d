import type { MemberInfo } from '../events/event.ts';
import type { ProfileName } from '../swim/config.ts';
import { PROFILES } from '../swim/config.ts';
import type { ClusterFacts } from '../view-policy/types.ts';
import type { FeatureHost } from './feature-host.ts';
import { hasNoJoinTargets, type JoinConfig, type JoinHost, joinState } from './join-state.ts';

/**
 * A node counts as isolated if it receives no message for this many probe intervals. In each interval, a node normally
 * probes one member and receives about one probe. The suspicion timeout is longer than this period of silence, so the
 * node detects its isolation before it declares any member failed.
 */
const SILENT_INTERVALS = 3;

export interface ClusterFactsConfig extends JoinConfig {
  readonly profile: ProfileName;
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

export function clusterFacts(
  host: Pick<FeatureHost<ClusterFactsConfig>, keyof JoinHost | 'clock' | 'reachability'>,
): ClusterFacts {
  const { clock, cluster, config, reachability } = host;
  const members = cluster.members();
  const { heardAt, suspects } = cluster.peerHealth();
  return {
    members,
    suspects,
    silent: hasOthers(members) && isNetworkSilent(clock.now(), heardAt, maxSilenceMs(config())),
    exchanges: cluster.exchanges,
    requestSync: () => cluster.requestSync(),
    nobodyToJoin: hasNoJoinTargets(host),
    joinState: joinState(host),
    reachability,
    departureOf: (name) => cluster.departureOf(name),
  };
}

function hasOthers(members: readonly MemberInfo[]): boolean {
  return members.filter(({ status }) => status === 'alive').length > 1;
}
