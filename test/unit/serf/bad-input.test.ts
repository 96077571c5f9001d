import { describe, expect, it } from 'vitest';
import type { LamportTime } from '../../../src/base/lamport-time.ts';
import {
  joinCodec,
  leaveCodec,
  type QueryMessage,
  queryCodec,
  userEventCodec,
} from '../../../src/serf/messages.ts';
import { encodeFilters } from '../../../src/serf/queries/filter.ts';
import { World } from '../../../src/sim/world/world.ts';
import { frameUser } from '../../../src/swim/broadcasts/packer.ts';
import { addSerf } from '../../support/machines/serf-node.ts';

const FROM = { ip: '127.0.0.99', port: 7946 };

function question(over: Partial<QueryMessage> = {}): QueryMessage {
  return {
    ltime: 5,
    id: 77,
    addr: Uint8Array.of(127, 0, 0, 99),
    port: 7946,
    sourceNode: 'asker',
    filters: [],
    flags: 0,
    relayFactor: 0,
    timeoutNs: 1e9,
    name: 'load',
    payload: null,
    ...over,
  };
}

/** A lone node, and a peer's messages to it. */
function lone() {
  const world = new World(11);
  const node = addSerf(world, 'n1', 1);
  const hear = (message: Uint8Array): void => {
    node.run((now) => node.serf.datagram(now, FROM, frameUser(message)));
    world.run(10);
  };
  return { world, node, hear };
}

describe('queries with a future Lamport time', () => {
  it('are accepted, as in Serf; older queries are then dropped and counted', () => {
    const { node, hear } = lone();
    hear(queryCodec.encode(question({ ltime: 1_000_000 })));
    hear(queryCodec.encode(question({ ltime: 5, name: 'old' })));
    expect(node.queries().map(({ name }) => name)).toEqual(['load']);
    expect(node.serf.counters.get('drop:query-too-old')).toBe(1);
    expect(node.serf.stats().get('query_time')).toBe('1000001');
  });
});

describe('an out-of-range Lamport time', () => {
  const TIMES = [2 ** 40, Number.MAX_SAFE_INTEGER, 2n ** 53n, 2n ** 63n, 2n ** 64n - 1n];
  const MESSAGES = {
    'a leave intent': (ltime: LamportTime) => leaveCodec.encode({ ltime, node: 'n1', prune: true }),
    'a join intent': (ltime: LamportTime) => joinCodec.encode({ ltime, node: 'n1' }),
    'a user event': (ltime: LamportTime) =>
      userEventCodec.encode({ ltime, name: 'far', payload: null, coalesce: false }),
    'a query': (ltime: LamportTime) => queryCodec.encode(question({ ltime })),
  };

  it.each(Object.entries(MESSAGES))(
    'in %s advances no clock, is counted, and is logged with its sender',
    (_what, make) => {
      const { node, hear } = lone();
      const clocks = () =>
        ['member_time', 'event_time', 'query_time'].map((key) => node.serf.stats().get(key));
      const before = clocks();
      for (const time of TIMES) hear(make(time));
      expect(clocks()).toEqual(before);
      expect(node.serf.counters.get('drop:time-far-ahead')).toBe(TIMES.length);
      expect(node.texts().at(-1)).toContain('from 127.0.0.99:7946 has time 18446744073709551615');
      expect([node.userEvents(), node.queries(), node.view()]).toEqual([[], [], ['n1:alive']]);
    },
  );
});

describe('filters with an invalid regular expression', () => {
  it.each(['(', '*', '[z-a]', 'a{2,1}', '(?<=x)y', '\\8'])(
    '%s in a query matches nobody and is counted',
    (expr) => {
      const { node, hear } = lone();
      hear(queryCodec.encode(question({ filters: encodeFilters([], new Map([['role', expr]])) })));
      expect(node.queries()).toEqual([]);
      expect(node.serf.counters.get('drop:query-filter')).toBe(1);
      expect(node.texts().at(-1)).toContain(`failed to compile filter regex (${expr}): `);
    },
  );
});

describe('payloads over the limit', () => {
  const big = new Uint8Array(20_000);

  it('from this node are rejected with an error that names the limit', () => {
    const { node } = lone();
    expect(() => node.ask({ name: 'q', payload: big })).toThrow('query exceeds limit of 1024 bytes');
    expect(() => node.run((now) => node.serf.userEvent(now, 'e', big, false))).toThrow(
      'user event exceeds configured limit of 512 bytes before encoding',
    );
  });

  it('from peers are delivered but not rebroadcast, because they fit in no datagram', () => {
    const { node, hear } = lone();
    hear(queryCodec.encode(question({ payload: big })));
    hear(userEventCodec.encode({ ltime: 1, name: 'far', payload: big, coalesce: false }));
    expect(node.queries()).toHaveLength(1);
    expect(node.userEvents()).toEqual(['far']);
    expect(node.serf.counters.get('drop:broadcast-too-large')).toBe(2);
    expect(node.serf.stats().get('event_queue')).toBe('0');
  });
});
