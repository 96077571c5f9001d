// Chooses the address to advertise when this host listens on all its addresses (memberlist.md 6.1).

import { readFileSync } from 'node:fs';
import { BlockList, isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { ipText, isMappedV4 } from '../../base/address.ts';
import { CodedError } from '../../base/errors.ts';

export interface InterfaceAddress {
  readonly name: string;
  readonly ip: string;
  /** The network prefix length in bits. */
  readonly prefix: number;
  /** True for an IPv6 privacy address, which expires within days (RFC 8981). */
  readonly isTemporary?: boolean;
}

/**
 * The RFC 6890 address blocks that Serf treats as private. Serf includes 2001::/16, although that block also contains
 * public addresses.
 */
const PRIVATE = [
  ...['10.0.0.0/8', '100.64.0.0/10', '172.16.0.0/12', '192.88.99.0/24', '192.168.0.0/16', '198.18.0.0/15'],
  ...['64:ff9b::/96', '100::/64', '2001::/16', '2002::/16', 'fc00::/7'],
];

/** The private blocks that routers do not forward. */
const UNROUTED = ['2001:db8::/32', '2001:10::/28'];

/**
 * Matches the names of local bridges for containers and VMs. The addresses of these bridges are not unique across
 * hosts.
 */
const OWN_BRIDGE =
  /^(br-[0-9a-f]{12}|docker_gwbridge|(cni|cni-podman|docker|incusbr|lxcbr|lxdbr|nerdctl|podman|virbr)\d+)$/;

const ANY = '00000000';
const LOOPBACK_OR_LINK_LOCAL = /^(?:127\.|169\.254\.|::1$|fe[89ab].:)/;

/** True for an address that Serf would advertise by default. */
export function isPrivate(ip: string): boolean {
  return isIP(ip) !== 0 && isWithin(PRIVATE, ip) && !isWithin(UNROUTED, ip);
}

/** True if the IP is in one of the CIDR blocks. The blocks are parsed on demand, because many agents never need them. */
function isWithin(blocks: readonly string[], ip: string): boolean {
  const kindOf = (address: string) => (address.includes(':') ? 'ipv6' : 'ipv4');
  const list = new BlockList();
  for (const [first = '', bits] of blocks.map((block) => block.split('/')))
    list.addSubnet(first, Number(bits), kindOf(first));
  return list.check(ip, kindOf(ip));
}

/** Ranks the default interface first, and the host's own bridges last. */
function interfaceRank(name: string, defaultInterface: string | undefined): number {
  if (name === defaultInterface) return 0;
  return OWN_BRIDGE.test(name) ? 2 : 1;
}

/**
 * Chooses the private address to advertise, if there is one. As in Serf, addresses are ranked by three criteria, in
 * this order. First, an address on the interface of the default route is preferred. Second, IPv4 is preferred, or IPv6
 * if the node is bound to `::`. Third, the address in the largest network is preferred.
 */
export function chooseAddress(
  addresses: readonly InterfaceAddress[],
  defaultInterface: string | undefined,
  prefer: 4 | 6,
): string | undefined {
  const rank = ({ name, ip, prefix }: InterfaceAddress): number[] => [
    interfaceRank(name, defaultInterface),
    ip.includes(':') === (prefer === 6) ? 0 : 1,
    prefix,
  ];
  const usable = preferStable(addresses.filter(({ ip }) => isPrivate(ip)));
  return usable.sort((a, b) => compareRanks(rank(a), rank(b)))[0]?.ip;
}

/** The addresses that another host may be able to reach, private or public. */
export function routableAmong(addresses: readonly InterfaceAddress[]): readonly InterfaceAddress[] {
  return preferStable(
    addresses.filter(
      (address) =>
        !LOOPBACK_OR_LINK_LOCAL.test(address.ip) && containerBridgeOf(address.ip, [address]) === undefined,
    ),
  );
}

/** Omits the temporary IPv6 addresses of each interface that has a stable one. */
function preferStable(addresses: readonly InterfaceAddress[]): InterfaceAddress[] {
  const stable = addresses.filter(
    ({ ip, isTemporary }) => !isTemporary && ip.includes(':') && !LOOPBACK_OR_LINK_LOCAL.test(ip),
  );
  return addresses.filter(
    ({ name, isTemporary }) => !isTemporary || !stable.some((address) => address.name === name),
  );
}

/**
 * Returns the container or VM bridge that has this address, if any. A bridge that carries the default route is ignored,
 * because such a bridge is the host's uplink.
 */
export function containerBridgeOf(
  ip: string,
  addresses: readonly InterfaceAddress[],
  uplink: () => string | undefined = defaultInterface,
): string | undefined {
  return addresses.find((each) => each.ip === ip && OWN_BRIDGE.test(each.name) && each.name !== uplink())
    ?.name;
}

/** Compares two lists lexicographically. */
export function compareRanks(a: readonly number[], b: readonly number[]): number {
  return a.map((value, at) => value - (b[at] ?? 0)).find((difference) => difference !== 0) ?? 0;
}

/**
 * Returns the address that this host advertises when bound to `bindIp`, which is 0.0.0.0 or `::`. Throws
 * ERR_NO_PRIVATE_ADDRESS if no private address can be found.
 */
export function privateAddress(bindIp: string, find = hostAddresses): string {
  let why = 'no private IP address found, and explicit IP not provided';
  let cause: unknown;
  try {
    const chosen = chooseAddress(find(), defaultInterface(), bindIp === '::' ? 6 : 4);
    if (chosen !== undefined) return chosen;
  } catch (error) {
    why = 'cannot list the addresses of this host (for example, in a sandbox without netlink)';
    cause = error;
  }
  throw new CodedError(
    'ERR_NO_PRIVATE_ADDRESS',
    `${why}: bound to ${bindIp}; set the key 'advertise', or -advertise, to the address that other members use to reach this node. For the service, write 'advertise: ADDRESS' to /etc/reeve/advertise.yaml`,
    { cause },
  );
}

/**
 * Converts an IPv4 address to the 16-byte IPv4-mapped form. memberlist uses this form when choosing the advertised
 * address automatically.
 */
export function mappedBytes(bytes: Uint8Array): Uint8Array {
  if (bytes.length !== 4 || isMappedV4(bytes)) return bytes;
  const out = new Uint8Array(16);
  out.fill(0xff, 10, 12);
  out.set(bytes, 12);
  return out;
}

/** Every address of every interface that is up and has a carrier. Node.js omits the other interfaces. */
export function hostAddresses(): readonly InterfaceAddress[] {
  const all = Object.entries(networkInterfaces()).flatMap(([name, infos = []]) =>
    infos.map(({ address, cidr }) => ({ name, ip: address, prefix: Number(cidr?.split('/')[1]) })),
  );
  if (!all.some(({ ip }) => ip.includes(':') && !LOOPBACK_OR_LINK_LOCAL.test(ip))) return all;
  // The fifth column holds the flags, whose lowest bit is IFA_F_TEMPORARY.
  const found = readNetTable('if_inet6')?.match(/^\w{32}(?=(?: \w+){3} \w*[13579bdf] )/gm) ?? [];
  const temporary = new Set(found.map((hex) => ipText(Buffer.from(hex, 'hex'))));
  return all.map((address) => (temporary.has(address.ip) ? { ...address, isTemporary: true } : address));
}

/**
 * Whether the host has an IPv4 address, also on a link that is down. Returns undefined for IPv6, and on systems other
 * than Linux.
 */
export function isConfigured(ip: string): boolean | undefined {
  return isIP(ip) === 4 ? configuredV4()?.includes(ip) : undefined;
}

/**
 * Every IP address of the host, also on a link without a carrier, such as a bridge without containers. The list is empty
 * on systems other than Linux. The call takes time in proportion to the size of the routing table.
 */
export function configuredIps(): readonly string[] {
  const v6 = readNetTable('if_inet6')?.match(/^[0-9a-f]{32}/gm) ?? [];
  return [...(configuredV4() ?? []), ...v6.flatMap((hex) => ipText(Buffer.from(hex, 'hex')) ?? [])];
}

/**
 * The addresses of an interface, temporary ones last, or undefined if it has none. Without a carrier, they are the host's
 * otherwise unlisted IPv4 addresses in the interface's subnets.
 */
export function addressesOf(name: string): readonly string[] | undefined {
  const listed = hostAddresses();
  const own = listed
    .filter((each) => each.name === name)
    .sort((a, b) => Number(a.isTemporary ?? 0) - Number(b.isTemporary ?? 0))
    .map(({ ip }) => ip);
  if (own.length > 0) return own;
  const routes = (readNetTable('route') ?? '').split('\n').map((line) => line.trim().split(/\s+/));
  const isInSubnet = (ip: string): boolean => {
    // The routing table shows addresses in the host's byte order.
    const [value = 0] = new Uint32Array(Uint8Array.from(ip.split('.'), Number).buffer);
    return routes.some(
      ([device, destination, gateway, , , , , mask]) =>
        device === name &&
        gateway === ANY &&
        mask !== ANY &&
        (value & Number(`0x${mask}`)) >>> 0 === Number(`0x${destination}`),
    );
  };
  const idle = configuredV4()?.filter((ip) => isInSubnet(ip) && !listed.some((each) => each.ip === ip));
  return idle?.length ? [...new Set(idle)] : undefined;
}

function configuredV4(): readonly string[] | undefined {
  return readNetTable('fib_trie')
    ?.split('|-- ')
    .filter((leaf) => leaf.includes('/32 host LOCAL'))
    .map((leaf) => leaf.slice(0, leaf.indexOf('\n')));
}

function readNetTable(name: string): string | undefined {
  try {
    return readFileSync(`/proc/net/${name}`, 'utf8');
  } catch {
    return undefined;
  }
}

/** Returns the interface of the IPv4 default route. This information is available only on Linux. */
export function defaultInterface(): string | undefined {
  return parseDefaultRoute(readNetTable('route') ?? '');
}

/**
 * Parses Linux's routing table and finds the default gateway route that has the lowest metric. Returns the interface of
 * that route.
 */
export function parseDefaultRoute(table: string): string | undefined {
  let best: string | undefined;
  let bestMetric = Number.POSITIVE_INFINITY;
  for (const line of table.split('\n').slice(1)) {
    const [name, destination, gateway, , , , metric, mask] = line.trim().split(/\s+/);
    if (destination !== ANY || mask !== ANY || gateway === ANY) continue;
    if (Number(metric) >= bestMetric) continue;
    best = name;
    bestMetric = Number(metric);
  }
  return best;
}
