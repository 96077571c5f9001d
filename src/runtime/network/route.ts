import { ipBytes } from '../../base/address.ts';
import { NO_BYTES } from '../../base/bytes.ts';
import { isAllowed } from '../../swim/members/admission.ts';
import { compareRanks, type InterfaceAddress, isPrivate, routableAmong } from './interfaces.ts';

/**
 * How `init` or `join` reached the cluster. It names the interface, because the kernel's route to a member leads to the
 * default gateway while a VPN is down, or after that member was replaced.
 */
export interface Route {
  readonly interface: string;
  /** The IP address of the member that answered. It selects among the addresses of the interface. */
  readonly peer?: string | undefined;
}

/** True if any of the peers is in the subnet of the address. */
export function sharesSubnet({ ip, prefix }: InterfaceAddress, peers: readonly Uint8Array[]): boolean {
  const subnet = [{ addr: ipBytes(ip) ?? NO_BYTES, bits: prefix }];
  return peers.some((peer) => isAllowed(peer, subnet));
}

/** The host's addresses on a route, best first. They may be public. */
export function addressesOn(
  route: Route,
  addresses: readonly InterfaceAddress[],
): readonly InterfaceAddress[] {
  const { peer } = route;
  const hasPeer = (address: InterfaceAddress): boolean =>
    sharesSubnet(address, [ipBytes(peer ?? '') ?? NO_BYTES]);
  const rank = (address: InterfaceAddress): number[] => [
    hasPeer(address) ? 0 : 1,
    isPrivate(address.ip) === isPrivate(peer ?? '') ? 0 : 1,
    address.ip.includes(':') ? 1 : 0,
    address.prefix,
  ];
  const usable = addresses.filter(({ ip }) => peer === undefined || ip.includes(':') === peer.includes(':'));
  const named = routableAmong(usable.filter(({ name }) => name === route.interface));
  // The interface can have another name after a change of hardware, or in a machine image.
  const found = named.length > 0 ? named : routableAmong(usable.filter(hasPeer));
  return [...found].sort((a, b) => compareRanks(rank(a), rank(b)));
}
