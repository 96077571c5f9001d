import {
  INSTANCE_STATUSES,
  type InstanceStatus,
  type ServiceInstance,
  type ServiceRecord,
} from '../../../api/services.ts';

export const INSTANCE_LABELS: Readonly<Record<InstanceStatus, string>> = {
  passing: 'passing',
  warning: 'warning',
  failing: 'failing',
  maintenance: 'maintenance',
  failed: 'member failed',
};

/**
 * The order of display. An instance that fails its checks comes first, because no other view lists such an
 * instance.
 */
const RANKS: Readonly<Record<InstanceStatus, number>> = {
  failing: 0,
  failed: 1,
  warning: 2,
  maintenance: 3,
  passing: 4,
};

const names = new Intl.Collator('en', { numeric: true });

/** Returns the icon for a status. A passing instance has the icon of an alive member. */
export function shapeOf(status: InstanceStatus): string {
  return status === 'passing' ? 'alive' : status;
}

/** Formats an address as `10.0.0.1:80` or `[fd00::1]:80`. An unknown port is omitted. */
export function endpointOf({ address, port }: Pick<ServiceInstance, 'address' | 'port'>): string {
  if (port === 0) return address;
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`;
}

/** Sorts instances with problems first, and then by member name in natural order. */
export function instancesInOrder(instances: readonly ServiceInstance[]): ServiceInstance[] {
  return [...instances].sort((a, b) => RANKS[a.status] - RANKS[b.status] || names.compare(a.node, b.node));
}

export interface ServiceSummary extends ServiceRecord {
  /** The number of instances for each status that occurs, with the most urgent status first. */
  readonly counts: readonly (readonly [status: InstanceStatus, count: number])[];
  readonly worst: InstanceStatus;
}

/** Counts the instances of each service by status. Services with problems come first. */
export function summariesOf(services: readonly ServiceRecord[]): ServiceSummary[] {
  const statuses = [...INSTANCE_STATUSES].sort((a, b) => RANKS[a] - RANKS[b]);
  const rank = ({ healthy, worst }: ServiceSummary): number => (healthy === 0 ? -1 : RANKS[worst]);
  return services
    .map((service) => {
      const counts = statuses
        .map((status) => [status, service.instances.filter((each) => each.status === status).length] as const)
        .filter(([, count]) => count > 0);
      return { ...service, counts, worst: counts[0]?.[0] ?? 'passing' };
    })
    .sort((a, b) => rank(a) - rank(b) || names.compare(a.name, b.name));
}

/**
 * Returns the names of the failing services of each member. A member with failing host checks is omitted,
 * because all of that member's services fail for that one reason.
 */
export function failingByMember(
  services: readonly ServiceRecord[],
  failingHosts: readonly string[],
): ReadonlyMap<string, readonly string[]> {
  const omitted = new Set(failingHosts);
  const failing = new Map<string, string[]>();
  for (const { name, instances } of services) {
    for (const { node, status } of instances) {
      if (status !== 'failing' || omitted.has(node)) continue;
      const known = failing.get(node) ?? [];
      if (!known.includes(name)) failing.set(node, [...known, name]);
    }
  }
  return failing;
}
