// Services, their instances, and the records that `reeve services -json` prints (docs/protocol/services.md).

import { ipBytes } from '../base/address.ts';
import type { MemberInfo } from '../events/event.ts';
import { isDutyTag } from './duties.ts';
import { JOBS_TAG } from './jobs.ts';
import * as s from './schema.ts';
import { NEVER_PASSED_TAG } from './service.ts';

/** The tag that holds the digest of a member's service definitions and the health of each service. */
export const SERVICES_TAG = 'reeve.services';

/** True for the tags that reeve uses to store its internal state. */
export function isInternalTag(name: string): boolean {
  return name === SERVICES_TAG || name === NEVER_PASSED_TAG || name === JOBS_TAG || isDutyTag(name);
}

/** The maximum number of services of one member. */
export const MAX_SERVICES = 128;
export const MAX_SERVICE_TAGS = 64;
/** The largest weight that fits in an SRV record. */
export const MAX_SERVICE_WEIGHT = 65_535;
const MAX_PORT = 65_535;

const SERVICE_ID = /^\w[\w.:-]{0,127}$/;
const SERVICE_NAME = /^\w[\w-]{0,62}$/;
const SERVICE_TAG = /^[^\p{Cc}\p{Cs}\p{Zl}\p{Zp}]{1,255}$/u;

/** One service of a member, as defined by that member. */
export interface ServiceDefinition {
  /** The configuration key of the service. No two services of one member have the same ID. */
  readonly id: string;
  /** The name by which clients find the service. Names are not case-sensitive. */
  readonly name: string;
  readonly port: number;
  /** The IP address of the service. An empty string means that the service uses the member's address. */
  readonly address: string;
  readonly tags: readonly string[];
  readonly weight: number;
  /** False if the instance must not be listed while it fails, even if no instance is healthy. Default: true. */
  readonly fallback?: boolean;
}

/** Returns why other members would reject the definition, or undefined if the definition is valid. */
export function definitionProblem(definition: ServiceDefinition): string | undefined {
  const { id, name, port, address, tags, weight } = definition;
  const isWithin = (value: number, min: number, max: number): boolean =>
    Number.isInteger(value) && value >= min && value <= max;
  if (!SERVICE_ID.test(id))
    return "the ID must have 1 to 128 letters, digits, '_', '-', '.' or ':', and must not start with '-', '.' or ':'";
  if (!SERVICE_NAME.test(name))
    return "the name must have 1 to 63 letters, digits, '_' or '-', and must not start with '-'";
  if (!isWithin(port, 1, MAX_PORT)) return `the port must be an integer from 1 to ${MAX_PORT}`;
  if (address !== '' && (address.includes('%') || ipBytes(address) === undefined))
    return 'the address must be an IP address without a zone';
  if (!isWithin(weight, 0, MAX_SERVICE_WEIGHT))
    return `the weight must be an integer from 0 to ${MAX_SERVICE_WEIGHT}`;
  if (tags.length > MAX_SERVICE_TAGS) return `a service can have at most ${MAX_SERVICE_TAGS} tags`;
  if (!tags.every((tag) => SERVICE_TAG.test(tag)))
    return 'each tag must have 1 to 255 characters, and must not contain control characters';
  return undefined;
}

/**
 * The health states of a service, best first. These states do not take the host's health into account. The services tag
 * encodes a state as its index in this list.
 */
export const SERVICE_HEALTHS = ['passing', 'warning', 'failing', 'maintenance'] as const;
export type ServiceHealth = (typeof SERVICE_HEALTHS)[number];

/** The states of an instance, best first. `failed` means that the instance's member has failed. */
export const INSTANCE_STATUSES = [...SERVICE_HEALTHS, 'failed'] as const;
export type InstanceStatus = (typeof INSTANCE_STATUSES)[number];

