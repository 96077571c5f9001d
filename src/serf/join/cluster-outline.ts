// Recognizes a cluster by the members in a peer's state (docs/protocol/joining.md).

import { hostPort, ipText } from '../../base/address.ts';
import type { PeerState } from '../../swim/delegate.ts';
import { STATE_NUMBERS } from '../../swim/exchange/state-codec.ts';
import type { PreviousNode } from '../config.ts';
import { CLUSTER_STAGES, type PushPullState } from '../messages.ts';

/** One agent's view of its cluster. The maps have each member's address by name. */
export interface ClusterOutline {
  /** False for an agent without a live peer, and for new hosts that have only just met. */
  readonly isEstablished: boolean;
  readonly live: ReadonlyMap<string, string>;
  /** The members that have failed or stopped, or that were lost. An address may be unknown. */
  readonly absent: ReadonlyMap<string, string | undefined>;
}

export interface PeerOutline extends ClusterOutline {
  /** The names in Serf's state, which keeps a member that has failed or left for longer than SWIM, but has no addresses. */
  readonly names: ReadonlySet<string>;
}

/** Serf does not report its stage, so its clusters count as established. */
export function decodedOutline(members: PeerState['members'], serf: PushPullState | undefined): PeerOutline {
  const live = new Map<string, string>();
  const absent = new Map<string, string | undefined>();
  const left = new Set(serf?.leftMembers);
  for (const name of serf?.statusLTimes.keys() ?? []) if (!left.has(name)) absent.set(name, undefined);
  for (const { node, addr, port } of serf?.roster?.absent ?? [])
    absent.set(node, hostPort({ ip: ipText(addr) ?? '', port }));
  for (const { facts, state } of members) {
    if (state <= STATE_NUMBERS.suspect) live.set(facts.name, hostPort(facts.address));
    else if (absent.has(facts.name)) absent.set(facts.name, hostPort(facts.address));
  }
  for (const name of live.keys()) absent.delete(name);
  const names = new Set(serf?.statusLTimes.keys());
  for (const { node } of serf?.departures ?? []) names.add(node);
  return { isEstablished: live.size > 1 && serf?.stage !== CLUSTER_STAGES.forming, live, absent, names };
}

/**
 * True if the cluster has one of the `known` members. Clusters may use the same names, so a live member must also have the
 * known address.
 */
export function listsKnownMember({ live, names }: PeerOutline, known: readonly PreviousNode[]): boolean {
  return known.some(({ name, address }) =>
    live.has(name) ? live.get(name) === hostPort(address) : names.has(name),
  );
}

/** True for two established clusters that are neither the same cluster nor the sides of a split. */
export function areSeparateClusters(a: ClusterOutline, b: ClusterOutline): boolean {
  if (!a.isEstablished || !b.isEstablished || knowsMember(a, b) || knowsMember(b, a)) return false;
  // Clusters may use the same names, so a name without its address counts only if both sides miss each other.
  return !(missesName(a, b) && missesName(b, a));
}

function knowsMember(own: ClusterOutline, other: ClusterOutline): boolean {
  return [...other.live].some(([name, address]) => (own.live.get(name) ?? own.absent.get(name)) === address);
}

function missesName(own: ClusterOutline, other: ClusterOutline): boolean {
  return [...other.live.keys()].some((name) => own.absent.has(name));
}
