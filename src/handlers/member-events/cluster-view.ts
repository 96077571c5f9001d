import { isEphemeral } from '../../events/ephemeral.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { ClusterFactsConfig } from '../../feature-api/cluster-facts.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import { hasNoJoinTargets } from '../../feature-api/join-state.ts';
import type { ClusterView } from './ledger/types.ts';

/** True if the member is alive or leaving. Handlers list a leaving member, because it may still refute the leave. */
export function isLive({ status }: MemberInfo): boolean {
  return status === 'alive' || status === 'leaving';
}

export function clusterView(host: FeatureHost<ClusterFactsConfig>): ClusterView {
  const { cluster } = host;
  return {
    liveMember(name) {
      const member = cluster.directory.member(name);
      return member !== undefined && isLive(member) ? member : undefined;
    },
    liveMembers: () => cluster.members().filter(isLive),
    isInTable: (name) => cluster.directory.member(name) !== undefined,
    isStandalone: () =>
      !cluster.roster.isSynced && cluster.directory.size === 1 && cluster.remembered().length === 0,
    hasTombstone: (name) => cluster.roster.hasTombstone(name),
    evidenceOf(name) {
      const evidence = cluster.roster.evidenceOf(name);
      const isLastMember = cluster.directory.size === 1 && hasNoJoinTargets(host);
      return evidence.hasLeft && isLastMember ? { ...evidence, isConfirmed: true } : evidence;
    },
    isSynced: () => cluster.roster.isSynced || cluster.expectedBack().length === 0,
    seesHalfOfRoster: () =>
      cluster.members().filter((member) => isLive(member) && !isEphemeral(member)).length >=
      cluster.expectedBack().length,
    requestSync() {
      if (cluster.state === 'alive') cluster.requestSync();
    },
  };
}
