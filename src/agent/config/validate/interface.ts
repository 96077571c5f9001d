// Choosing network interfaces, for the bind address and for multicast DNS (agent.md 9.3).

import { isLinkLocal } from '../../../base/address.ts';
import { CodedError } from '../../../base/errors.ts';
import type { ConfigHost } from '../host.ts';
import type { ConfigValues } from '../table/table.ts';

const NO_SUCH_INTERFACE = 'route ip+net: no such network interface';

const UNSPECIFIED = ['0.0.0.0', '::'];

/** @throws CodedError `ERR_INTERFACE` with Serf's text when there is no such interface */
export function checkInterface(name: string, host: ConfigHost): void {
  if (name === '' || host.interfaceAddresses(name) !== undefined) return;
  throw new CodedError('ERR_INTERFACE', `Invalid network interface: ${NO_SUCH_INTERFACE}`);
}

/**
 * Validates the multicast DNS configuration.
 *
 * @throws CodedError `ERR_MDNS` or `ERR_INTERFACE` with Serf's text
 */
export function checkMdns(values: ConfigValues, host: ConfigHost): void {
  const name = values['mdns.interface'];
  if (values.discover === '') {
    if (name === '') return;
    throw new CodedError('ERR_MDNS', 'mDNS interface specified without enabling mDNS discovery');
  }
  if (name !== '' && host.interfaceAddresses(name) === undefined) {
    throw new CodedError('ERR_INTERFACE', `Invalid mDNS network interface: ${NO_SUCH_INTERFACE}`);
  }
  // Serf rejects disabling both IPv4 and IPv6 only if an interface is configured. Without an interface, Serf fails
  // later, because Serf then has no listener.
  if (values['mdns.disable_ipv4'] && values['mdns.disable_ipv6']) {
    throw new CodedError('ERR_MDNS', 'Invalid mDNS configuration: both IPv4 and IPv6 are disabled');
  }
}

/**
 * Returns the address to bind on interface `name`. If `bindIp` is the unspecified address, the result is the
 * interface's first address that is neither link-local nor one of `virtualIps`. Otherwise the result is `bindIp`, which
 * must belong to the interface.
 * @throws CodedError `ERR_INTERFACE` with Serf's text
 */
export function interfaceAddress(
  name: string,
  bindIp: string,
  host: ConfigHost,
  virtualIps: readonly string[] = [],
): string {
  const addresses = host.interfaceAddresses(name) ?? [];
  if (addresses.length === 0) throw new CodedError('ERR_INTERFACE', `Interface '${name}' has no addresses`);
  if (!UNSPECIFIED.includes(bindIp)) {
    if (addresses.includes(bindIp)) return bindIp;
    throw new CodedError('ERR_INTERFACE', `Interface '${name}' has no '${bindIp}' address`);
  }
  const usable = addresses.find((address) => !isLinkLocal(address) && !virtualIps.includes(address));
  if (usable !== undefined) return usable;
  throw new CodedError('ERR_INTERFACE', `Failed to find usable address for interface '${name}'`);
}
