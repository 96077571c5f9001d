import type { AbsentMember } from '../../api/health.ts';
import * as s from '../../api/schema.ts';
import type { ServiceCatalog } from '../../api/services.ts';
import { MAX_REBOOT_MINUTES } from '../../events/absence.ts';
import type { MemberInfo } from '../../events/event.ts';
import { catalogWithAbsent } from '../../runtime/catalog/with-absent.ts';
import type { NodeHandle } from '../../runtime/node-handle.ts';
import type { Clock } from '../../system/platform/clock.ts';

const MAX_SHARED_INSTANCES = 256;
const MAX_NAME_LENGTH = 128;

/** The instances of absent members. A host that joined later cannot fetch their definitions, so its peers name them. */
export const ABSENT_INSTANCES = s.list(s.object({ node: s.text, name: s.text }));
export type AbsentInstances = s.Infer<typeof ABSENT_INSTANCES>;

export interface AbsenceSources {
  readonly clock: Pick<Clock, 'now'>;
  readonly cluster: Pick<NodeHandle, 'expectedBack' | 'leftAt'>;
  readonly services: Pick<ServiceCatalog, 'instances' | 'instancesOf' | 'names'>;
}

export function absentInstances(host: AbsenceSources): AbsentInstances {
  return boundedInstances(host.cluster.expectedBack().flatMap((member) => instancesOf(host, member)));
}

export function boundedInstances(all: AbsentInstances): AbsentInstances {
  return all
    .filter(({ node, name }) => Math.max(node.length, name.length) <= MAX_NAME_LENGTH)
    .slice(0, MAX_SHARED_INSTANCES);
}

/** @param reports the `absentInstances` of other members */
export function absentMembers(host: AbsenceSources, reports: readonly AbsentInstances[]): AbsentMember[] {
  const { clock, cluster } = host;
  const inCatalog = new Set(
    catalogWithAbsent(host)
      .instances()
      .map(({ node }) => node),
  );
  const reportOn = new Map<string, AbsentInstances>();
  for (const report of reports) for (const { node } of report) reportOn.set(node, report);
  return cluster.expectedBack().map((member) => {
    const { name, status } = member;
    const own = instancesOf(host, member);
    const known = own.length > 0 ? own : (reportOn.get(name) ?? []).filter(({ node }) => node === name);
    const stoppedMs = status === 'left' ? clock.now() - (cluster.leftAt(name) ?? Infinity) : 0;
    return {
      name,
      services: inCatalog.has(name) ? [] : known.map((instance) => instance.name),
      overdue: stoppedMs > MAX_REBOOT_MINUTES * 60_000,
    };
  });
}

function instancesOf({ services }: AbsenceSources, member: MemberInfo): AbsentInstances {
  // The catalog builds no instances for a member that has left.
  return services.instancesOf({ ...member, status: 'failed' }).map(({ node, name }) => ({ node, name }));
}