/** One service on one member. */
export const SERVICE_INSTANCE = s.object({
  id: s.text,
  /** The name of the service, in lower case. */
  name: s.text,
  /** The name of the member. */
  node: s.text,
  /** The IP address of the service, which by default is the member's address. */
  address: s.text,
  /** Present, and true, only if the service's definition sets `address` to the member's address. */
  pinned_address: s.optional(s.flag),
  /** The port is 0 if the instance comes from a `role` tag and the member has no valid `port` tag. */
  port: s.count,
  tags: s.texts,
  weight: s.count,
  /** Whether the instance comes from a service definition or from the member's `role` tag. */
  source: s.oneOf(['service', 'role']),
  /** The health of the service or the health of the service's member, whichever is worse. */
  status: s.oneOf(INSTANCE_STATUSES),
  /** True if the status is `passing` or `warning`. */
  healthy: s.flag,
  /** Present, and false, only if the service is defined with `"fallback": false`. */
  fallback: s.optional(s.flag),
  /** Present, and true, only if the status is `failing` and a check of the service or its host has never passed. */
  never_passed: s.optional(s.flag),
});
export type ServiceInstance = s.Infer<typeof SERVICE_INSTANCE>;

/** True for a failing instance that is listed anyway if its service has no healthy instance. */
export function isFallback({ status, fallback, never_passed }: ServiceInstance): boolean {
  return status === 'failing' && fallback !== false && never_passed !== true;
}

/** A service of this member, with the service's current health. */
export interface LocalService {
  readonly definition: ServiceDefinition;
  readonly health: ServiceHealth;
  /** True if one of the service's own checks has never passed. */
  readonly hasNeverPassed?: boolean;
}

/** This node's view of the service instances of all members. A member that is leaving or has left has no instances. */
export interface ServiceCatalog {
  /**
   * A number that changes whenever a method of the catalog may return a new result. Every change of a member also
   * changes the number.
   */
  readonly version: number;
  /**
   * Returns the instances of one member, sorted by ID. The member's status and tags are read from the `member`
   * argument.
   */
  instancesOf(member: MemberInfo): readonly ServiceInstance[];
  /**
   * The instances of one service, or of all services, sorted by service name, member name and ID. The name is not
   * case-sensitive. The same array is returned until one of its instances changes.
   */
  instances(name?: string): readonly ServiceInstance[];
  /** Returns the names of the services that have at least one instance. The names are sorted and in lower case. */
  names(): readonly string[];
  /** The names of the alive members whose current service definitions have not been fetched yet. */
  pending(): readonly string[];
  /**
   * Calls the listener as soon as `version` has changed. Unlike member events, these calls are not delayed by
   * coalescing. Returns a function that removes the listener.
   */
  onChange(listener: () => void): () => void;
}

/**
 * Without a name, or with an empty name, the request is for all services. `brief` lets the agent omit the healthy
 * instances, which are still counted.
 */
export const SERVICES_REQUEST = s.request({ name: s.optional(s.text), brief: s.optional(s.flag) });

const SERVICE_RECORD = s.object({
  name: s.text,
  /** The number of healthy instances. */
  healthy: s.count,
  total: s.count,
  instances: s.list(SERVICE_INSTANCE),
});
export type ServiceRecord = s.Infer<typeof SERVICE_RECORD>;

export const SERVICE_LIST = s.object({ node: s.text, services: s.list(SERVICE_RECORD) });
export type ServiceList = s.Infer<typeof SERVICE_LIST>;

/** Lists all services, or only the named service. A service without instances is omitted. */
export function serviceRecords(
  catalog: Pick<ServiceCatalog, 'instances' | 'names'>,
  only = '',
): readonly ServiceRecord[] {
  return (only === '' ? catalog.names() : [only]).flatMap((wanted) => {
    const instances = catalog.instances(wanted);
    const name = instances[0]?.name;
    const healthy = instances.filter((instance) => instance.healthy).length;
    return name === undefined ? [] : [{ name, healthy, total: instances.length, instances }];
  });
}
