import { expect, it } from 'vitest';
import { parseCidr } from '../../../../src/agent/config/validate/address.ts';
import { automaticAddress } from '../../../../src/runtime/node-options.ts';

const HOST = [
  { name: 'lo', ip: '127.0.0.1', prefix: 8 },
  { name: 'up0', ip: '203.0.113.2', prefix: 24 },
  { name: 'up0', ip: '10.19.0.5', prefix: 16 },
  { name: 'lan0', ip: '10.135.0.2', prefix: 24 },
  { name: 'lan0', ip: 'fd00::abcd', prefix: 64, isTemporary: true },
  { name: 'lan0', ip: 'fd00::2', prefix: 64 },
];

it.each([
  ['the largest private network without a route', undefined, [], '10.19.0.5'],
  ["the route's interface", { interface: 'lan0', peer: '10.200.0.1' }, [], '10.135.0.2'],
  ['a public address for a public peer', { interface: 'up0', peer: '198.51.100.1' }, [], '203.0.113.2'],
  ['a stable IPv6 address for an IPv6 peer', { interface: 'lan0', peer: 'fd00::1' }, [], 'fd00::2'],
  [
    "the peer's subnet if the interface was renamed",
    { interface: 'old0', peer: '10.135.0.1' },
    [],
    '10.135.0.2',
  ],
  ['the usual address while the route is down', { interface: 'wg0', peer: '100.64.0.1' }, [], '10.19.0.5'],
  ['an allowed address despite the route', { interface: 'up0' }, ['10.135.0.0/16'], '10.135.0.2'],
  ['a public address if only its range is allowed', undefined, ['203.0.113.0/24'], '203.0.113.2'],
])('advertises %s', (_title, route, cidrs, expected) => {
  const options = { nodeName: 'a', route, swim: { cidrsAllowed: cidrs.map(parseCidr) } };
  expect(automaticAddress(options, () => HOST)).toBe(expected);
});

it('refuses a public address that no route selects', () => {
  expect(() => automaticAddress({ nodeName: 'a' }, () => HOST.slice(0, 2))).toThrow('no private IP address');
});
