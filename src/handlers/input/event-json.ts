import type { ServiceInstance } from '../../api/services.ts';
import { ipBytes } from '../../base/address.ts';
import { NO_BYTES } from '../../base/bytes.ts';
import { byName } from '../../base/text.ts';
import {
  type ClusterEvent,
  MEMBER_EVENT_TYPES,
  MEMBER_STATUSES,
  type MemberInfo,
} from '../../events/event.ts';
import type { MemberJson } from '../../events/json.ts';
import { memberJson } from '../../events/json.ts';
import { byService, countText, instancesIn, membersIn, type ViewEntry } from '../../policy/entries.ts';
import type { Action } from '../../policy/governor-types.ts';
import { changeBetween, inputEntries } from '../../policy/view.ts';
import type { ProgramSelf } from '../../process/environment.ts';

/** The JSON form of events and members, used by persistent handlers, state handlers and the run history. */

/** Parses an event. Returns undefined if `json` is not an event. Missing fields get the defaults of an ordinary node. */
export function eventOfJson(json: unknown): ClusterEvent | undefined {
  if (!isObject(json)) return undefined;
  const type = json['event'];
  const name = json['name'];
  if (type === 'user' && typeof name === 'string') {
    const event = {
      type,
      name,
      ltime: count(json['ltime']),
      payload: payloadOf(json),
      coalesce: false,
    } as const;
    return json['stale'] === true ? { ...event, stale: true } : event;
  }
  if (type === 'query' && typeof name === 'string') {
    const source = json['source'];
    const common = { type, name, ltime: count(json['ltime']), payload: payloadOf(json) } as const;
    return { ...common, id: 0, sourceNode: typeof source === 'string' ? source : '', timeoutMs: 0 };
  }
  const memberType = MEMBER_EVENT_TYPES.find((known) => known === type);
  const members = json['members'];
  if (memberType === undefined || !Array.isArray(members)) return undefined;
  const read = members.map(memberOfJson).filter((member) => member !== undefined);
  return read.length === members.length ? { type: memberType, members: read } : undefined;
}

function memberOfJson(json: unknown): MemberInfo | undefined {
  if (!isObject(json) || typeof json['name'] !== 'string') return undefined;
  const { name, addr, port, status, tags } = json;
  return {
    name: String(name),
    addr: (typeof addr === 'string' ? ipBytes(addr) : undefined) ?? NO_BYTES,
    port: count(port),
    status: MEMBER_STATUSES.find((known) => known === status) ?? 'alive',
    tags: new Map(isObject(tags) ? Object.entries(tags).map(([tag, value]) => [tag, String(value)]) : []),
    protocolMin: 1,
    protocolMax: 5,
    protocolCur: 2,
    delegateMin: 2,
    delegateMax: 5,
    delegateCur: 5,
  };
}

function payloadOf(json: Readonly<Record<string, unknown>>): Uint8Array {
  const { payload, payload_base64: base64 } = json;
  if (typeof payload === 'string') return Buffer.from(payload);
  return typeof base64 === 'string' ? Buffer.from(base64, 'base64') : NO_BYTES;
}

function count(value: unknown): number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0 ? value : 0;
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** What a state handler reads from its standard input, as one JSON object and a newline. */
export interface StateInput {
  /** Why the handler runs: `start`, `change`, `reload`, `resync`, `retry` or `approve`. */
  readonly reason: string;
  readonly self: { readonly name: string; readonly tags: Readonly<Record<string, string>> };
  /** All members that the handler selects, sorted by name. */
  readonly members: readonly MemberJson[];
  /** The changes since the last successful run. A removed member is listed with its previous values. */
  readonly added: readonly MemberJson[];
  readonly removed: readonly MemberJson[];
  readonly changed: readonly MemberJson[];
  /** The cluster settings that the handler receives, by key. */
  readonly settings: Readonly<Record<string, string>>;
  /** A counter that increases whenever the member list or a setting changes. The counter is reset when the agent restarts. */
  readonly generation: number;
  /**
   * The following fields exist only if the handler sets `members.provides`. In that case, the `members` field lists the
   * members that have an instance.
   */
  readonly instances?: readonly ServiceInstance[];
  readonly services?: readonly { readonly name: string; readonly instances: readonly ServiceInstance[] }[];
  readonly added_instances?: readonly ServiceInstance[];
  readonly removed_instances?: readonly ServiceInstance[];
  readonly changed_instances?: readonly ServiceInstance[];
}

/** @param before - The entries of the last successful run. Given only if the handler selects service instances */
export function stateInput(
  { reason, view, change }: Pick<Action, 'reason' | 'view' | 'change'>,
  self: ProgramSelf,
  before?: readonly ViewEntry[],
): StateInput {
  const members = [...membersIn(view.members)].sort(byName);
  const { added, removed, changed } =
    before === undefined ? change : changeBetween(membersIn(before), members);
  return {
    reason,
    self: { name: self.name, tags: Object.fromEntries(self.tags) },
    members: members.map(memberJson),
    added: added.map(memberJson),
    removed: membersIn(removed).map(memberJson),
    changed: changed.map(memberJson),
    settings: Object.fromEntries(view.settings ?? []),
    generation: view.generation,
    ...(before !== undefined && {
      instances: instancesIn(view.members),
      services: [...byService(inputEntries(view))].map(([name, entries]) => ({
        name,
        instances: instancesIn(entries),
      })),
      added_instances: instancesIn(change.added),
      removed_instances: instancesIn(change.removed),
      changed_instances: instancesIn(change.changed),
    }),
  };
}

/** Summarizes a view: `12 members, generation 7`. */
export function viewText({ view }: Pick<Action, 'view'>): string {
  const { members, generation } = view;
  return `${countText(members)}, generation ${generation}`;
}
