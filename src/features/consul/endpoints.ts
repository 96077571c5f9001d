import { isRunSetting } from '../../api/current-run.ts';
import type { SettingValues } from '../../api/settings.ts';
import { hostPort } from '../../base/address.ts';
import { asBuffer, bytesOfText } from '../../base/bytes.ts';
import { groupBy } from '../../base/group.ts';
import { VERSION } from '../../base/release.ts';
import type { MemberInfo } from '../../events/event.ts';
import {
  type CheckRecord,
  catalogRecord,
  localServiceRecord,
  memberRecord,
  nodeChecks,
  nodeRecord,
  serviceChecks,
  serviceRecord,
} from './records.ts';
import { invalid } from './refusal.ts';
import { type CatalogNode, type Entry, nodeOf, type Snapshot } from './snapshot.ts';

/** The part of a request that determines the body of its answer. */
export interface Selection {
  /** The rest of the path: a service, a node, a state or a key. */
  readonly name: string;
  /** `KEY:VALUE` pairs. */
  readonly nodeMeta: readonly string[];
  readonly recurse: boolean;
  readonly keys: boolean;
  readonly tags?: readonly string[];
  readonly passing?: boolean;
  readonly near?: string;
  readonly raw?: boolean;
  readonly separator?: string;
  readonly pretty?: boolean;
}

export interface State {
  readonly catalog: Snapshot;
  readonly self: MemberInfo;
  readonly datacenter: string;
  /** False until this agent knows its cluster. */
  readonly isReady: boolean;
  readonly settings: SettingValues;
  /** The index at which this agent first saw the current value of a setting. */
  settingIndex(key: string): number;
  distance(from: string, to: string): number;
}

export interface Endpoint {
  readonly path: string;
  /** What the rest of the path names. Undefined if the path must match exactly. */
  readonly subject?: string;
  readonly parameters: readonly string[];
  /** The data that the endpoint must wait for. Only such endpoints support blocking queries. */
  readonly needs?: 'catalog' | 'settings';
  /** Returns a JSON value, raw bytes, or undefined for status 404. */
  read(state: State, selection: Selection): unknown;
}

const OF_NODES = { needs: 'catalog', parameters: ['node-meta', 'near'] } as const;
const OF_SERVICE = { ...OF_NODES, subject: 'service name' } as const;
const OF_NODE = { needs: 'catalog', subject: 'node name', parameters: [] } as const;

export const ENDPOINTS: readonly Endpoint[] = [
  {
    ...OF_SERVICE,
    path: '/v1/health/service',
    parameters: ['tag', 'passing', ...OF_NODES.parameters],
    read: (state, selection) =>
      entriesOf(state, selection).map((entry) => ({
        Node: nodeRecord(entry.node, state.datacenter),
        Service: serviceRecord(entry),
        Checks: [...nodeChecks(entry.node, entry.instance.status !== 'failed'), ...serviceChecks(entry)],
      })),
  },
  {
    ...OF_SERVICE,
    path: '/v1/health/checks',
    read: (state, selection) => entriesOf(state, selection).flatMap(serviceChecks),
  },
  {
    ...OF_NODE,
    path: '/v1/health/node',
    read: ({ catalog }, { name }) => checksOf(catalog, catalog.node(name)),
  },
  { ...OF_NODES, path: '/v1/health/state', subject: 'check state', read: checksInState },
  { ...OF_NODES, path: '/v1/catalog/services', parameters: ['node-meta'], read: serviceTags },
  {
    ...OF_SERVICE,
    path: '/v1/catalog/service',
    parameters: ['tag', ...OF_NODES.parameters],
    read: (state, selection) =>
      entriesOf(state, selection).map((entry) => catalogRecord(entry, state.datacenter)),
  },
  {
    ...OF_NODES,
    path: '/v1/catalog/nodes',
    read: (state, selection) => nodesOf(state, selection).map((node) => nodeRecord(node, state.datacenter)),
  },
  {
    ...OF_NODE,
    path: '/v1/catalog/node',
    read({ catalog, datacenter }, { name }) {
      const node = catalog.node(name);
      if (node === undefined) return null;
      return { Node: nodeRecord(node, datacenter), Services: servicesById(catalog, node, serviceRecord) };
    },
  },
  { path: '/v1/catalog/datacenters', parameters: [], read: ({ datacenter }) => [datacenter] },
  {
    path: '/v1/kv',
    subject: 'key name',
    needs: 'settings',
    parameters: ['recurse', 'keys', 'separator', 'raw'],
    read: keyValues,
  },
  { path: '/v1/agent/self', parameters: [], read: selfRecord },
  { path: '/v1/agent/members', parameters: [], read: ({ catalog }) => catalog.members.map(memberRecord) },
  {
    path: '/v1/agent/services',
    parameters: [],
    read: ({ catalog, self }) => servicesById(catalog, nodeOf(self), localServiceRecord),
  },
  {
    path: '/v1/agent/checks',
    parameters: [],
    read({ catalog, self }) {
      const checks = checksOf(catalog, nodeOf(self)).filter(({ CheckID }) => CheckID !== 'serfHealth');
      return Object.fromEntries(checks.map((check) => [check.CheckID, check]));
    },
  },
  {
    path: '/v1/status/leader',
    parameters: [],
    // Clients use a non-empty address as the sign that the agent can answer.
    read: ({ self, isReady }) => (isReady ? hostPort({ ip: nodeOf(self).address, port: self.port }) : ''),
  },
];

