import type { MemberRecord } from '../../../src/api/health.ts';
import type { InstanceStatus, ServiceInstance, ServiceRecord } from '../../../src/api/services.ts';
import { serviceStatusOf } from '../../../src/servers/ui/model/service-status.ts';

/** The services that the members of each role define, with their ports. Other roles count as a service themselves. */
const PORTS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  web: { web: 8080, api: 9000 },
  db: { postgres: 5432, pgbouncer: 6432 },
  cache: { redis: 6379 },
  lb: { haproxy: 443 },
};

/**
 * Builds the service catalog of a synthetic cluster. `failing` holds the failing instances as `MEMBER/SERVICE`, and
 * every member runs `extra` additional services.
 */
export function fakeServices(
  members: readonly MemberRecord[],
  failing: ReadonlySet<string>,
  extra = 0,
): ServiceRecord[] {
  const byName = new Map<string, ServiceInstance[]>();
  const apps = Array.from({ length: extra }, (_, index) => [`app${index + 1}`, 10_000 + index] as const);
  for (const [index, member] of members.entries()) {
    if (member.status === 'left') continue;
    const role = member.tags['role'] ?? '';
    for (const [name, port] of [...Object.entries(PORTS[role] ?? { [role]: 0 }), ...apps]) {
      const own = failing.has(`${member.name}/${name}`) ? 'failing' : undefined;
      const status: InstanceStatus =
        member.status === 'failed' ? 'failed' : (own ?? serviceStatusOf(member) ?? 'passing');
      const instances = byName.get(name) ?? [];
      byName.set(name, instances);
      instances.push({
        id: name,
        name,
        node: member.name,
        address: member.address,
        port,
        tags: role === 'web' ? [index % 2 === 0 ? 'blue' : 'green', 'v2'] : [],
        weight: 1,
        source: port === 0 ? 'role' : 'service',
        status,
        healthy: status === 'passing' || status === 'warning',
      });
    }
  }
  return [...byName].map(([name, instances]) => ({
    name,
    healthy: instances.filter(({ healthy }) => healthy).length,
    total: instances.length,
    instances,
  }));
}
