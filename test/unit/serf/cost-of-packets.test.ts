import { afterEach, describe, expect, it, vi } from 'vitest';
import { SerfMembers } from '../../../src/serf/members/table.ts';
import {
  joinCodec,
  leaveCodec,
  type QueryMessage,
  queryCodec,
  queryResponseCodec,
  userEventCodec,
} from '../../../src/serf/messages.ts';
import { World } from '../../../src/sim/world/world.ts';
import { frameUser } from '../../../src/swim/broadcasts/packer.ts';
import { MemberTable } from '../../../src/swim/members/table.ts';
import { encodeAlive, encodeDead, encodePing, encodeSuspect } from '../../../src/swim/messages/messages.ts';
import { addSerf } from '../../support/machines/serf-node.ts';

const STRANGER = { ip: '127.0.0.98', port: 9 };
const ADDR = Uint8Array.of(127, 0, 0, 99);
const FAR = 1n << 62n;
const PACKETS = 500;
/** What timers look at while the packets come. */
const MOST_SEARCHES = 10;

const question = (ltime: QueryMessage['ltime'], relayFactor = 0): Uint8Array => {
  const place = { addr: ADDR, port: 9, sourceNode: 'x', filters: [], flags: 1, payload: null };
  return frameUser(queryCodec.encode({ ...place, ltime, id: 1, relayFactor, timeoutNs: 1e9, name: 'load' }));
};
const alive = (node: string, incarnation: number): Uint8Array =>
  encodeAlive({
    ...{ node, incarnation, addr: ADDR, port: 9 },
    ...{ meta: Uint8Array.of(0xff, 0x80), vsn: Uint8Array.of(1, 5, 2, 2, 5, 5) },
  });
const event = (ltime: QueryMessage['ltime'], name: string): Uint8Array =>
  frameUser(userEventCodec.encode({ ltime, name, payload: null, coalesce: false }));

const KINDS: Readonly<Record<string, (i: number) => Uint8Array>> = {
  'members that come': (i) => alive(`new${i}`, 1),
  'members that come and go': (i) =>
    i % 2 === 0 ? alive('one', i) : encodeDead({ node: 'one', incarnation: i, from: 'one' }),
  'names that others have': (i) => alive('m1', i),
  'our own name': (i) => alive('self', i),
  suspicions: (i) => encodeSuspect({ node: 'm1', incarnation: i, from: `m${i % 9}` }),
  pings: (seqNo) => encodePing({ seqNo, node: '', sourceAddr: ADDR, sourcePort: 9, sourceNode: 'x' }),
  events: (i) => event(i, 'a'),
  'events from far ahead': () => event(FAR, 'a'),
  queries: (i) => question(i),
  'queries to be relayed': (i) => question(i, 3),
  'queries from far ahead': () => question(FAR),
  answers: (i) =>
    frameUser(queryResponseCodec.encode({ ltime: i, id: i, from: 'x', flags: 0, payload: null })),
  leaves: (ltime) => frameUser(leaveCodec.encode({ ltime, node: 'm1', prune: false })),
  'leaves from far ahead': () => frameUser(leaveCodec.encode({ ltime: FAR, node: 'm1', prune: false })),
  joins: (ltime) => frameUser(joinCodec.encode({ ltime, node: 'm1' })),
};

afterEach(() => void vi.restoreAllMocks());

describe('a flood of packets does not cause a scan of all members per packet:', () => {
  it.each(Object.keys(KINDS))('%s', (kind) => {
    const world = new World(1);
    const { run, serf } = addSerf(world, 'self', 1);
    const send = (bytes: Uint8Array): unknown => run((now) => serf.datagram(now, STRANGER, bytes));
    for (let i = 0; i < 10; i += 1) send(alive(`m${i}`, 1));
    const searches = [
      vi.spyOn(MemberTable.prototype, 'values'),
      vi.spyOn(MemberTable.prototype, 'each'),
      vi.spyOn(SerfMembers.prototype, 'values'),
      vi.spyOn(SerfMembers.prototype, 'eachLTime'),
    ];
    for (let i = 1; i <= PACKETS; i += 1) send(KINDS[kind]!(i));
    const count = searches.reduce((sum, { mock }) => sum + mock.calls.length, 0);
    expect(count).toBeLessThanOrEqual(MOST_SEARCHES);
  });
});
