import { SERVICES_TAG, type ServiceCatalog } from '../../api/services.ts';
import type { MemberInfo } from '../../events/event.ts';

/**
 * Compares two records of a member, and finds the services whose own health has changed. Returns the new health of
 * those services, keyed by service ID. Returns undefined if the service definitions have changed, because this node may
 * not have fetched the new definitions yet.
 */
export function serviceHealthChanges(
  catalog: Pick<ServiceCatalog, 'instancesOf'>,
  before: MemberInfo,
  after: MemberInfo,
): Readonly<Record<string, string>> | undefined {
  const digestOf = ({ tags }: MemberInfo): string | undefined => tags.get(SERVICES_TAG)?.split('.')[0];
  if (digestOf(before) !== digestOf(after)) return undefined;
  const previous = ownHealthOf(catalog, before);
  return Object.fromEntries(
    [...ownHealthOf(catalog, after)].filter(([id, health]) => previous.get(id) !== health),
  );
}

/** Returns the health of each service, keyed by ID. The host's status, checks and maintenance mode are ignored. */
export function ownHealthOf(
  catalog: Pick<ServiceCatalog, 'instancesOf'>,
  member: MemberInfo,
): ReadonlyMap<string, string> {
  const tags = new Map([...member.tags].filter(([name]) => name === SERVICES_TAG));
  const instances = catalog.instancesOf({ ...member, status: 'alive', tags });
  return new Map(instances.map(({ id, status }) => [id, status]));
}

const HEALTH_PHRASES: Readonly<Record<string, string>> = {
  warning: 'has a warning',
  maintenance: 'is in maintenance',
};

/** Returns a phrase such as "is failing" that follows the name of a service. */
export function healthPhrase(health: string): string {
  return HEALTH_PHRASES[health] ?? `is ${health}`;
}
