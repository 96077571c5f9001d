import { ipBytes, ipText, parseHostPort } from '../../base/address.ts';
import { type KeySpec, NUMBER, PERIOD, TEXT } from '../../base/config-spec.ts';
import { CodedError } from '../../base/errors.ts';
import type { Address } from '../../base/machine.ts';
import { LOOKUP_KINDS, type ZoneConfig } from './core/zone-config.ts';

const DEFAULT_PORT = 8_600;
const MAX_TTL_MS = 24 * 60 * 60 * 1_000;
/** This limit leaves room for node and service names within the 255 bytes of a DNS name. */
const MAX_DOMAIN_LENGTH = 100;
const LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
/** The datacenter names that Consul accepts and that fit in one label. */
const DATACENTER = /^[a-z0-9_-]{1,63}$/;

const OWN = { own: true, reloadable: true } as const;

export const DNS_KEYS = {
  dns_addr: {
    ...TEXT,
    ...OWN,
    flag: 'dns-addr',
    hint: 'addr',
    doc: "IP address and port of the DNS server, such as 127.0.0.1:8600. The server resolves the names of nodes, services and duties. An empty value or 'none' disables the server. See [dns.md](dns.md).",
  },
  dns_domain: {
    ...TEXT,
    ...OWN,
    default: 'reeve',
    flag: 'dns-domain',
    hint: 'name',
    doc: 'Domain that the DNS server answers queries for, such as `reeve` in `web.service.reeve`.',
  },
  dns_datacenter: {
    ...TEXT,
    ...OWN,
    default: 'dc1',
    doc: 'Datacenter name that clients may put before the domain, as in Consul. In `web.service.dc1.consul`, the datacenter is `dc1`. The Consul API uses the same name.',
  },
  dns_ttl: {
    ...PERIOD,
    ...OWN,
    default: 0,
    merge: 'last',
    doc: 'How long clients may cache DNS answers, including negative answers. Whole seconds, up to `24h`.',
  },
  dns_rate_limit: {
    ...NUMBER,
    ...OWN,
    default: 1_000,
    merge: 'last',
    doc: 'Maximum DNS queries per second from one client address. Loopback clients are not limited. 0 disables the limit.',
  },
} as const satisfies Readonly<Record<string, KeySpec>>;

export interface DnsConfig extends ZoneConfig {
  readonly address: Address;
  readonly rateLimit: number;
}

type DnsValues = Readonly<
  Record<'dns_addr' | 'dns_domain' | 'dns_datacenter', string> & Record<'dns_ttl' | 'dns_rate_limit', number>
>;

/** Validates one configuration key by calling `parse`. If `parse` throws, reports the error and returns `otherwise`. */
type CheckKey = <T>(key: keyof DnsValues, otherwise: T, parse: () => T) => T;

/** The configuration of the DNS server, or undefined if the server is disabled. Invalid values are reported as `ERR_DNS`. */
export function dnsConfig(values: DnsValues, check: CheckKey): DnsConfig | undefined {
  const address = check('dns_addr', undefined, () => parseAddress(values.dns_addr));
  const rest = {
    domain: check('dns_domain', '', () => parseDomain(values.dns_domain)),
    datacenter: check('dns_datacenter', '', () => parseDatacenter(values.dns_datacenter)),
    ttlSeconds: check('dns_ttl', 0, () => parseTtl(values.dns_ttl)),
    rateLimit: values.dns_rate_limit,
  };
  return address && { address, ...rest };
}

function parseAddress(text: string): Address | undefined {
  if (text === '' || text === 'none') return undefined;
  const bytes = text.includes('%') ? undefined : ipBytes(text.replace(/^\[(.*)\]$/, '$1'));
  const ip = bytes && ipText(bytes);
  if (ip !== undefined) return { ip, port: DEFAULT_PORT };
  const address = parseHostPort(text.replace(/^:/, '0.0.0.0:').replace(/^localhost:/, '127.0.0.1:'));
  return (
    address ??
    invalid(
      `dns_addr '${text}'`,
      'an IP address and a port from 1 to 65535, such as 127.0.0.1:8600 or [::1]:8600',
    )
  );
}

function parseDomain(text: string): string {
  const domain = text.toLowerCase().replace(/^\.|\.$/g, '');
  if (domain.length <= MAX_DOMAIN_LENGTH && domain.split('.').every((label) => LABEL.test(label)))
    return domain;
  return invalid(
    `dns_domain '${text}'`,
    `a name of at most ${MAX_DOMAIN_LENGTH} letters, digits, hyphens and dots, such as reeve or cluster.example.com`,
  );
}

function parseDatacenter(text: string): string {
  const label = text.toLowerCase();
  if (DATACENTER.test(label) && !LOOKUP_KINDS.includes(label)) return label;
  return invalid(
    `dns_datacenter '${text}'`,
    `one label of letters, digits, hyphens and underscores, such as dc1. These labels are reserved: ${LOOKUP_KINDS.join(', ')}`,
  );
}

function parseTtl(ms: number): number {
  if (ms >= 0 && ms <= MAX_TTL_MS && ms % 1_000 === 0) return ms / 1_000;
  return invalid('dns_ttl', 'whole seconds from 0s to 24h, such as 5s');
}

function invalid(what: string, expected: string): never {
  throw new CodedError('ERR_DNS', `Invalid ${what}: expected ${expected}`);
}
