import { isIPv6 } from 'node:net';
import { freePort } from './ports.ts';

export const PORTS = { gossip: 7946, rpc: 7373, http: 7470, dns: 8600 };

/** Splits an address into host and port. Accepts forms such as `127.0.0.1`, `127.0.0.1:7946`, `::1` or `[::1]:7946`. */
function hostAndPort(text: string, defaultPort: number): { host: string; port: number } {
  if (isIPv6(text)) return { host: text, port: defaultPort };
  const [, host = '', port] = /^(.*?)(?::(\d+))?$/s.exec(text) ?? [];
  return { host: host.replace(/^\[(.*)\]$/, '$1'), port: port === undefined ? defaultPort : Number(port) };
}

function joined(host: string, port: number): string {
  return isIPv6(host) ? `[${host}]:${port}` : `${host}:${port}`;
}

/**
 * Returns a free loopback address for an agent bound to `bind`, or `none`. The search starts at the port `usual` plus the
 * gossip port's offset from 7946. Other hosts can never reach the address.
 */
export async function freeAddress(bind: string, usual: number): Promise<string> {
  const { host, port } = hostAndPort(bind, PORTS.gossip);
  const ip = host === '::1' || host.startsWith('127.') ? host : '127.0.0.1';
  const first = usual + (port - PORTS.gossip);
  const free = await freePort(ip, first > 0 && first < 65_536 ? first : usual);
  return free === undefined ? 'none' : joined(ip, free);
}

/** The `dig` command that sends a query to the DNS server at `address`. */
export function digCommand(address: string, name: string): string {
  const { host, port } = hostAndPort(address, PORTS.dns);
  return `dig @${host} -p ${port} +short ${name}`;
}

/** Derives a node name from an address. The agent at the default address is `one`. */
export function nodeName(bind: string): string {
  const { host, port } = hostAndPort(bind, PORTS.gossip);
  if (host === '127.0.0.1' && port === PORTS.gossip) return 'one';
  const place = port === PORTS.gossip ? host : `${host}-${port}`;
  return `node-${place.replace(/[^A-Za-z0-9]+/g, '-')}`;
}
