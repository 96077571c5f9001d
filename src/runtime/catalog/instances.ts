import { HEALTH_TAG, NEVER_PASSED_TAG, outOfService } from '../../api/service.ts';
import {
  INSTANCE_STATUSES,
  type InstanceStatus,
  type ServiceDefinition,
  type ServiceInstance,
} from '../../api/services.ts';
import { ipText } from '../../base/address.ts';
import { isAbsentEphemeral } from '../../events/ephemeral.ts';
import type { MemberInfo } from '../../events/event.ts';
import { NO_TAGS } from './document.ts';
import { hasNeverPassedAt, healthAt } from './tag.ts';

/** What a member announces about its services: the service definitions, and the encoded health of each service. */
export interface Statement {
  readonly definitions: readonly ServiceDefinition[];
  readonly health: string;
  readonly neverPassed?: string;
}

/** The statement of a member that defines no services. */
export const NO_SERVICES: Statement = { definitions: [], health: '' };

export const NO_INSTANCES: readonly ServiceInstance[] = Object.freeze([]);

/**
 * Matches the roles that count as a service. Roles with spaces, quotes or other punctuation are excluded, because
 * service names are written into configuration files. A role may contain dots, and DNS can look up such a role.
 */
const ROLE = /^\w[\w.-]{0,62}$/;
const PORT = /^\d{1,5}$/;
const MAX_PORT = 65_535;

/**
 * True if the catalog includes the member's instances. Instances of a failed member are included, because the member
 * may return.
 */
export function isListed({ status }: MemberInfo): boolean {
  return status === 'alive' || status === 'failed';
}

/**
 * Builds a member's instances from its announced services, its `role` tag and its host health. The result is sorted by
 * ID. A failed ephemeral host has none, because they would count as unhealthy although they are not expected back.
 */
export function buildInstances(member: MemberInfo, statement: Statement): readonly ServiceInstance[] {
  const memberAddress = ipText(member.addr);
  if (!isListed(member) || isAbsentEphemeral(member) || memberAddress === undefined) return NO_INSTANCES;
  const host = hostStatus(member);
  const instance = (
    { id, name, address, port, tags, weight, fallback }: ServiceDefinition,
    source: ServiceInstance['source'],
    own: InstanceStatus,
    hasNeverPassed = false,
  ): ServiceInstance => {
    const status = INSTANCE_STATUSES.indexOf(own) > INSTANCE_STATUSES.indexOf(host) ? own : host;
    const healthy = status === 'passing' || status === 'warning';
    const node = member.name;
    return {
      id,
      name,
      node,
      address: address || memberAddress,
      ...(address === memberAddress && { pinned_address: true }),
      port,
      tags,
      weight,
      source,
      status,
      healthy,
      ...fallbackFields(member, status, fallback, hasNeverPassed),
    };
  };
  const { definitions, health, neverPassed = '' } = statement;
  const instances = definitions.map((definition, index) =>
    instance(definition, 'service', healthAt(health, index), hasNeverPassedAt(neverPassed, index)),
  );
  const role = roleDefinition(member, definitions);
  if (role === undefined) return instances;
  return [...instances, instance(role, 'role', 'passing')].sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** The optional fields that exclude an instance from the fallback to failing instances. */
export function fallbackFields(
  { tags }: MemberInfo,
  status: InstanceStatus,
  fallback: boolean | undefined,
  hasNeverPassed: boolean,
): Pick<ServiceInstance, 'fallback' | 'never_passed'> {
  return {
    ...(fallback === false && { fallback }),
    ...(status === 'failing' && (hasNeverPassed || tags.has(NEVER_PASSED_TAG)) && { never_passed: true }),
  };
}

function hostStatus(member: MemberInfo): InstanceStatus {
  const reason = outOfService(member);
  if (reason !== undefined) return reason === 'gone' ? 'failed' : reason;
  return member.tags.get(HEALTH_TAG) === 'warning' ? 'warning' : 'passing';
}

function roleDefinition(
  { tags }: MemberInfo,
  definitions: readonly ServiceDefinition[],
): ServiceDefinition | undefined {
  const role = tags.get('role') ?? '';
  const name = role.toLowerCase();
  if (!ROLE.test(role) || definitions.some((definition) => definition.name === name)) return undefined;
  const portTag = tags.get('port') ?? '';
  const port = PORT.test(portTag) && Number(portTag) <= MAX_PORT ? Number(portTag) : 0;
  // Find an unused ID for the role's instance. A service with a different name may already use the role name as its ID.
  let id = name;
  while (definitions.some((definition) => definition.id === id)) id += ':role';
  return { id, name, port, address: '', tags: NO_TAGS, weight: 1 };
}
