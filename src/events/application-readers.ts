// What an application's readers and module handlers get in addition to the agent's own readers.

import { ownBuffer } from '../base/bytes.ts';
import { type ClusterEvent, type GapEvent, isMemberEvent, type MemberInfo } from './event.ts';

/** The number of events that are buffered for a reader by default. */
export const READER_CAPACITY = 1_024;

/** The number of member events that a reader keeps beyond its capacity. */
export const MAX_RESERVED_MEMBER_EVENTS = 65_536;

/** Room for member events, because one lost join would leave an application's member list wrong indefinitely. */
export const MEMBER_EVENT_RESERVE = { capacity: MAX_RESERVED_MEMBER_EVENTS, holds: isMemberEvent };

/** Returns the buffer options with which a reader receives a gap after a loss. A dropped gap counts as its events. */
export function gapReporting(): {
  onDrop(event: GapEvent | { readonly type: ClusterEvent['type'] }): void;
  takeGap(): GapEvent | undefined;
} {
  let unreported = 0;
  return {
    onDrop(event) {
      unreported += event.type === 'gap' ? event.dropped : 1;
    },
    takeGap() {
      const dropped = unreported;
      unreported = 0;
      return dropped === 0 ? undefined : { type: 'gap', dropped };
    },
  };
}

/** Returns a payload whose `toString` gives its text, and which the application may change or transfer. Empty is null. */
export function ownPayload(payload: Uint8Array | null): Buffer | null {
  return payload === null || payload.length === 0 ? null : ownBuffer(payload);
}

/** Returns a member that shares no object with the node. */
export function ownMember(member: MemberInfo): MemberInfo {
  return { ...member, addr: new Uint8Array(member.addr), tags: new Map(member.tags) };
}

/** Returns an event whose payload or members the application may change. */
export function ownEvent(event: ClusterEvent): ClusterEvent {
  if (isMemberEvent(event)) return { ...event, members: event.members.map(ownMember) };
  return { ...event, payload: ownPayload(event.payload) };
}
