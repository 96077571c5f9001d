// Provides service instances from JSON instead of from an agent, for offline previews and recipe fixtures.

import * as s from '../../../api/schema.ts';
import { outOfService } from '../../../api/service.ts';
import { INSTANCE_STATUSES, type ServiceInstance } from '../../../api/services.ts';
import { ipText } from '../../../base/address.ts';
import type { CodedError } from '../../../base/errors.ts';
import type { MemberInfo } from '../../../events/event.ts';
import { buildInstances, fallbackFields, isListed, NO_SERVICES } from '../../../runtime/catalog/instances.ts';
import type { InstanceSource } from '../../../view-policy/view.ts';

/** An instance as `services -json` prints it. Fields that have a default in the configuration may be omitted. */
const LISTED_INSTANCE = s.object({
  node: s.text,
  name: s.text,
  port: s.count,
  id: s.optional(s.text),
  address: s.optional(s.text),
  tags: s.optional(s.texts),
  weight: s.optional(s.count),
  source: s.optional(s.oneOf(['service', 'role'])),
  status: s.optional(s.oneOf(INSTANCE_STATUSES)),
  fallback: s.optional(s.flag),
  never_passed: s.optional(s.flag),
});
type ListedInstance = s.Infer<typeof LISTED_INSTANCE>;

const SERVICE_LIST = s.object({ services: s.list(s.object({ instances: s.list(LISTED_INSTANCE) })) });

/**
 * Parses the output of `services -json`, or a plain list of instances. Two rules of the agent also apply here: a
 * member's `role` tag adds an instance, and a member's state overrides the status of its instances.
 * @param wrong creates the error from a description of the problem
 */
export function listedInstances(value: unknown, wrong: (why: string) => CodedError): InstanceSource {
  const services =
    s.parse(SERVICE_LIST, { services: [{ instances: value }] }) ?? s.parse(SERVICE_LIST, value);
  if (services === undefined)
    throw wrong(
      "the service instances are invalid; use the format of 'services -json', in which each instance has at least 'node', 'name' and 'port'",
    );
  const byNode = new Map<string, ListedInstance[]>();
  for (const listed of services.services.flatMap(({ instances }) => instances)) {
    if (listed.source !== 'role') byNode.getOrInsert(listed.node, []).push(listed);
  }
  return {
    instancesOf(member) {
      const own = isListed(member)
        ? (byNode.get(member.name) ?? []).map((instance) => instanceOf(member, instance))
        : [];
      const role = buildInstances(member, NO_SERVICES);
      return [...own, ...role.filter(({ name }) => own.every((instance) => instance.name !== name))];
    },
  };
}

function instanceOf(member: MemberInfo, listed: ListedInstance): ServiceInstance {
  const { node, port, tags = [], weight = 1, status: own = 'passing' } = listed;
  const name = listed.name.toLowerCase();
  const reason = outOfService(member) ?? 'passing';
  const host = reason === 'gone' ? 'failed' : reason;
  const status = INSTANCE_STATUSES.indexOf(own) > INSTANCE_STATUSES.indexOf(host) ? own : host;
  const address = listed.address || (ipText(member.addr) ?? '');
  const healthy = status === 'passing' || status === 'warning';
  return {
    id: listed.id ?? name,
    name,
    node,
    address,
    port,
    tags,
    weight,
    source: 'service',
    status,
    healthy,
    ...fallbackFields(member, status, listed.fallback, listed.never_passed === true),
  };
}
