import type { HealthProblem } from '../../../api/health.ts';
import { type ServiceRecord, serviceRecords } from '../../../api/services.ts';
import type { Millis } from '../../../base/machine.ts';
import type { Feature } from '../../../feature-api/feature.ts';
import type { FeatureHost } from '../../../feature-api/feature-host.ts';
import { MAX_STORED_BYTES } from '../../../runtime/catalog/announced-services.ts';
import { MAX_DOCUMENT_BYTES } from '../../../runtime/catalog/document.ts';
import type { ServiceReplica } from '../../../runtime/catalog/replica.ts';
import { catalogWithAbsent } from '../../../runtime/catalog/with-absent.ts';
import { SavedDocuments } from './saved-documents.ts';

/** If fetching a member's service document takes longer than this, the delay is reported as a problem. */
const OVERDUE_MS = 30_000;
const MAX_NAMES = 3;

/** Serves the service catalog through the API, and reports the members whose services are missing from the catalog. */
export function catalogFeature({ clock, cluster, services, stores }: FeatureHost) {
  const saved = new SavedDocuments(clock, stores, cluster.serviceReplica);
  return {
    operations: {
      services: ({ name, brief }) => {
        const records = serviceRecords(catalogWithAbsent({ cluster, services }), name);
        return {
          node: cluster.localMember().name,
          services: brief === true ? records.map(withoutHealthyInstances) : records,
        };
      },
    },
    problems: () => catalogProblems(clock.now(), cluster.serviceReplica),
    stop: () => saved.stop(),
  } satisfies Feature;
}

function withoutHealthyInstances(service: ServiceRecord): ServiceRecord {
  return { ...service, instances: service.instances.filter(({ healthy }) => !healthy) };
}

/** Reports the members whose services are outdated or missing in this node's catalog. */
export function catalogProblems(now: Millis, replica: ServiceReplica): readonly HealthProblem[] {
  const { statements } = replica;
  const problems: HealthProblem[] = [];
  const add = (text: string, next: string): void =>
    void problems.push({ what: 'catalog', severity: 'warning', text, next });
  const overdue = replica.pendingSince(now - OVERDUE_MS);
  if (overdue.length > 0) {
    add(
      `this agent cannot fetch the service definitions of ${listOf(overdue)}, so those services are outdated or missing here`,
      statements.stored.bytes + MAX_DOCUMENT_BYTES > MAX_STORED_BYTES
        ? `the catalog has reached its limit of ${MAX_STORED_BYTES >> 20} MiB: give the members fewer or shorter service tags`
        : "check that this host can open TCP connections to the other members' gossip port",
    );
  }
  const invalid = statements.invalid();
  if (invalid.length > 0) {
    add(
      `this agent ignores the services of ${listOf(invalid.map(([name]) => name))}, because the definitions are invalid: ${invalid[0]?.[1]}`,
      'upgrade this agent if the other members run a newer release of reeve',
    );
  }
  return problems;
}

function listOf(names: readonly string[]): string {
  const shown = [...names].sort().slice(0, MAX_NAMES).join(', ');
  return names.length > MAX_NAMES ? `${shown} and ${names.length - MAX_NAMES} more` : shown;
}
