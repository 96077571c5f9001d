import { describe, expect, it } from 'vitest';
import { Counters } from '../../../../../src/base/counters.ts';
import { Flag } from '../../../../../src/features/dns/core/codec.ts';
import type { Transport } from '../../../../../src/features/dns/core/responder.ts';
import {
  dnsQuery,
  instance,
  largeView,
  parseResponse,
  responderOf,
  summary,
  viewOf,
  ZONE,
} from '../../../../support/dns.ts';

const WEB = 'web.service.reeve';
const hex = (text: string): Buffer => Buffer.from(text.replace(/\s/g, ''), 'hex');
const respond = (count: number, query: Uint8Array, transport: Transport = 'udp') =>
  responderOf(largeView(count)).respond(0, query, transport);

describe('a response', () => {
  it('has the bytes of RFC 1035, repeats the case of the question, and copies the RD bit', () => {
    const query = dnsQuery('N1.nOde.reeve', 'a', { id: 0x1234, flags: Flag.recursionDesired });
    expect(responderOf(largeView(2), { ttlSeconds: 5 }).respond(0, query, 'udp')).toEqual(
      hex(
        '1234 8500 0001 0001 0000 0000  024e31 046e4f6465 057265657665 00 0001 0001  c00c 0001 0001 00000005 0004 0a000001',
      ),
    );
  });

  it.each([
    ['x.service.reeve', 'reeve'],
    [WEB, 'reeve'],
    ['9.9.9.10.in-addr.arpa', 'in-addr.arpa'],
  ])('without answers for %s has the SOA record of %s with the TTL', (name, apex) => {
    const { authority, flags } = parseResponse(
      responderOf(largeView(2), { ttlSeconds: 5 }).respond(0, dnsQuery(name, 'aaaa'), 'udp'),
    );
    expect(authority).toMatchObject([{ name: apex, ttl: 5, data: 'SOA n1.node.reeve hostmaster.reeve 5' }]);
    expect(flags & Flag.authoritative).not.toBe(0);
  });

  it('puts each instance first about equally often', () => {
    const responder = responderOf(largeView(3));
    const firsts = Array.from(
      { length: 600 },
      () => parseResponse(responder.respond(0, dnsQuery(WEB), 'udp')).answers[0]?.data,
    );
    for (const ip of ['10.0.0.0', '10.0.0.1', '10.0.0.2'])
      expect(firsts.filter((first) => first === ip).length).toBeGreaterThan(150);
  });

  it('has one additional record for a target with several ports', () => {
    const view = viewOf(
      { n1: '10.0.0.1' },
      [80, 81, 81].map((port) => instance('web', 'n1', '10.0.0.1', { port })),
    );
    const { answers, additional } = parseResponse(responderOf(view).respond(0, dnsQuery(WEB, 'srv'), 'udp'));
    expect([answers.length, additional]).toMatchObject([2, [{ name: 'n1.node.reeve', data: '10.0.0.1' }]]);
  });
});

describe('a large answer', () => {
  it.each([
    [undefined, 'udp', 29],
    [100, 'udp', 29],
    [1_232, 'udp', 74],
    [65_535, 'udp', 509],
    [65_535, 'loopback-udp', 600],
    [512, 'tcp', 600],
  ] as const)('with the EDNS size %s over %s has %i of 600 A records', (udpBytes, transport, count) => {
    const response = parseResponse(respond(600, dnsQuery(WEB, 'a', udpBytes ? { udpBytes } : {}), transport));
    expect(new Set(response.answers.map(({ data }) => data)).size).toBe(count);
    expect(response).toMatchObject({ isTruncated: count < 600, hasEdns: udpBytes !== undefined });
  });

  it('loses additional records before answers, and then has no TC bit', () => {
    const some = parseResponse(respond(13, dnsQuery(WEB, 'srv')));
    expect([some.answers.length, some.additional.length, some.isTruncated]).toEqual([13, 2, false]);
    const none = parseResponse(respond(20, dnsQuery(WEB, 'srv')));
    expect([none.answers.length, none.additional.length, none.isTruncated]).toEqual([14, 0, true]);
  });

  it('has 500 SRV records with all addresses over TCP, also beyond the reach of compression pointers', () => {
    const response = responderOf(largeView(500, 'ip-10-20-30-40.eu-central-1.internal-')).respond(
      0,
      dnsQuery(WEB, 'srv'),
      'tcp',
    );
    const { answers, additional, isTruncated } = parseResponse(response);
    expect([answers.length, isTruncated]).toEqual([500, false]);
    expect(additional.map(({ name }) => name)).toEqual(answers.map(({ data }) => data.split(' ')[3]));
  });

  it('is cut to 64 KiB over TCP', () => {
    const response = respond(2_000, dnsQuery(WEB, 'srv'), 'tcp');
    expect(response?.length).toBeLessThanOrEqual(0xffff);
    expect(parseResponse(response).isTruncated).toBe(true);
  });
});

