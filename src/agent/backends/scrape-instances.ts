import type { ServiceInstance } from '../../api/services.ts';
import { membersWithAbsent } from '../../events/absence.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { ClusterFactsConfig } from '../../feature-api/cluster-facts.ts';
import type { FeatureHost } from '../../feature-api/feature-host.ts';
import { hasSavedPeers, memberListTest } from '../../feature-api/join-state.ts';
import { readiness } from '../../feature-api/readiness.ts';
import type { HttpBackend } from '../../servers/http/backend.ts';

/** Provides the instances for `/v1/sd`. Call this function when the agent starts. */
export function scrapeInstances(host: FeatureHost<ClusterFactsConfig>): HttpBackend['scrapeInstances'] {
  const { cluster, services } = host;
  const hasJoined = memberListTest(host);
  // A first host has no targets that an error could preserve. Neither has a host whose saved peers were all removed.
  const isReady = hasSavedPeers(host)
    ? readiness({
        ...host,
        hasJoined: () => hasJoined() || (cluster.peerHealth().live <= 1 && !hasSavedPeers(host)),
      })
    : () => true;
  // The wait for definitions must start with the join, and not with the next request.
  const unsubscribe = services.onChange(() => {
    if (isReady()) unsubscribe();
  });
  const instancesOf = (member: MemberInfo): readonly ServiceInstance[] => {
    if (member.status === 'alive' || member.status === 'failed') return services.instancesOf(member);
    return services
      .instancesOf({ ...member, status: 'alive' })
      .map((instance) =>
        instance.status === 'maintenance' ? instance : { ...instance, status: 'failed', healthy: false },
      );
  };
  function* allInstances(): Generator<ServiceInstance> {
    for (const member of membersWithAbsent(cluster)) yield* instancesOf(member);
  }
  return () => (isReady() ? allInstances() : undefined);
}
