import { describe, expect, it } from 'vitest';
import { Flag } from '../../../../../src/features/dns/core/codec.ts';
import { reverseNameOf } from '../../../../../src/features/dns/core/names.ts';
import { dnsQuery, instance, responderOf, summary, type TypeName, viewOf } from '../../../../support/dns.ts';

const LONG = 'x'.repeat(70);
const NODES = {
  n1: '10.0.0.1',
  n2: '10.0.0.2',
  n3: 'fd00::3',
  'DB.eu': '10.0.0.4',
  'my host #5': '10.0.0.5',
  Twin: '10.0.0.6',
  twin: '10.0.0.7',
  [LONG]: '10.0.0.8',
  '☃': '10.0.0.9',
};
const INSTANCES = [
  instance('web', 'n1', '10.0.0.1', { tags: ['Blue', 'v1.2'], weight: 10 }),
  instance('web', 'n1', '10.0.0.1', { port: 81 }),
  instance('web', 'n2', '10.0.0.2', { status: 'warning' }),
  instance('web', 'n3', 'fd00::3'),
  instance('web', 'DB.eu', '10.0.0.4', { status: 'failing', tags: ['red'] }),
  instance('broken', 'n1', '10.0.0.1', { status: 'failing' }),
  instance('broken', 'n2', '10.0.0.2', { status: 'maintenance' }),
  instance('broken', 'gone', '10.0.0.99', { status: 'failed' }),
  instance('off', 'n2', '10.0.0.2', { status: 'maintenance' }),
  instance('off', 'gone', '10.0.0.99', { status: 'failed' }),
  instance('own', 'n1', '172.17.0.2'),
  instance('own', 'n1', 'FD00:0::9'),
  instance('portless', 'n2', '10.0.0.2', { port: 0 }),
  instance('api.v2', 'n2', '10.0.0.2'),
  instance('odd', 'my host #5', '10.0.0.5'),
  instance('odd', 'Twin', '10.0.0.6'),
  instance('odd', '☃', '10.0.0.9'),
  instance('far', 'n2', '10.0.0.2'),
  instance('far', 'DB.eu', '10.0.0.4'),
  instance('far', 'Twin', '10.0.0.6'),
];
const DISTANCES: Readonly<Record<string, number>> = { n1: 9, n2: 0.2, 'DB.eu': 0.1 };
const VIEW = viewOf(NODES, INSTANCES, {
  duties: () => ['Redis.main', 'vacant'],
  ownersOf: (duty) => (duty === 'vacant' ? [] : ['n2']),
  distanceTo: (node) => DISTANCES[node] ?? Infinity,
});
const responder = responderOf(VIEW);
const ask = (name: string, type: TypeName): string =>
  summary(responder.respond(0, dnsQuery(name, type), 'tcp'));

const WEB_SRV = '1 1 80 n2.node.reeve, 1 1 80 n3.node.reeve, 1 1 81 n1.node.reeve, 1 10 80 n1.node.reeve';

const CASES: Readonly<
  Record<string, readonly (readonly [name: string, type: TypeName, expected: string])[]>
