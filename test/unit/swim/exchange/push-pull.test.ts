import { expect, it, vi } from 'vitest';
import { ipBytes } from '../../../../src/base/address.ts';
import { StateExchange } from '../../../../src/swim/exchange/push-pull.ts';
import { STATE_NUMBERS } from '../../../../src/swim/exchange/state-codec.ts';
import { facts } from '../../../support/machines/serf-parts.ts';
import { membershipBench } from '../members/node.ts';

const [HOST, OTHER, NAT, LOOPBACK] = ['10.0.0.2', '10.0.0.3', '10.0.0.9', '127.0.0.1'];

function entry(name: string, ip: string, port = 7946, state: number = STATE_NUMBERS.alive) {
  return {
    facts: { ...facts(name), addr: ipBytes(ip)!, port, address: { ip, port } },
    incarnation: 5,
    state,
  };
}

const [B, C] = [entry('b', HOST), entry('c', OTHER)];

/** Merges a state from `ip` that lists only members that this node has purged. */
function merge(members: (typeof B)[], ip: string, isAsked = false) {
  const mergeRemoteState = vi.fn();
  const { context, membership, take } = membershipBench({}, { mergeRemoteState });
  const names = members.map(({ facts }) => facts.name);
  for (const name of names) context.members.rememberPurged(name, 5);
  const from = { address: { ip, port: isAsked ? 7946 : 40_000 }, isAsked };
  new StateExchange(context, membership).merge(0, { members, userState: Uint8Array.of(1) }, false, from);
  return {
    accepted: names.filter((name) => context.members.get(name)?.status === 'alive'),
    unverified: mergeRemoteState.mock.calls[0].at(-2),
    askedToOutbid: take('suspect').map(({ node }) => node),
  };
}

it.each([
  ['the only alive member, behind NAT', [B, entry('c', OTHER, 7946, STATE_NUMBERS.left)], NAT, false, ['b']],
  ['an unlisted address', [B, C], NAT, false, []],
  ['a host with one agent', [C, B], HOST, false, ['b']],
  ['a host with two agents', [entry('c', HOST, 7947), B], HOST, false, []],
  ['the dialled agent of two on a host', [entry('c', HOST, 7947), B], HOST, true, ['b']],
  ['any loopback agent', [C, entry('b', LOOPBACK)], LOOPBACK, false, []],
  ['a dialled loopback agent', [C, entry('b', LOOPBACK)], LOOPBACK, true, ['b']],
])(
  'accepts only a certain sender without a ping, in a state from %s',
  (_, members, ip, isAsked, expected) => {
    expect(merge(members, ip, isAsked).accepted).toEqual(expected);
  },
);

it('reports the unverified members to the Serf layer as suspects', () => {
  expect(merge([B, C], HOST).unverified).toEqual(['c']);
});

it('reports a member as unverified if the claim is older than its departure', () => {
  expect(merge([B, { ...C, incarnation: 3 }], HOST).unverified).toEqual(['c']);
});

it('asks the sender for a higher incarnation only if it has restarted, and so lists no peers', () => {
  expect([[B], [B, C]].map((members) => merge(members, HOST).askedToOutbid)).toEqual([['b'], []]);
});
