import { hostPort, ipText } from '../../base/address.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { JoinTarget, PeerState } from '../../swim/delegate.ts';
import { STATE_NUMBERS } from '../../swim/exchange/state-codec.ts';
import type { PreviousNode } from '../config.ts';
import type { Departure } from '../members/departures.ts';
import { decodePushPull } from '../members/push-pull.ts';

/**
 * True if a saved peer is alone, or lists one of the `known` members other than itself. Otherwise the peer has moved to
 * another cluster. Clusters may use the same names, so a live member must also have the known address.
 */
export function isInOwnCluster(peer: string, remote: PeerState, known: readonly PreviousNode[]): boolean {
  const live = new Map(
    remote.members
      .filter(({ state }) => state <= STATE_NUMBERS.suspect)
      .map(({ facts }) => [facts.name, hostPort(facts.address)]),
  );
  if (live.size <= 1) return true;
  // SWIM soon forgets an absent member. Serf's state keeps the name, but has no address.
  const state = decodePushPull(remote.userState, () => undefined);
  const names = new Set([
    ...(state?.statusLTimes.keys() ?? []),
    ...(state?.departures ?? []).map(({ node }) => node),
  ]);
  return known.some(
    ({ name, address }) =>
      name !== peer && (live.has(name) ? live.get(name) === hostPort(address) : names.has(name)),
  );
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
