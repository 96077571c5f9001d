import { hostPort, ipText } from '../../base/address.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { JoinTarget, PeerState } from '../../swim/delegate.ts';
import type { PreviousNode } from '../config.ts';
import type { Departure } from '../members/leave-kinds.ts';
import { listsKnownMember } from './cluster-outline.ts';
import { outlineOf } from './peer-outline.ts';

/**
 * True if a saved peer is alone, or lists one of the `known` members other than itself. Otherwise the peer has moved to
 * another cluster.
 */
export function isInOwnCluster(peer: string, remote: PeerState, known: readonly PreviousNode[]): boolean {
  const outline = outlineOf(remote);
  if (outline.live.size <= 1) return true;
  const others = known.filter(({ name }) => name !== peer);
  return listsKnownMember(outline, others);
}

interface Members {
  members(): readonly MemberInfo[];
  expectedBack(): readonly MemberInfo[];
  departureOf(name: string): Departure | undefined;
}

/**
 * Applies that test to whichever agent has the target's address. An owner of the address that has stopped proves nothing, because
 * host names are often derived from addresses. Neither does a member that has left for good, because it may have moved.
 */
export function onlyInOwnCluster(target: JoinTarget, own: Members): JoinTarget {
  const accepts = (remote: PeerState): boolean => {
    const known = [
      ...own.members().filter(({ name }) => own.departureOf(name) !== 'gone'),
      ...own.expectedBack(),
    ]
      .map(({ name, addr, port }) => ({ name, address: { ip: ipText(addr) ?? '', port } }))
      .filter(
        ({ name, address }) => hostPort(address) !== hostPort(target.address) || !own.departureOf(name),
      );
    return isInOwnCluster('', remote, known);
  };
  return { ...target, isSavedJoinIp: true, accepts };
}
