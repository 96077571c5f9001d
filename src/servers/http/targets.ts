import type { MemberRecord } from '../../api/health.ts';
import * as s from '../../api/schema.ts';
import type { ServiceInstance } from '../../api/services.ts';
import { hostPort } from '../../base/address.ts';
import { CodedError } from '../../base/errors.ts';
import type { Address } from '../../base/machine.ts';
import { isAbsentEphemeral } from '../../events/ephemeral.ts';
import type { Search } from './events.ts';

/** The schema of the scrape targets for Prometheus' HTTP service discovery (`http_sd`). */
export const TARGETS = s.list(s.object({ targets: s.nonEmptyTexts, labels: s.map(s.text) }));
type Target = s.Infer<typeof TARGETS>[number];

/**
 * Lists members or service instances as scrape targets. Failed and stopped members stay in the list, so that Prometheus reports
 * them as down. Members that are gone and absent ephemeral hosts are omitted.
 * @param search the URL parameters. `port` is the port to scrape, and defaults to `ownPort`. `tag` filters by `NAME` or
 * `NAME:VALUE`. With `service`, its instances are the targets, and the default port is the instance's port.
 * @throws CodedError `ERR_HTTP_QUERY`
 */
export function* targetsOf(
  members: readonly MemberRecord[],
  { port: text, tag = '', service }: Search,
  ownPort: number,
  instances: Iterable<ServiceInstance> = [],
): Generator<Target> {
  const port = text === undefined ? ownPort : Number(text);
  if (!(Number.isInteger(port) && port > 0 && port < 65_536)) {
    throw new CodedError('ERR_HTTP_QUERY', `port=${text} is invalid: use a number such as 9100`);
  }
  const [name = '', ...value] = tag.split(':');
  const isWanted = ({ status, tags, expected_back }: MemberRecord): boolean =>
    (status !== 'left' || expected_back === true) &&
    !isAbsentEphemeral({ status, tags: new Map(Object.entries(tags)) }) &&
    (name === '' || (Object.hasOwn(tags, name) && (value.length === 0 || tags[name] === value.join(':'))));
  const wanted = members.filter(isWanted);
  if (service === undefined) {
    for (const member of wanted) yield targetOf({ ip: member.address, port }, labelsOf(member));
    return;
  }
  const hosts = new Map(wanted.map((member) => [member.name, member]));
  for (const instance of instances) {
    if (service !== '*' && instance.name !== service.toLowerCase()) continue;
    const host = hosts.get(instance.node);
    const address = { ip: instance.address, port: text === undefined ? instance.port : port };
    // A service instance that is derived from a `role` tag may have no port.
    if (host !== undefined && address.port !== 0)
      yield targetOf(address, Object.assign(labelsOf(host), instanceLabels(instance)));
  }
}

function targetOf(address: Address, labels: Target['labels']): Target {
  return { targets: [hostPort(address)], labels };
}

function instanceLabels({
  name,
  id,
  port,
  status,
  tags,
  weight,
}: ServiceInstance): Readonly<Record<string, string>> {
  return {
    __meta_reeve_service: name,
    __meta_reeve_service_id: id,
    __meta_reeve_service_port: String(port),
    __meta_reeve_service_status: status,
    // As in Prometheus' Consul discovery, commas surround the list, so `.*,blue,.*` matches a tag in any position.
    __meta_reeve_service_tags: `,${tags.join(',')},`,
    __meta_reeve_service_weight: String(weight),
  };
}

function labelsOf({ name, status, agent, tags }: MemberRecord): Record<string, string> {
  const labels: Record<string, string> = {
    __meta_reeve_node: name,
    __meta_reeve_status: status,
    __meta_reeve_agent: agent,
  };
  for (const [tag, value] of Object.entries(tags))
    labels[`__meta_reeve_tag_${tag.replace(/\W/g, '_')}`] = value;
  return labels;
}
