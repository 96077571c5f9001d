import { ipBytes, ipText } from '../../../base/address.ts';
import { CodedError } from '../../../base/errors.ts';
import { MissingPortError, readPort, splitHostPort } from '../../../base/host-port.ts';
import type { Address } from '../../../base/machine.ts';
import type { Cidr } from '../../../swim/config.ts';

export const DEFAULT_BIND_PORT = 7946;

/** The value of `rpc_addr` that disables the RPC port. */
export const NO_PORT = 'none';

/** Resolves a host name to one IP address. Rejects with Go's error message if no address is found. */
export type Lookup = (host: string) => Promise<string>;

/**
 * Parses a bind or advertise address: `host`, `host:port`, `[v6]` or `[v6]:port`. A host name is resolved to an IP
 * address.
 * @throws CodedError `ERR_ADDRESS` with Go's text
 */
export async function resolveAddress(text: string, lookup: Lookup): Promise<Address> {
  const { host, port } = splitWithDefault(text);
  const number = readPort(port);
  if (host === '') return { ip: '0.0.0.0', port: number };
  const bytes = ipBytes(host);
  if (bytes !== undefined) return { ip: ipText(bytes) ?? host, port: number };
  return { ip: await lookup(host), port: number };
}

function splitWithDefault(text: string): ReturnType<typeof splitHostPort> {
  try {
    return splitHostPort(text);
  } catch (error) {
    if (!(error instanceof MissingPortError)) throw error;
    return splitHostPort(`${text}:${DEFAULT_BIND_PORT}`);
  }
}

/**
 * Reads `10.0.0.0/8` or `fd00::/8`.
 *
 * @throws CodedError `ERR_CIDR`
 */
export function parseCidr(text: string): Cidr {
  const slash = text.indexOf('/');
  const addr = slash < 0 ? undefined : ipBytes(text.slice(0, slash));
  const bits = text.slice(slash + 1);
  if (addr === undefined || !/^\d{1,3}$/.test(bits) || Number(bits) > addr.length * 8) {
    throw new CodedError('ERR_CIDR', `Invalid address range '${text}': write it like 10.0.0.0/8`);
  }
  return { addr, bits: Number(bits) };
}
