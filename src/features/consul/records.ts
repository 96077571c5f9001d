// The JSON objects of Consul's API, with the fields of Consul 1.7.

import { HEALTH_TAG, MAINT_TAG } from '../../api/service.ts';
import type { InstanceStatus } from '../../api/services.ts';
import { hostPort } from '../../base/address.ts';
import type { MemberInfo, MemberStatus } from '../../events/event.ts';
import { type CatalogNode, type Entry, nodeOf } from './snapshot.ts';

/** reeve has no Raft log. Clients detect changes through the header X-Consul-Index. */
const RAFT_INDEXES = { CreateIndex: 1, ModifyIndex: 1 } as const;
const NO_PROXY = { MeshGateway: {}, Expose: {} } as const;

const MEMBER_STATUSES = { none: 0, alive: 1, leaving: 2, left: 3, failed: 4 } as const satisfies Record<
  MemberStatus,
  number
>;

export interface CheckRecord {
  readonly CheckID: string;
  readonly Status: 'passing' | 'warning' | 'critical';
}

export function memberRecord(member: MemberInfo): object {
  const { address, meta } = nodeOf(member);
  return {
    Name: member.name,
    Addr: address,
    Port: member.port,
    Tags: meta,
    Status: MEMBER_STATUSES[member.status],
    ProtocolMin: member.protocolMin,
    ProtocolMax: member.protocolMax,
    ProtocolCur: member.protocolCur,
    DelegateMin: member.delegateMin,
    DelegateMax: member.delegateMax,
    DelegateCur: member.delegateCur,
  };
}

function nodeFields({ id, member, address }: CatalogNode, datacenter: string): object {
  const addresses = { lan: address, wan: address, ...byFamily(address, address) };
  return { ID: id, Node: member.name, Address: address, Datacenter: datacenter, TaggedAddresses: addresses };
}

function byFamily<T>(address: string, value: T): Readonly<Record<string, T>> {
  const family = address.includes(':') ? 'ipv6' : 'ipv4';
  return { [`lan_${family}`]: value, [`wan_${family}`]: value };
}

export function nodeRecord(node: CatalogNode, datacenter: string): object {
  return { ...nodeFields(node, datacenter), Meta: node.meta, ...RAFT_INDEXES };
}

/** A service as `/v1/agent/services` lists it. The address is empty unless the definition sets it. */
export function localServiceRecord({ node, instance }: Entry) {
  const { id, name, tags, address, port, weight } = instance;
  const hasOwnAddress = address !== node.address || instance.pinned_address === true;
  return {
    ID: id,
    Service: name,
    Tags: tags,
    Address: hasOwnAddress ? address : '',
    TaggedAddresses: hasOwnAddress ? byFamily(address, { Address: address, Port: port }) : undefined,
    Meta: {},
    Port: port,
    Weights: { Passing: weight, Warning: weight },
    EnableTagOverride: false,
  };
}

export function serviceRecord(entry: Entry): object {
  return { ...localServiceRecord(entry), Meta: null, Proxy: NO_PROXY, Connect: {}, ...RAFT_INDEXES };
}

/** The flat form of `/v1/catalog/service`. */
export function catalogRecord(entry: Entry, datacenter: string): object {
  const { Service: Name, ...rest } = localServiceRecord(entry);
  const fields = Object.entries({ Kind: '', Name, ...rest, Proxy: NO_PROXY, Connect: {} });
  return {
    ...nodeFields(entry.node, datacenter),
    NodeMeta: entry.node.meta,
    ...Object.fromEntries(fields.map(([name, value]) => [`Service${name}`, value])),
    ...RAFT_INDEXES,
  };
}

export function nodeChecks(node: CatalogNode, isUp: boolean): readonly CheckRecord[] {
  const reason = node.member.tags.get(MAINT_TAG) ?? '';
  const verdict = node.member.tags.get(HEALTH_TAG);
  const output = isUp ? 'Agent alive and reachable' : 'Agent not live or unreachable';
  const maintenance = { Notes: reason, Type: 'maintenance' };
  return [
    check(node, 'serfHealth', 'Serf Health Status', isUp ? 'passing' : 'failed', { Output: output }),
    ...(reason === ''
      ? []
      : [check(node, '_node_maintenance', 'Node Maintenance Mode', 'maintenance', maintenance)]),
    ...(verdict === 'failing' || verdict === 'warning'
      ? [check(node, 'host', 'Host checks', verdict, {})]
      : []),
  ];
}

/** Other members know only one status for an instance, which includes the state of its host. */
export function serviceChecks({ node, instance }: Entry): readonly CheckRecord[] {
  const { id, name, tags, address, port, weight, status } = instance;
  const service = { ServiceID: id, ServiceName: name, ServiceTags: tags };
  // Traefik reloads a service only if the list of checks changes, so the output includes the rest of the definition.
  const output = `${status} at ${hostPort({ ip: address, port })} with weight ${weight}`;
  const own = check(node, `service:${id}`, `Service '${name}' check`, status, { ...service, Output: output });
  if (status !== 'maintenance' || node.member.tags.get(MAINT_TAG)) return [own];
  const maintenance = { ...service, Type: 'maintenance' };
  return [own, check(node, `_service_maintenance:${id}`, 'Service Maintenance Mode', status, maintenance)];
}

function check(
  node: CatalogNode,
  id: string,
  name: string,
  status: InstanceStatus,
  fields: object,
): CheckRecord {
  const record = {
    Node: node.member.name,
    CheckID: id,
    Name: name,
    Status: status === 'passing' || status === 'warning' ? status : 'critical',
    Notes: '',
    Output: '',
    ServiceID: '',
    ServiceName: '',
    ServiceTags: [],
    Type: '',
    Definition: {},
    ...RAFT_INDEXES,
  } as const;
  return { ...record, ...fields };
}
