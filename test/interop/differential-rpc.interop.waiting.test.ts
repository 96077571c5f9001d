import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { stopAll } from '../support/agents.ts';
import { describeWithSerf } from '../support/interop.ts';
import { until } from '../support/until.ts';
import {
  connected,
  conversation,
  expectSame,
  killTwins,
  sendQuery,
  startTwins,
  stranger,
  type Twins,
} from './differential.ts';
import { type Body, field, type Heard, isRecord, RawRpc, request, value } from './raw-rpc.ts';

/**
 * What stays out because ours differs on purpose: bytes as a text, floats as integers and an empty array for tags
 * (taken), structs as arrays (refused), headers without a command (refused, or skipped when they are a stray body), bad
 * member filters (answered).
 */

let twins: Twins;
const same = (script: (ip: string) => Promise<unknown>): Promise<unknown> => expectSame(twins, script);
const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');
const bytes = (length: number): Buffer => Buffer.alloc(length, 'x');
/** A query with this timeout sends no `done` record during its test. */
const LONG_TIMEOUT_NS = 60_000_000_000n;
/** @param over `Timeout` as bigint: larger numbers would travel as floats, which real agents refuse */
const query = (seq: number, over: Body): Buffer =>
  request('query', seq, {
    FilterNodes: null,
    FilterTags: null,
    RequestAck: false,
    RelayFactor: 0,
    Timeout: 2_000_000_000n,
    Name: 'q',
    Payload: null,
    ...over,
  });

/** Sends the query on its own connection, and returns everything up to its end. */
function queried(over: Body): (ip: string) => Promise<Heard[]> {
  return async (ip) => {
    const client = await connected(ip);
    await sendQuery(client, query(5, over));
    const heard = await client.untilQueryEnds();
    client.close();
    return heard;
  };
}

/** Matches once `count` streamed events or queries have arrived. */
const hasEvents =
  (count: number) =>
  (heard: readonly Heard[]): boolean =>
    heard.filter((item) => field(item, 'Event') !== undefined).length >= count;

/** Records without the times of this agent's own clocks. */
function untimed(heard: readonly Heard[]): Heard[] {
  return heard.map((item) =>
    item !== null && typeof item === 'object' && 'LTime' in item ? { ...item, LTime: 0 } : item,
  );
}

afterAll(stopAll);