function hasMeta({ meta }: CatalogNode, { nodeMeta }: Selection): boolean {
  return nodeMeta.every((pair) => {
    const [key = ''] = pair.split(':', 1);
    return Object.hasOwn(meta, key) && meta[key] === pair.slice(key.length + 1);
  });
}

/** Sorts by round-trip time if the request has `near`. Members without a coordinate come last. */
function nearestFirst<T>(
  state: State,
  { near }: Selection,
  list: readonly T[],
  of: (item: T) => CatalogNode,
): readonly T[] {
  if (!near) return list;
  const from = near === '_agent' ? state.self.name : (state.catalog.node(near)?.member.name ?? near);
  const distanceTo = (to: string): number =>
    to === from ? -1 : Math.min(state.distance(from, to), Number.MAX_VALUE);
  const measured = list.map((item) => ({ item, distance: distanceTo(of(item).member.name) }));
  return measured.sort((a, b) => a.distance - b.distance).map(({ item }) => item);
}

function nodesOf(state: State, selection: Selection): readonly CatalogNode[] {
  const nodes = state.catalog.nodes().filter((node) => hasMeta(node, selection));
  return nearestFirst(state, selection, nodes, (node) => node);
}

function entriesOf(state: State, selection: Selection): readonly Entry[] {
  const { name, tags = [], passing } = selection;
  const entries = state.catalog
    .entriesOf(name)
    .filter(
      ({ node, instance }) =>
        hasMeta(node, selection) &&
        (!passing || instance.status === 'passing') &&
        tags.every((tag) => instance.tags.some((own) => own.toLowerCase() === tag.toLowerCase())),
    );
  return nearestFirst(state, selection, entries, ({ node }) => node);
}

/** Lists each service with the tags of all its instances. */
function serviceTags({ catalog }: State, selection: Selection): object {
  const entries = catalog.allEntries().filter(({ node }) => hasMeta(node, selection));
  const services = [...groupBy(entries, ({ instance }) => instance.name)];
  return Object.fromEntries(
    services.map(([name, group]) => [
      name,
      [...new Set(group.flatMap(({ instance }) => instance.tags))].sort(),
    ]),
  );
}

function servicesById(catalog: Snapshot, node: CatalogNode, record: (entry: Entry) => object): object {
  return Object.fromEntries(catalog.entriesOn(node).map((entry) => [entry.instance.id, record(entry)]));
}

function checksOf(catalog: Snapshot, node: CatalogNode | undefined): readonly CheckRecord[] {
  if (node === undefined) return [];
  return [...nodeChecks(node, catalog.isUp(node)), ...catalog.entriesOn(node).flatMap(serviceChecks)];
}

function checksInState(state: State, selection: Selection): readonly CheckRecord[] {
  const wanted = selection.name.toLowerCase();
  if (!['any', 'passing', 'warning', 'critical', 'unknown'].includes(wanted))
    throw invalid('Invalid check state: use any, passing, warning or critical');
  const checks = nodesOf(state, selection).flatMap((node) => checksOf(state.catalog, node));
  return checks.filter(({ Status }) => wanted === 'any' || Status === wanted);
}

function keyValues(state: State, { name, recurse, keys, raw, separator }: Selection): unknown {
  const found = [...state.settings.keys()]
    .filter((key) => !isRunSetting(key))
    .filter((key) => (recurse || keys ? key.startsWith(name) : key === name))
    .sort();
  if (found.length === 0) return undefined;
  if (keys) {
    const upToSeparator = (key: string): string => {
      const at = separator ? key.indexOf(separator, name.length) : -1;
      return at < 0 ? key : key.slice(0, at) + separator;
    };
    return [...new Set(found.map(upToSeparator))];
  }
  const bytesOf = (key: string): Buffer => asBuffer(bytesOfText(state.settings.get(key) ?? ''));
  if (raw && !recurse) return bytesOf(name);
  return found.map((key) => ({
    LockIndex: 0,
    Key: key,
    Flags: 0,
    Value: bytesOf(key).toString('base64') || null,
    CreateIndex: 1,
    ModifyIndex: state.settingIndex(key),
  }));
}

function selfRecord({ self, datacenter }: State): object {
  const { id, meta } = nodeOf(self);
  return {
    Config: {
      Datacenter: datacenter,
      NodeName: self.name,
      NodeID: id,
      Revision: '',
      Server: false,
      Version: VERSION,
    },
    DebugConfig: {},
    Coord: null,
    Member: memberRecord(self),
    Stats: {},
    Meta: meta,
  };
}
