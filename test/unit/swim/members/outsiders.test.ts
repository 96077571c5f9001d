import { expect, it } from 'vitest';
import { parseCidr } from '../../../../src/agent/config/validate/address.ts';
import { isPublicIp } from '../../../../src/base/public-ip.ts';
import { withCause } from '../../../../src/swim/exchange/joins.ts';
import { inboundRole } from '../../../../src/swim/exchange/stream-roles.ts';
import { OUTSIDER_ERROR, Outsiders } from '../../../../src/swim/members/outsiders.ts';
import { MessageType } from '../../../../src/swim/messages/messages.ts';
import { Keyring } from '../../../../src/wire/keyring.ts';
import { facts } from '../../../support/machines/serf-parts.ts';
import { recordingBench } from '../recording.ts';

const OUTSIDER = { ip: '203.0.113.9', port: 7946 };
const KEY = new Uint8Array(16);

function bench({ config = {}, delegate = {}, own = ['198.51.100.1'] } = {}) {
  const { context, logs } = recordingBench(config, delegate);
  context.effects.publicIps = () => own;
  return { context, logs, outsiders: new Outsiders(context) };
}

it.each([
  ['10.0.0.1 172.31.0.1 192.168.1.1 100.64.0.1 127.0.0.1 169.254.0.1 240.0.0.1 fd00::1 fe80::1 ::1', false],
  ['1.1.1.1 101.0.0.1 172.32.0.1 100.128.0.1 192.169.0.1 24.0.0.1 2001:db8::1 2a00::1', true],
])('classifies %s (public: %s)', (ips, isPublic) => {
  for (const ip of ips.split(' ')) expect(isPublicIp(ip), ip).toBe(isPublic);
});

it('refuses a public source, counts every drop, and logs one per minute', () => {
  const { outsiders, context, logs } = bench();
  for (const now of [0, 1_000, 60_000]) expect(outsiders.refuses(now, OUTSIDER)).toBe(true);
  expect(context.counters.values.get('drop:public-source')).toBe(3);
  expect(logs).toHaveLength(2);
  expect(outsiders.refuses(0, { ip: '192.168.5.5', port: 7946 })).toBe(false);
});

it.each([
  ['the node has a key', { config: { keyring: new Keyring([KEY], KEY) } }],
  ['cidrs_allowed lists it', { config: { cidrsAllowed: ['0.0.0.0/1', '203.0.113.0/24'].map(parseCidr) } }],
  ['a member is expected back there', { delegate: { expectsAt: (ip) => ip === OUTSIDER.ip } }],
  ['the host has no public address', { own: [] }],
  ['the host has a public address only in the other family', { own: ['2001:db8::1'] }],
  ["it is the host's own address", { own: [OUTSIDER.ip] }],
])('accepts a public source if %s', (_title, options) => {
  expect(bench(options).outsiders.refuses(0, OUTSIDER)).toBe(false);
});

it('refuses a public source while a node with a key still accepts plaintext', () => {
  const config = { keyring: new Keyring([KEY], KEY), gossipVerifyIncoming: false };
  expect(bench({ config }).outsiders.refuses(0, OUTSIDER)).toBe(true);
});

it("accepts a member's public address until the member has left", () => {
  const { outsiders, context } = bench();
  const member = context.members.insert({
    ...facts('b', 2),
    addr: Uint8Array.of(203, 0, 113, 9),
    address: OUTSIDER,
  });
  context.members.setStatus(member, 'dead', 0);
  expect(outsiders.refuses(0, OUTSIDER)).toBe(false);
  context.members.setStatus(member, 'left', 0);
  expect(outsiders.refuses(0, OUTSIDER)).toBe(true);
});

it('answers a stream only with the cause, which the joining node recognizes', () => {
  const { outsiders, context } = bench({ config: { enableCompression: false } });
  const written: string[] = [];
  const stream = {
    peer: OUTSIDER,
    write: (bytes) => written.push(Buffer.from(bytes).toString()),
    close() {},
  };
  inboundRole(context, undefined, { outsiders }).message(0, stream, Uint8Array.of(MessageType.pushPull));
  expect(written).toEqual([expect.stringContaining(OUTSIDER_ERROR)]);
  expect(withCause({ code: 'remote-error', text: `remote error: ${OUTSIDER_ERROR}` }).cause).toBe(
    'public-source',
  );
});