describeWithSerf('RPC, the same bytes to a real agent and to ours', () => {
  beforeAll(async () => {
    twins = await startTwins(['127.98.11.', '127.98.12.'], ['-tag', 'role=web', '-tag', 'dc=eu-1']);
  });
  afterAll(() => killTwins(twins));

  describe('session', () => {
    const again = request('handshake', 2, { Version: 1 });

    it.each<[string, Buffer[]]>([
      ['a command', [request('members', 1)]],
      ['auth', [request('auth', 1, { AuthKey: '' })]],
      ['an unknown command', [request('bogus', 1)]],
      ['no MessagePack at all', [Buffer.from('GET / HTTP/1.0\r\n\r\n')]],
      ['version 0, then a good one', [request('handshake', 1, { Version: 0 }), again]],
      ['version -1, then a good one', [request('handshake', 1, { Version: -1 }), again]],
      ['a version beyond 32 bits', [request('handshake', 1, { Version: 2 ** 31 })]],
      ['a version of text', [request('handshake', 1, { Version: '1' })]],
      [
        'a version in 64 bits',
        [Buffer.concat([request('handshake', 1), hex('81a756657273696f6ecf0000000000000001')])],
      ],
      ['a handshake with a nil body', [Buffer.concat([request('handshake', 1), hex('c0')]), again]],
      ['a handshake with an empty body', [Buffer.concat([request('handshake', 1), hex('80')]), again]],
      ['a handshake with a number for a body', [Buffer.concat([request('handshake', 1), hex('05')])]],
    ])('begun with %s', async (_, requests) => {
      await same(stranger(...requests));
    });

    it.each<[string, Buffer[]]>([
      [
        'repeated handshakes, good and bad',
        [request('handshake', 3, { Version: 1 }), request('handshake', 4, { Version: 7 })],
      ],
      ['an unknown command', [request('bogus', 9)]],
      ['a nil header', [hex('c0')]],
      ['a number for a header', [hex('05')]],
      ['a text for a header', [hex('a568656c6c6f')]],
      ['the byte no value starts with', [hex('c1')]],
      [
        'fields nobody knows',
        [
          Buffer.concat([
            value({ Command: 'stop', Extra: { a: [1, { b: null }] }, Seq: 8 }),
            value({ Stop: 4, More: 'x' }),
          ]),
        ],
      ],
      ['Seq 0', [request('stop', 0, { Stop: 1 })]],
      [
        'the largest Seq',
        [Buffer.concat([hex('82a7436f6d6d616e64a473746f70a3536571cfffffffffffffffff'), value({ Stop: 1 })])],
      ],
      [
        'a Seq beyond 2^53',
        [Buffer.concat([hex('82a7436f6d6d616e64a473746f70a3536571cf0020000000000001'), value({ Stop: 1 })])],
      ],
      [
        'a signed Seq',
        [Buffer.concat([hex('82a7436f6d6d616e64a473746f70a3536571d30000000000000005'), value({ Stop: 1 })])],
      ],
      [
        'a negative Seq',
        [Buffer.concat([hex('82a7436f6d6d616e64a473746f70a3536571ff'), value({ Stop: 1 })])],
      ],
      ['a Seq of text', [value({ Command: 'members', Seq: 'x' })]],
      [
        'stop of what is not there, and of a negative number',
        [request('stop', 1, { Stop: 77 }), request('stop', 2, { Stop: -1 })],
      ],
      [
        'key-less auth, right and wrong',
        [
          request('auth', 1, { AuthKey: '' }),
          request('auth', 2, { AuthKey: 'x' }),
          request('members-filtered', 3, { Name: 'zz' }),
        ],
      ],
    ])('%s', async (_, requests) => {
      await same(conversation(...requests));
    });

    const pipeline = Buffer.concat([
      request('handshake', 1, { Version: 1 }),
      request('stop', 2, { Stop: 1 }),
      request('members-filtered', 3, { Name: 'zz', Status: '', Tags: {} }),
      request('stream', 4, { Type: 'query' }),
      request('stop', 5, { Stop: 4 }),
      request('event', 6, { Name: 'p', Payload: null, Coalesce: false }),
    ]);

    it('many requests in one packet', async () => {
      await same(stranger(pipeline));
    });

    it('one byte at a time', async () => {
      await same(async (ip) => {
        const client = await RawRpc.open(ip);
        await client.trickle(pipeline);
        const heard = await client.fenced();
        client.close();
        return heard;
      });
    });
  });

  describe('members-filtered', () => {
    it.each<Body>([
      {},
      { Tags: null, Status: null, Name: null },
      { Name: 'a' },
      { Name: 'node-a' },
      { Name: 'node|x' },
      { Name: 'x|a' },
      { Name: 'x|y' },
      { Name: '(x|node-a)' },
      { Name: '(?i)NODE-A' },
      { Name: '[[:alpha:]]+-a' },
      { Name: '(?P<x>node)-a' },
      { Name: 'node-a\\z' },
      { Name: 'node-a\n' },
      { Name: '^node-a$' },
      { Status: 'ali|x' },
      { Status: 'left|failed' },
      { Tags: { role: 'we' } },
      { Tags: { role: 'web', dc: 'eu.*' } },
      { Tags: { role: '' } },
      { Tags: { none: '' } },
      { Tags: { none: '.+' } },
      { Tags: 'x' },
      { Name: `(${Array.from({ length: 300 }, (_, i) => `web-${i}`).join('|')}|node-a)` },
    ])('%j', async (filter) => {
      await same(conversation(request('members-filtered', 3, filter)));
    });
  });

  describe('event', () => {
    it.each<[string, Body]>([
      ['payload as text', { Name: 'k', Payload: 'text' }],
      ['nothing', {}],
      ['nil everywhere', { Name: null, Payload: null, Coalesce: null }],
      ['payload as an array', { Name: 'k', Payload: [1, 2, 3] }],
      ['payload as a number', { Name: 'k', Payload: 5 }],
      ['flag 0', { Name: 'k', Coalesce: 0 }],
      ['flag 1', { Name: 'k', Coalesce: 1 }],
      ['flag 2', { Name: 'k', Coalesce: 2 }],
    ])('body with %s', async (_, body) => {
      await same(conversation(request('event', 1, body)));
    });

    it('every size around both limits, with names of either header width', async () => {
      const sizes: [string, number][] = [];
      for (const [name, from, to] of [
        ['abc', 474, 484],
        ['abc', 508, 511],
        ['n'.repeat(31), 444, 456],
        ['n'.repeat(32), 444, 456],
      ] as const) {
        for (let size = from; size <= to; size += 1) sizes.push([name, size]);
      }
      const heard = await same(
        conversation(...sizes.map(([Name, size]) => request('event', size, { Name, Payload: bytes(size) }))),
      );
      const texts = new Set((heard as { Error: string }[][]).map(([answer]) => answer?.Error));
      expect(texts).toEqual(
        new Set([
          '',
          'user event exceeds configured limit of 512 bytes before encoding',
          'encoded user event exceeds configured limit of 512 bytes after encoding',
        ]),
      );
    });
  });

  describe('tags', () => {
    it('set, replaced, deleted, both at once, empty, nil and refused ones', async () => {
      const members = request('members', 2);
      await same(
        conversation(
          request('tags', 1, { Tags: { a: '1', b: '2' }, DeleteTags: [] }),
          request('tags', 1, { Tags: { a: '3' }, DeleteTags: ['a', 'b', 'none'] }),
          members,
          request('tags', 1, { Tags: { big: 'x'.repeat(600) }, DeleteTags: null }),
          members,
          request('tags', 1, { Tags: { '': 'empty', nil: null } }),
          members,
          request('tags', 1, { DeleteTags: ['', 'a', null, 'nil'] }),
          request('tags', 1, {}),
          members,
        ),
      );
    });

    it('up to the last byte of the limit', async () => {
      const sizes = [504, 505, 506, 507, 508];
      const clear = request('tags', 1, { Tags: { role: 'web', dc: 'eu-1' }, DeleteTags: ['k'] });
      const fill = sizes.map((size) =>
        request('tags', size, { Tags: { k: 'x'.repeat(size) }, DeleteTags: ['role', 'dc'] }),
      );
      await same(conversation(...fill, clear));
    });
  });

  it.each(['event', 'tags', 'stream', 'stop', 'join', 'query', 'get-coordinate'])(
    'an empty array for the body of %s is a body without fields',
    async (command) => {
      await same(conversation(Buffer.concat([request(command, 1), hex('90')])));
    },
  );

  it('an empty map for a list or for bytes', async () => {
    await same(
      conversation(
        request('tags', 1, { DeleteTags: {} }),
        query(2, { FilterNodes: {}, Timeout: LONG_TIMEOUT_NS }),
        request('join', 3, { Existing: {} }),
        request('event', 4, { Name: 'x', Payload: {} }),
      ),
    );
  });

  it('three hundred queries and a hundred streams on one connection', async () => {
    await same(async (ip) => {
      const client = await connected(ip);
      for (let seq = 1; seq <= 300; seq += 1) client.send(query(seq, { Timeout: 1_500_000_000n }));
      for (let seq = 301; seq <= 400; seq += 1) client.send(request('stream', seq, { Type: 'user:none' }));
      await client.received((heard) => heard.filter(isRecord('done')).length >= 300);
      const heard = await client.untilQueryEnds();
      client.close();
      const isDone = isRecord('done');
      // Each record follows a header, and records may arrive between the answers.
      const answers = heard.filter((item, i) => !isDone(item) && !isDone(heard[i + 1]));
      expect(answers).toHaveLength(400);
      return [answers, heard.filter(isDone).length];
    });
  });

  describe('join and force-leave', () => {
    it.each<[string, Body]>([
      ['no address', { Existing: [], Replay: false }],
      ['nil', { Existing: null }],
      ['nothing', {}],
      ['a port that is too large', { Existing: ['127.98.200.1:99999'] }],
      ['a port that is no number', { Existing: ['127.98.200.1:abc'] }],
      ['a negative port', { Existing: ['127.98.200.1:-1'] }],
      ['an empty text', { Existing: [''] }],
      ['nil for an address', { Existing: [null] }],
      ['an open bracket', { Existing: ['[::1'] }],
      ['a name without an address', { Existing: ['x/'] }],
      ['a text for the list', { Existing: '127.98.200.1' }],
    ])('join with %s', async (_, body) => {
      await same(conversation(request('join', 1, body), request('members-filtered', 2, { Name: 'zz' })));
    });

    it('an unanswered join: the error message, followed by a body', async () => {
      const outcome = await same(async (ip) => {
        const heard = await conversation(
          request('join', 1, { Existing: ['127.98.200.1', 'x/127.98.200.2:7999'], Replay: true }),
        )(ip);
        // 0.9.4 names only the host, later agents also the port.
        return JSON.parse(
          JSON.stringify(heard).replace(/Failed to join ([\d.]+):\d+:/g, 'Failed to join $1:'),
        );
      });
      expect(outcome).toEqual([
        [
          {
            Error:
              '2 errors occurred:\n\t* Failed to join 127.98.200.1: dial tcp 127.98.200.1:7946: connect: connection refused\n' +
              '\t* Failed to join 127.98.200.2: dial tcp 127.98.200.2:7999: connect: connection refused\n\n',
            Seq: 1,
          },
          { Num: 0 },
        ],
      ]);
    });

    it('force-leave of an unknown name, an empty name, no name, and the agent itself', async () => {
      await same(
        conversation(
          request('force-leave', 1, { Node: 'nobody', Prune: false }),
          request('force-leave', 2, { Node: 'nobody', Prune: true }),
          request('force-leave', 3, { Node: '' }),
          request('force-leave', 4, {}),
          request('force-leave', 5, { Node: 'node-a' }),
          request('members', 6),
        ),
      );
    });
  });

  describe('streams', () => {
    it.each([
      'user:a:b',
      'user:',
      'query:x',
      'member-reap,member-failed,member-leave',
      'member-join, user',
      'User',
      ' user',
      'bogus',
      ',',
      'user,',
      'member-join:x',
      '*,bogus',
      '*:x',
    ])('filter "%s"', async (Type) => {
      await same(conversation(request('stream', 1, { Type })));
    });

    it('a Seq that streams already, also with a bad filter, and again after stop', async () => {
      const stream = request('stream', 1, { Type: 'query:none' });
      await same(
        conversation(
          stream,
          stream,
          request('stream', 1, { Type: 'bad' }),
          request('stop', 2, { Stop: 1 }),
          stream,
        ),
      );
    });

    it('an event reaches a stream once, with an empty payload as nil', async () => {
      await same(async (ip) => {
        const client = await connected(ip);
        client.send(request('stream', 1, { Type: 'user,user:mine' }));
        await client.fenced();
        const other = await connected(ip);
        for (const Payload of [null, Buffer.alloc(0), Buffer.from([0, 255])]) {
          await other.ask('event', { Name: 'mine', Payload, Coalesce: false });
        }
        // Events are streamed in order, so a duplicate would arrive before this one.
        await other.ask('event', { Name: 'last', Payload: null, Coalesce: false });
        await client.received((heard) => heard.some((item) => field(item, 'Name') === 'last'));
        const heard = untimed(await client.fenced());
        client.close();
        other.close();
        return heard;
      });
    });

    it('coalescing keeps the last of a name', async () => {
      await same(async (ip) => {
        const client = await connected(ip);
        client.send(request('stream', 1, { Type: 'user:co' }));
        await client.fenced();
        const events = ['1', '2', '3'].map((text) =>
          request('event', 2, { Name: 'co', Payload: Buffer.from(text), Coalesce: true }),
        );
        client.send(Buffer.concat(events));
        await client.received(hasEvents(1));
        const heard = untimed(await client.fenced());
        client.close();
        return heard;
      });
    });

    it('monitor: levels, a second one, and stop', async () => {
      const isLog = (item: Heard): boolean => field(item, 'Log') !== undefined;
      /** The Seq of each monitor that sent a log line. */
      const logging = (heard: readonly Heard[]): unknown[] => [
        ...new Set(heard.filter((_, i) => isLog(heard[i + 1])).map((header) => field(header, 'Seq'))),
      ];
      const outcome = await same(async (ip) => {
        const client = await connected(ip);
        const heard: Heard[] = [];
        for (const bytesOut of [
          request('monitor', 1, { LogLevel: 'zzz' }),
          request('monitor', 2, { LogLevel: 'DeBuG' }),
          request('monitor', 3, { LogLevel: 'ERR' }),
          request('monitor', 3, { LogLevel: 'bad' }),
          request('stop', 4, { Stop: 2 }),
          request('monitor', 5, { LogLevel: 'debug' }),
          request('stop', 6, { Stop: 5 }),
          request('monitor', 7, { LogLevel: '' }),
          request('monitor', 7, { LogLevel: ' info' }),
        ]) {
          client.send(bytesOut);
          heard.push(...(await client.fenced()));
          // An accepted monitor sends the backlog, which must arrive before the monitor is stopped.
          for (const seq of [2, 5].filter((one) => heard.some((item) => field(item, 'Seq') === one))) {
            await client.received((more) => logging([...heard, ...more]).includes(seq));
          }
        }
        await conversation(request('event', 1, { Name: 'after-stop', Coalesce: false }))(ip);
        const agent = ip === twins.real.ip ? twins.real : twins.ours;
        await until('the event to be logged', () => agent.logs().includes('user-event: after-stop'));
        heard.push(...(await client.fenced()));
        client.close();
        expect(JSON.stringify(heard)).not.toContain('after-stop');
        const answers = heard.filter((item, i) => !isLog(item) && !isLog(heard[i + 1]));
        return { answers, logging: logging(heard) };
      });
      expect(outcome).toMatchObject({ logging: [2, 5] });
    });
  });

  describe('query', () => {
    it.concurrent.each<[string, Body]>([
      ['an ack', { RequestAck: true }],
      ['a ping', { Name: '_serf_ping', RequestAck: true }],
      ['a ping with a payload', { Name: '_serf_ping', Payload: Buffer.from('x') }],
      ['an internal name', { Name: '_serf_conflict' }],
      ['a node filter that misses', { RequestAck: true, FilterNodes: ['other'] }],
      ['a node filter that hits', { RequestAck: true, FilterNodes: ['other', 'node-a'] }],
      ['a tag searched', { RequestAck: true, FilterTags: { role: 'e' } }],
      ['a tag anchored', { RequestAck: true, FilterTags: { role: '^e$' } }],
      ['a bad expression', { RequestAck: true, FilterTags: { role: '(' } }],
      ['a missing tag that may be empty', { RequestAck: true, FilterTags: { none: '' } }],
      ['a missing tag that may not', { RequestAck: true, FilterTags: { none: '.+' } }],
      ['a relay nobody can be', { RequestAck: true, RelayFactor: 3 }],
      ['too many relays', { RelayFactor: 256 }],
      ['fewer than no relays', { RelayFactor: -1 }],
    ])('with %s', async (_, over) => {
      await same(queried(over));
    });

    it('with an early end, which Serf treats as an unknown field and reeve honors', async () => {
      const ask = async (ip: string): Promise<Heard[]> => {
        const client = await connected(ip);
        client.send(query(5, { Until: 'acks', RequestAck: true, Timeout: 3_600_000_000_000n }));
        await client.received((heard) => heard.some(isRecord('ack')));
        // An early end would arrive before a later query reaches its deadline.
        await queried({ Timeout: 300_000_000n })(ip);
        const heard = await client.fenced();
        client.close();
        return heard;
      };
      const [real, ours] = await Promise.all([ask(twins.real.ip), ask(twins.ours.ip)]);
      const records = (heard: readonly Heard[]): unknown[] =>
        heard.flatMap((item) =>
          item !== null && typeof item === 'object' && 'Type' in item ? item.Type : [],
        );
      expect(real[0]).toEqual({ Error: '', Seq: 5 });
      expect(ours[0]).toEqual(real[0]);
      expect(records(real)).toEqual(['ack']);
      expect(records(ours)).toEqual(['ack', 'done']);
    });

    it('with an early end runs until the deadline on Serf, as it does on reeve without the option', async () => {
      await same(async (ip) => {
        const Until = ip === twins.real.ip ? { Until: 'acks' } : {};
        return untimed(await queried({ ...Until, RequestAck: true })(ip));
      });
    });

    it('a join that requests warnings is accepted by both agents', async () => {
      const join = request('join', 1, { Existing: [], Replay: false, Warn: true });
      await same(conversation(join));
    });

    it('of every size around the limit', async () => {
      const sizes = Array.from({ length: 14 }, (_, i) => 902 + i);
      const heard = await same(
        conversation(...sizes.map((size) => query(size, { Payload: bytes(size), Timeout: LONG_TIMEOUT_NS }))),
      );
      const texts = new Set((heard as { Error: string }[][]).map(([answer]) => answer?.Error));
      expect(texts).toEqual(new Set(['', 'query exceeds limit of 1024 bytes']));
    });

    it('without a timeout is over after the default one', async () => {
      await same(queried({ Timeout: 0 }));
    });

    it('answers: unknown ids, too big, good, repeated, late; each stream has its own id', async () => {
      await same(async (ip) => {
        const answerer = await connected(ip);
        const asker = await connected(ip);
        const heard: unknown[] = [];
        answerer.send(request('stream', 1, { Type: 'query:ask' }));
        await answerer.fenced();
        answerer.send(request('stream', 2, { Type: 'query:ask' }));
        await answerer.fenced();
        asker.send(
          query(5, { Name: 'ask', RequestAck: true, Payload: Buffer.alloc(0), Timeout: 4_000_000_000n }),
        );
        await answerer.received(hasEvents(2));
        await asker.received((records) => records.some(isRecord('ack')));
        const streamed = untimed(await answerer.fenced()).filter((item) => 'ID' in (item as object));
        // Serf serves the two streams concurrently, so their records arrive in either order.
        streamed.sort((a, b) => Number(field(a, 'ID')) - Number(field(b, 'ID')));
        heard.push(streamed, await asker.fenced());
        for (const [client, body] of [
          [answerer, { ID: 99, Payload: null }],
          [asker, { ID: 1, Payload: null }],
          [answerer, { ID: 1, Payload: bytes(1_100) }],
          [answerer, { ID: 1, Payload: Buffer.from('yes') }],
          [answerer, { ID: 1, Payload: Buffer.from('no') }],
          [answerer, { ID: 2, Payload: Buffer.from('no') }],
          [answerer, { ID: 2, Payload: bytes(1_100) }],
        ] as const) {
          heard.push(await client.ask('respond', body));
        }
        heard.push(await asker.untilQueryEnds());
        // The ID has its own timer, which starts later than the timer of the query.
        const late = await until('the ID to expire', async () => {
          const answer = await answerer.ask('respond', { ID: 1, Payload: Buffer.from('late') });
          return !String(field(answer[0], 'Error')).includes('already sent') && answer;
        });
        heard.push(late);
        heard.push(await answerer.ask('respond', {}));
        heard.push(await answerer.ask('respond', { ID: -1 }));
        answerer.close();
        asker.close();
        return heard;
      });
    });

    it.concurrent.each<[string, unknown]>([
      ['nil', null],
      ['empty bytes', Buffer.alloc(0)],
      ['text', 'text'],
    ])('answered with %s', async (Name, Payload) => {
      await same(async (ip) => {
        const answerer = await connected(ip);
        const asker = await connected(ip);
        answerer.send(request('stream', 1, { Type: `query:${Name}` }));
        await answerer.fenced();
        await sendQuery(asker, query(5, { Name, Timeout: 5_000_000_000n }));
        await answerer.received(hasEvents(1));
        await answerer.fenced();
        const answer = await answerer.ask('respond', { ID: 1, Payload });
        const heard = await asker.untilQueryEnds();
        answerer.close();
        asker.close();
        return [answer, heard];
      });
    });

    it('answered with every size around the limit', async () => {
      await same(async (ip) => {
        const answerer = await connected(ip);
        answerer.send(request('stream', 1, { Type: 'query:sized' }));
        await answerer.fenced();
        const asker = await connected(ip);
        asker.send(query(5, { Name: 'sized', Timeout: LONG_TIMEOUT_NS }));
        await answerer.received(hasEvents(1));
        await answerer.fenced();
        const heard: unknown[] = [];
        for (let size = 985; size > 970; size -= 1) {
          answerer.send(request('respond', size, { ID: 1, Payload: bytes(size) }));
          heard.push(await answerer.fenced());
        }
        answerer.close();
        asker.close();
        return heard;
      });
    });
  });

  it('stats have the groups and keys of Serf, and a few more', async () => {
    await same(async (ip) => {
      const client = await connected(ip);
      const [, groups] = (await client.ask('stats')) as [unknown, Record<string, Record<string, string>>];
      client.close();
      const { drops: _, agents: __, ...rest } = groups;
      return Object.entries(rest).map(([group, texts]) => [
        group,
        Object.keys(texts).filter((key) => !['coordinate_resets', 'version'].includes(key)),
      ]);
    });
  });

  it('leave: the answer comes first, then the agent hangs up and ends with 0', async () => {
    await same(async (ip) => {
      const client = await connected(ip);
      client.send(request('leave', 7));
      const heard = await client.untilClosed();
      return [heard, await (ip === twins.real.ip ? twins.real : twins.ours).gone];
    });
  });
});