describe('an unusual message', () => {
  const QUESTION = '057265657665 00 0001 0001';
  const OPT = '00 0029 1000 00000000 0000';

  it.each([
    ['badvers', 'a later EDNS version', dnsQuery(WEB, 'a', { udpBytes: 512, version: 1 })],
    ['notimp', 'an update', dnsQuery('reeve', 'soa', { flags: 5 << 11 })],
    ['refused', 'a zone transfer', dnsQuery('reeve', 'axfr')],
    ['refused', 'an incremental zone transfer', dnsQuery('reeve', 'ixfr')],
    ['refused', 'the class CHAOS', dnsQuery(WEB, 'a', { class: 3 })],
    ['refused', 'the root', hex('0001 0000 0001 0000 0000 0000  00 0002 0001')],
    [
      'refused',
      'a dot inside the last label',
      hex('0001 0000 0001 0000 0000 0000  07 782e7265657665 00 0001 0001'),
    ],
    ['formerr', 'no question', hex('0001 0000 0000 0000 0000 0000')],
    ['formerr', 'two questions', hex(`0001 0000 0002 0000 0000 0000 ${QUESTION} c00c 0001 0001`)],
    ['formerr', 'two OPT records', hex(`0001 0000 0001 0000 0000 0002 ${QUESTION} ${OPT} ${OPT}`)],
    ['formerr', 'an OPT record as an answer', hex(`0001 0000 0001 0001 0000 0000 ${QUESTION} ${OPT}`)],
    [
      'nodata',
      'an unknown EDNS option',
      hex(`0001 0000 0001 0000 0000 0001 ${QUESTION} 00 0029 1000 00000000 0004 fde9 0000`),
    ],
  ])('gets %s for %s', (expected, _title, query) => {
    expect(summary(respond(2, query))).toBe(expected);
  });

  it.each([
    ['drop:dns-response', 'is a response', dnsQuery(WEB, 'a', { flags: Flag.response })],
    ['drop:dns-malformed', 'is empty', hex('')],
    ['drop:dns-malformed', 'ends early', dnsQuery(WEB).subarray(0, -1)],
    ['drop:dns-malformed', 'has trailing bytes', Buffer.concat([dnsQuery(WEB), hex('00')])],
    ['drop:dns-malformed', 'points into its header', hex('0001 0000 0001 0000 0000 0000  c002 0001 0001')],
  ])('is dropped and counted as %s if it %s', (counter, _title, query) => {
    const counters = new Counters();
    expect(responderOf(largeView(2), {}, counters).respond(0, query, 'udp')).toBeUndefined();
    expect([...counters.values]).toEqual([[counter, 1]]);
  });
});

describe('the cache of answers', () => {
  it('is emptied by an update, and gives SERVFAIL only inside the zone while the view is incomplete', () => {
    const responder = responderOf(largeView(1));
    const ask = (name = WEB) => summary(responder.respond(0, dnsQuery(name), 'udp'));
    expect(ask()).toBe('10.0.0.0');
    responder.update(largeView(2), ZONE, true);
    expect(ask()).toBe('10.0.0.0, 10.0.0.1');
    responder.update(largeView(2), ZONE, false);
    expect([ask(), ask('example.com')]).toEqual(['servfail', 'refused']);
  });

  it('keeps the nearest instance for a second, and never keeps the owner of a duty', () => {
    let best = 'm0';
    const responder = responderOf({
      ...largeView(2, 'm'),
      distanceTo: (node) => (node === best ? 1 : 2),
      duties: () => ['vip'],
      ownersOf: () => [best],
    });
    const ask = (now: number) =>
      ['web.nearest.reeve', 'vip.duty.reeve'].map((name) =>
        summary(responder.respond(now, dnsQuery(name), 'udp')),
      );
    expect(ask(0)).toEqual(['10.0.0.0', '10.0.0.0']);
    best = 'm1';
    expect(ask(1)).toEqual(['10.0.0.0', '10.0.0.1']);
    expect(ask(1_000)).toEqual(['10.0.0.1', '10.0.0.1']);
  });
});
