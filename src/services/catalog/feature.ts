import { serviceRecords } from '../../api/services.ts';
import type { Feature } from '../../feature/feature.ts';
import type { FeatureHost } from '../../feature/host.ts';
import { catalogProblems } from './problems.ts';
import { carryDocuments } from './restart.ts';

/** Serves the service catalog through the API, and reports the members whose services are missing from the catalog. */
export function catalogFeature({ clock, cluster, services, stores }: FeatureHost) {
  carryDocuments(stores, cluster.serviceReplica);
  return {
    operations: {
      services: ({ name }) => ({
        node: cluster.localMember().name,
        services: serviceRecords(services, name),
      }),
    },
    problems: () => catalogProblems(clock.now(), cluster.serviceReplica),
  } satisfies Feature;
}