> = {
  nodes: [
    ['n1.node.reeve', 'a', '10.0.0.1'],
    ['N1.Node.DC1.reeve', 'a', '10.0.0.1'],
    ['n1.node.reeve', 'aaaa', 'nodata'],
    ['n3.node.reeve', 'aaaa', 'fd00::3'],
    ['n1.node.reeve', 'txt', 'role=web'],
    ['n1.node.reeve', 'any', '10.0.0.1, role=web'],
    ['n1.node.dc2.reeve', 'a', 'nxdomain'],
    ['x.n1.node.reeve', 'a', 'nxdomain'],
    ['db.eu.node.reeve', 'a', '10.0.0.4'],
    ['my-host-5.node.reeve', 'a', '10.0.0.5'],
    ['my host #5.node.reeve', 'a', '10.0.0.5'],
    ['☃.node.reeve', 'a', '10.0.0.9'],
    ['twin.node.reeve', 'a', '10.0.0.6, 10.0.0.7'],
    [`${LONG.slice(0, 63)}.node.reeve`, 'a', '10.0.0.8'],
  ],
  services: [
    ['web.service.reeve', 'a', '10.0.0.1, 10.0.0.2'],
    ['web.service.dc1.reeve', 'aaaa', 'fd00::3'],
    ['web.service.reeve', 'any', '10.0.0.1, 10.0.0.2, fd00::3'],
    ['web.service.reeve', 'txt', 'nodata'],
    ['web.service.reeve', 'srv', WEB_SRV],
    ['_web._tcp.service.reeve', 'srv', WEB_SRV],
    ['_web._udp.dc1.reeve', 'srv', WEB_SRV],
    ['_web._blue.service.reeve', 'srv', '1 10 80 n1.node.reeve'],
    ['blue.web.service.reeve', 'a', '10.0.0.1'],
    ['v1.2.web.service.reeve', 'a', '10.0.0.1'],
    ['green.web.service.reeve', 'a', 'nxdomain'],
    ['web._tcp.service.reeve', 'a', 'nxdomain'],
    ['_._tcp.service.reeve', 'a', 'nxdomain'],
    ['api.v2.service.reeve', 'a', '10.0.0.2'],
    ['_api.v2._tcp.reeve', 'a', '10.0.0.2'],
    ['nothing.service.reeve', 'a', 'nxdomain'],
    ['portless.service.reeve', 'srv', 'nodata'],
    [
      'own.service.reeve',
      'srv',
      '1 1 80 ac110002.addr.reeve, 1 1 80 fd000000000000000000000000000009.addr.reeve',
    ],
    [
      'odd.service.reeve',
      'srv',
      '1 1 80 0a000006.addr.reeve, 1 1 80 0a000009.addr.reeve, 1 1 80 my-host-5.node.reeve',
    ],
    ['ac110002.addr.dc1.reeve', 'a', '172.17.0.2'],
    ['fd000000000000000000000000000009.addr.reeve', 'aaaa', 'fd00::9'],
    ['ac1100.addr.reeve', 'a', 'nxdomain'],
  ],
  'services without a healthy instance': [
    ['broken.service.reeve', 'a', '10.0.0.1'],
    ['off.service.reeve', 'a', 'nxdomain'],
    ['red.web.service.reeve', 'a', 'nxdomain'],
  ],
  'names with the label dc': [
    ['n1.node.dc1.dc.reeve', 'a', '10.0.0.1'],
    ['blue.web.service.DC1.DC.reeve', 'a', '10.0.0.1'],
    ['_web._tcp.service.dc1.dc.reeve', 'srv', WEB_SRV],
    ['_web._tcp.dc1.dc.reeve', 'srv', WEB_SRV],
    ['web.service.dc2.dc.reeve', 'a', 'nxdomain'],
    ['web.service.dc.reeve', 'a', 'nxdomain'],
  ],
  'the nearest instance': [
    ['web.nearest.reeve', 'a', '10.0.0.1'],
    ['web.nearest.reeve', 'aaaa', 'fd00::3'],
    ['far.nearest.reeve', 'a', '10.0.0.4'],
    ['far.nearest.reeve', 'srv', '1 1 80 db.eu.node.reeve'],
    ['blue.web.nearest.reeve', 'a', '10.0.0.1'],
    ['off.nearest.reeve', 'a', 'nxdomain'],
  ],
  duties: [
    ['redis.main.duty.reeve', 'a', '10.0.0.2'],
    ['vacant.duty.reeve', 'a', 'nodata'],
    ['nothing.duty.reeve', 'a', 'nxdomain'],
  ],
  'reverse names': [
    ['1.0.0.10.in-addr.arpa', 'ptr', 'n1.node.reeve'],
    [reverseNameOf('fd00::3'), 'ptr', 'n3.node.reeve'],
    ['2.0.17.172.in-addr.arpa', 'ptr', 'own.service.reeve'],
    ['1.0.0.10.in-addr.arpa', 'a', 'nodata'],
    ['99.0.0.10.in-addr.arpa', 'ptr', 'nxdomain'],
    [reverseNameOf('fd00::99'), 'ptr', 'nxdomain'],
    [reverseNameOf('::1'), 'ptr', 'nxdomain'],
    ['1.1.32.172.in-addr.arpa', 'ptr', 'refused'],
    [reverseNameOf('2600::1'), 'ptr', 'refused'],
  ],
  'the apex and other names': [
    ['reeve', 'soa', 'SOA n1.node.reeve hostmaster.reeve 0'],
    ['reeve', 'ns', 'n1.node.reeve'],
    ['reeve', 'a', 'nodata'],
    ['nothing.reeve', 'a', 'nxdomain'],
    ['_nothing.reeve', 'a', 'nxdomain'],
    ['web.query.reeve', 'a', 'nxdomain'],
    ['notreeve', 'a', 'refused'],
    ['example.com', 'a', 'refused'],
  ],
};

