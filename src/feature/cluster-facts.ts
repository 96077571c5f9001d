import type { AgentSettings } from '../config/settings.ts';
import type { MemberInfo } from '../events/event.ts';
import type { ClusterFacts } from '../policy/governor-types.ts';
import type { Cluster } from '../runtime/cluster.ts';
import { systemClock } from '../runtime/system.ts';
import { PROFILES } from '../swim/config.ts';
import { EXCHANGES } from '../swim/exchange/push-pull.ts';
import type { FeatureHost } from './host.ts';

/**
 * Probe intervals without a message from any member after which a node is cut off. In each one it asks a member and is asked by
 * about one; the first member is called failed later than this at the soonest, for a suspicion lasts longer.
 */
const SILENT_INTERVALS = 3;

/** How long a node may hear no member before it counts as cut off. */
export function maxSilenceMs({ profile }: AgentSettings): number {
  return SILENT_INTERVALS * PROFILES[profile].probeIntervalMs;
}

/** What handlers and renderers of the whole view go by: a member that comes and goes has failed, as its events say. */
export function steadyFacts(host: Parameters<typeof clusterFacts>[0]): ClusterFacts {
  const facts = clusterFacts(host);
  const { flapping } = host.cluster.peerHealth();
  const steady = (member: MemberInfo): MemberInfo =>
    flapping.has(member.name) ? { ...member, status: 'failed' } : member;
  return flapping.size === 0 ? facts : { ...facts, members: facts.members.map(steady) };
}

/** The cluster as it is at this moment. */
export function clusterFacts({
  cluster,
  settings,
  reachability,
}: Pick<FeatureHost, 'cluster' | 'settings' | 'reachability'>): ClusterFacts {
  const members = cluster.members();
  const { heardAt, suspects } = cluster.peerHealth();
  return {
    members,
    suspects,
    silent:
      hasOthers(members) && systemClock() - (heardAt ?? Number.NEGATIVE_INFINITY) > maxSilenceMs(settings()),
    exchanges: cluster.counters().get(EXCHANGES) ?? 0,
    nobodyToJoin: hasNoJoinTargets(cluster, settings()),
    reachability,
  };
}

/** True when this node knows no address to join: then it is the cluster, and need not wait for one. */
export function hasNoJoinTargets(cluster: Cluster, settings: AgentSettings): boolean {
  const { start_join, retry_join, anchors, discover } = settings.config.values;
  const configured = start_join.length + retry_join.length + anchors.length;
  return configured === 0 && discover === '' && cluster.remembered().length === 0;
}

function hasOthers(members: readonly MemberInfo[]): boolean {
  return members.filter(({ status }) => status === 'alive').length > 1;
}
