// The JSON form of the applied entries in the saved guard state. Service instances are grouped by member.

import * as s from '../api/schema.ts';
import { SERVICE_INSTANCE, type ServiceInstance } from '../api/services.ts';
import { ipBytes, ipText } from '../base/address.ts';
import { NO_BYTES } from '../base/bytes.ts';
import { MEMBER_STATUSES } from '../events/event.ts';
import { instanceEntry, type ViewEntry } from '../view-policy/entries.ts';

export const SAVED_HOST = s.object({
  /** Set if the member itself is the entry. */
  name: s.optional(s.text),
  addr: s.text,
  port: s.count,
  status: s.oneOf(MEMBER_STATUSES),
  tags: s.list(s.texts),
  instances: s.list(SERVICE_INSTANCE),
});
type SavedHost = s.Infer<typeof SAVED_HOST>;
type HostToSave = SavedHost & { instances: ServiceInstance[] };

export const NO_VERSIONS = {
  protocolMin: 0,
  protocolMax: 0,
  protocolCur: 0,
  delegateMin: 0,
  delegateMax: 0,
  delegateCur: 0,
};

/** The entry of a member for which an earlier release saved only the name. */
export function nameOnlyEntry(name: string): ViewEntry {
  return {
    ...NO_VERSIONS,
    name,
    addr: NO_BYTES,
    port: 0,
    status: 'alive',
    tags: new Map(),
    isNameOnly: true,
  };
}

/** The JSON of each member that is an entry itself. Most of them are the same in every save. */
const savedMembers = new WeakMap<ViewEntry, SavedHost>();

export function savedHosts(entries: readonly ViewEntry[]): readonly SavedHost[] {
  const members: SavedHost[] = [];
  const providers = new Map<string, HostToSave>();
  for (const entry of entries) {
    const { instance, isNameOnly } = entry;
    if (instance !== undefined) {
      providers.getOrInsertComputed(instance.node, () => hostOf(entry)).instances.push(instance);
    } else if (isNameOnly !== true) members.push(savedMember(entry));
  }
  return [...members, ...providers.values()];
}

function savedMember(entry: ViewEntry): SavedHost {
  const known = savedMembers.get(entry);
  if (known !== undefined) return known;
  const host = { name: entry.name, ...hostOf(entry) };
  savedMembers.set(entry, host);
  return host;
}

function hostOf({ addr, port, status, tags }: ViewEntry): HostToSave {
  return { addr: ipText(addr) ?? '', port, status, tags: [...tags], instances: [] };
}

export function entriesOfHost(host: SavedHost): readonly ViewEntry[] {
  const member = {
    ...NO_VERSIONS,
    addr: ipBytes(host.addr) ?? NO_BYTES,
    port: host.port,
    status: host.status,
    tags: new Map(host.tags.map(([tag = '', text = '']) => [tag, text])),
  };
  if (host.name !== undefined) return [{ ...member, name: host.name }];
  return host.instances.map((instance) => instanceEntry({ ...member, name: instance.node }, instance));
}