describe.each(Object.entries(CASES))('%s', (_topic, cases) => {
  it.each(cases)('%s %s gives %s', (name, type, expected) => {
    expect(ask(name, type)).toBe(expected);
  });
});

it('gives NODATA or records for every ancestor of a name that exists (RFC 8020)', () => {
  const existing = Object.values(CASES)
    .flat()
    .filter(([, , expected]) => !['nxdomain', 'refused'].includes(expected));
  const ancestors = existing.flatMap(([name]) =>
    name.split('.').map((_, i, labels) => labels.slice(i).join('.')),
  );
  const denied = [...new Set(ancestors)].filter((name) => ['nxdomain', 'refused'].includes(ask(name, 'a')));
  expect(denied).toEqual(['in-addr.arpa', 'arpa', 'ip6.arpa']);
});

it.each(['dc', 'dc.dc'])('resolves web.service.%s if the datacenter is named dc', (suffix) => {
  const query = dnsQuery(`web.service.${suffix}.reeve`, 'aaaa');
  expect(summary(responderOf(VIEW, { datacenter: 'dc' }).respond(0, query, 'tcp'))).toBe('fd00::3');
});

it.each([
  ['1.0.0.10.in-addr.arpa', Flag.recursionDesired, 'refused'],
  [reverseNameOf('fd00::3'), Flag.recursionDesired | Flag.checkingDisabled, 'refused'],
  ['99.0.0.10.in-addr.arpa', Flag.recursionDesired, 'refused'],
  ['1.0.0.10.in-addr.arpa', Flag.recursionDesired | Flag.authenticData, 'n1.node.reeve'],
  ['1.0.0.10.in-addr.arpa', 0, 'n1.node.reeve'],
  ['n1.node.reeve', Flag.recursionDesired, 'nodata'],
])('as the global server of systemd-resolved, answers %s with flags %i with %s', (name, flags, expected) => {
  const global = responderOf(VIEW, { isGlobalServer: true });
  expect(summary(global.respond(0, dnsQuery(name, 'ptr', { flags }), 'tcp'))).toBe(expected);
});

it('splits a long tag into strings of at most 255 bytes', () => {
  const nodes = () => [{ name: 'n1', ip: '10.0.0.1', tags: new Map([['k', 'v'.repeat(300)]]) }];
  const response = responderOf({ ...VIEW, nodes }).respond(0, dnsQuery('n1.node.reeve', 'txt'), 'tcp');
  expect(summary(response)).toBe(`k=${'v'.repeat(253)} ${'v'.repeat(47)}`);
});

it('uses an address as the target if the node name would exceed 255 bytes', () => {
  const name = Array(5).fill('x'.repeat(50)).join('.');
  const view = viewOf({ [name]: '10.0.0.1' }, [instance('web', name, '10.0.0.1')]);
  const response = responderOf(view, { domain: 'example.com' }).respond(
    0,
    dnsQuery('web.service.example.com', 'srv'),
    'tcp',
  );
  expect(summary(response)).toBe('1 1 80 0a000001.addr.example.com');
});
