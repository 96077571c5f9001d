import type { MemberInfo } from '../../src/events/event.ts';
import { ReachabilitySweep } from '../../src/view-policy/reachability.ts';
import type { Ping } from '../../src/view-policy/sample-pings.ts';
import type { ClusterFacts } from '../../src/view-policy/types.ts';

/** An alive member at 127.0.0.1 with Serf's defaults. `more` overrides fields. */
export function member(name: string, more: Partial<MemberInfo> = {}): MemberInfo {
  return {
    name,
    addr: Uint8Array.of(127, 0, 0, 1),
    port: 7946,
    tags: new Map(),
    status: 'alive',
    protocolMin: 1,
    protocolMax: 5,
    protocolCur: 2,
    delegateMin: 2,
    delegateMax: 5,
    delegateCur: 5,
    ...more,
  };
}

/** Derives an address from a name. It is unique among the members of a small test. */
export function ownAddress(name: string): Uint8Array {
  const number = [...name].reduce((sum, character) => (sum * 31 + character.charCodeAt(0)) % 65_521, 7);
  return Uint8Array.of(10, 1, number >> 8, number & 255);
}

/** An agent's view of a healthy cluster with these members. `more` overrides fields. */
export function clusterFacts(members: readonly MemberInfo[], more: Partial<ClusterFacts> = {}): ClusterFacts {
  const { exchanges = 1, nobodyToJoin = false } = more;
  const alone = nobodyToJoin ? 'standalone' : 'awaits-join-address';
  return {
    members,
    exchanges,
    nobodyToJoin,
    joinState: exchanges > 0 ? 'joined' : alone,
    suspects: new Set(),
    silent: false,
    reachability: reachabilitySweep(),
    ...more,
  };
}

/** A reachability sweep in which `ping` decides which members answer. By default, all answer immediately. */
export function reachabilitySweep(ping: Ping = (_name, answered) => answered()): ReachabilitySweep {
  return new ReachabilitySweep(ping);
}
