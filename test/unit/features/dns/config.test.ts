import { expect, it } from 'vitest';
import { dnsConfig } from '../../../../src/features/dns/config.ts';

const DEFAULTS = {
  dns_addr: '127.0.0.1:53',
  dns_domain: 'reeve',
  dns_datacenter: 'dc1',
  dns_ttl: 0,
  dns_rate_limit: 9,
};
const read = (values: Partial<typeof DEFAULTS>) =>
  dnsConfig({ ...DEFAULTS, ...values }, (_key, _otherwise, parse) => parse());

it.each([
  ['', undefined],
  ['none', undefined],
  ['10.0.0.1', { ip: '10.0.0.1', port: 8600 }],
  ['::1', { ip: '::1', port: 8600 }],
  ['[::]:53', { ip: '::', port: 53 }],
  [':53', { ip: '0.0.0.0', port: 53 }],
  ['localhost:53', { ip: '127.0.0.1', port: 53 }],
])("reads the address '%s'", (dns_addr, address) => {
  expect(read({ dns_addr })?.address).toEqual(address);
});

it('normalizes the domain and converts the TTL to seconds', () => {
  expect(read({ dns_domain: 'Cluster.Example.', dns_ttl: 5_000 })).toMatchObject({
    domain: 'cluster.example',
    ttlSeconds: 5,
  });
});

it.each(['us_east', 'US-East_', 'dc'])("accepts Consul's datacenter name '%s'", (dns_datacenter) => {
  expect(read({ dns_datacenter })?.datacenter).toBe(dns_datacenter.toLowerCase());
});

it.each([
  { dns_addr: 'host:53' },
  { dns_addr: '8600' },
  { dns_addr: '127.0.0.1:0' },
  { dns_domain: '.' },
  { dns_domain: 'a..b' },
  { dns_domain: 'a.'.repeat(60) },
  { dns_datacenter: 'service' },
  { dns_ttl: 500 },
  { dns_ttl: -1_000 },
])('rejects %o and names the key', (values) => {
  const message = expect.stringContaining(`Invalid ${Object.keys(values)[0]}`);
  expect(() => read(values)).toThrow(expect.objectContaining({ code: 'ERR_DNS', message }));
});
