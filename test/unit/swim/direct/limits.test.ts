import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../src/base/random.ts';
import { Acceptor } from '../../../../src/swim/direct/acceptor.ts';
import { checkFrame } from '../../../../src/swim/direct/admission.ts';
import { Connection } from '../../../../src/swim/direct/connection.ts';
import { Connector } from '../../../../src/swim/direct/connector.ts';
import { decodeFrame, FrameType, frameInPing, Refusal } from '../../../../src/swim/direct/frames.ts';
import { Peers } from '../../../../src/swim/direct/peers.ts';
import {
  type DirectRecord,
  encodeCount,
  RecordCodec,
  RecordType,
} from '../../../../src/swim/direct/records.ts';
import { Requests } from '../../../../src/swim/direct/requests.ts';
import type { Streams } from '../../../../src/swim/exchange/streams.ts';
import { sealPacket } from '../../../../src/wire/envelope.ts';
import { request, serve, threeNodes } from '../../../support/machines/direct-cluster.ts';
import { THERE } from '../../../support/machines/lone-swim.ts';
import { envelope } from '../../../vectors/load.ts';
import { swimBench } from '../context.ts';

const KIB = 1_024;
const MIB = KIB * KIB;
const NONCE = new Uint8Array(12);
const IGNORED = { data() {}, ended() {}, failed() {} };

describe('a record', () => {
  const read = (bytes: Uint8Array) => () => [
    ...new RecordCodec(envelope(), seededRandom(1), { local: NONCE, remote: NONCE }).open(bytes),
  ];

  it.each([19, 65_664])('of %i bytes is awaited', (length) => {
    expect(read(encodeCount(length))()).toEqual([]);
  });

  it.each([0, 18, 65_665, 2 ** 32 - 1])('of %i bytes is refused as soon as it is announced', (length) => {
    expect(read(encodeCount(length))).toThrow(`a record has the invalid length ${length}`);
  });

  it('is refused if only its checksum makes it as long as a header', () => {
    const sealed = (length: number) => {
      const packet = sealPacket(
        Buffer.alloc(length).fill(RecordType.end, 0, 1),
        envelope(),
        { crc: true },
        seededRandom(1),
      );
      return Buffer.concat([encodeCount(packet.length), packet]);
    };
    expect(read(sealed(19))()).toMatchObject([{ type: RecordType.end }]);
    expect(read(sealed(18))).toThrow('a record belongs to another connection');
  });
});

describe('a connection', () => {
  function connected() {
    const sent: DirectRecord[] = [];
    const errors: string[] = [];
    const link = { send: (_now: number, record: DirectRecord) => void sent.push(record), close() {} };
    const connection = new Connection(0, swimBench().context, 'b', link, () => ({
      ...IGNORED,
      failed: (_now, error) => void errors.push(error.message),
    }));
    const receive = (type: number, body: Uint8Array) => connection.receive(0, { type, body });
    return { connection, sent, errors, receive };
  }

  it('accepts unread data up to its window, and refuses one byte more', () => {
    const { receive } = connected();
    for (let i = 0; i < 4; i += 1) receive(RecordType.data, new Uint8Array(64 * KIB));
    expect(() => receive(RecordType.data, new Uint8Array(1))).toThrow('exceeds the flow control window');
  });

  it('refuses an empty data record', () => {
    expect(() => connected().receive(RecordType.data, new Uint8Array(0))).toThrow('a data record is empty');
  });

  it('accepts credit for what it has sent, and refuses one byte more', () => {
    const { connection, receive } = connected();
    connection.send(0, new Uint8Array(10));
    receive(RecordType.credit, encodeCount(10));
    expect(() => receive(RecordType.credit, encodeCount(1))).toThrow('more flow control credit');
  });

  it('sends one window of a large body, in records that the peer accepts', () => {
    const { connection, sent } = connected();
    connection.send(0, new Uint8Array(256 * KIB + 1));
    expect(sent.map(({ body }) => body.length / KIB)).toEqual([64, 64, 64, 64]);
  });

  it.each([1_024, 1_025])('sends and reports 1024 bytes of an abort reason of %i', (length) => {
    const [sender, receiver] = [connected(), connected()];
    sender.connection.abort(0, 'x'.repeat(length));
    expect(sender.sent.map(({ body }) => body.length)).toEqual([1_024]);
    receiver.receive(RecordType.abort, Buffer.alloc(length, 'x'));
    expect(receiver.errors).toEqual([`'b' aborted the exchange: "${'x'.repeat(1_024)}"`]);
  });
});

describe('an incoming request', () => {
  function acceptor() {
    const { context } = swimBench();
    const accepting = new Acceptor(context);
    new Requests(context, {} as Connector, accepting).serve('t', () => {});
    return { context, admit: (size = 0) => accepting.admit({ from: 'b', topic: 't', size }) };
  }

  it('is refused if the name of its sender is longer than that of any member', () => {
    const check = (length: number) => () => {
      const fields = { type: FrameType.request, from: 'b'.repeat(length), to: 'a', nonce: NONCE };
      checkFrame(swimBench().context.config, THERE, decodeFrame(frameInPing(fields, '', 0)));
    };
    expect(check(1_024)).not.toThrow();
    expect(check(1_025)).toThrow('invalid sender');
  });

  it('is refused if it announces more than 2 MiB', () => {
    const { admit } = acceptor();
    expect([admit(2 * MIB), admit(2 * MIB + 1)]).toMatchObject([{ member: 'b' }, Refusal.size]);
  });

  it('is refused as busy while 128 are open, until one of them ends', () => {
    const { admit } = acceptor();
    const last = Array.from({ length: 128 }, () => admit()).at(-1);
    expect([last, admit()]).toMatchObject([{ member: 'b' }, Refusal.busy]);
    if (typeof last === 'object') last.release(0);
    expect(admit()).toMatchObject({ member: 'b' });
  });

  it('takes no more memory than it has announced', () => {
    const { world, a, b } = threeNodes({ keys: [] });
    const allocated: number[] = [];
    serve(b, (_now, _from, payload) => allocated.push(payload.buffer.byteLength));
    request(a, 'b', new Uint8Array(64 * KIB + 1));
    world.run(100);
    expect(allocated).toEqual([64 * KIB + 1]);
  });

  it('is aborted after ten minutes', () => {
    const { context, runUntil } = swimBench({ tcpTimeoutMs: 1e9 });
    const accepting = new Acceptor(context);
    new Requests(context, {} as Connector, accepting).serve('t', () => {});
    const endpoint = accepting.admit({ from: 'b', topic: 't', size: 1 });
    if (typeof endpoint === 'number') throw new Error('refused');
    const connection = new Connection(0, context, 'b', { send() {}, close() {} }, endpoint.established);
    connection.start(0);
    runUntil(599_999);
    expect(connection.isClosed).toBe(false);
    runUntil(600_000);
    expect(connection.isClosed).toBe(true);
  });

  it('is refused if its body is longer than announced', () => {
    const { context, admit } = acceptor();
    const endpoint = admit(10);
    if (typeof endpoint === 'number') throw new Error('refused');
    const connection = new Connection(0, context, 'b', { send() {}, close() {} }, endpoint.established);
    const receive = (length: number) =>
      connection.receive(0, { type: RecordType.data, body: new Uint8Array(length) });
    receive(10);
    expect(() => receive(1)).toThrow('the body exceeds 10 bytes');
  });
});

describe('an outgoing request', () => {
  it('fails if the peer replies with more than 2 MiB', () => {
    const { context } = swimBench();
    let connection: Connection | undefined;
    const open: Connector['open'] = (now, call) => {
      connection = new Connection(now, context, 'b', { send() {}, close() {} }, call.established);
      return () => {};
    };
    const requests = new Requests(context, { open } as Connector, new Acceptor(context));
    requests.send(0, { member: 'b', topic: 't', payload: NONCE, timeoutMs: 1_000 }, () => {});
    const receive = (length: number) =>
      connection?.receive(0, { type: RecordType.data, body: new Uint8Array(length) });
    for (let i = 0; i < 32; i += 1) receive(64 * KIB);
    expect(() => receive(1)).toThrow('the body exceeds 2097152 bytes');
  });

  it('is aborted if the handler replies with more than 2 MiB', () => {
    const { world, a, b } = threeNodes({ keys: [] });
    serve(b, (now, _from, _payload, respond) => respond(now, new Uint8Array(2 * MIB + 1)));
    const results = request(a, 'b', '');
    world.run(100);
    expect(results).toEqual(['ERR_DIRECT_ABORTED']);
  });

  function dialler() {
    const { context, add, runUntil } = swimBench({ tcpTimeoutMs: 1e9 });
    const dialled: unknown[] = [];
    const streams = { open: (to: unknown) => dialled.push(to), abandon() {} } as unknown as Streams;
    const accepting = new Acceptor(context);
    const connector = new Connector(context, streams, new Peers(context, undefined), accepting);
    const requests = new Requests(context, connector, accepting);
    const failed: number[] = [];
    const send = (member: string, timeoutMs = 1_000) =>
      requests.send(0, { member, topic: 't', payload: NONCE, timeoutMs }, (at) => void failed.push(at));
    return { add, runUntil, dialled, failed, send };
  }

  it('waits while 48 are open, until one of them ends', () => {
    const { add, runUntil, dialled, send } = dialler();
    const [cancel] = add(49, 'alive').map((member) => send(member));
    runUntil(0);
    expect(dialled).toHaveLength(48);
    cancel?.(0);
    runUntil(0);
    expect(dialled).toHaveLength(49);
  });

  it.each([8, 9])('opens 8 connections for %i requests to one member', (count) => {
    const { add, runUntil, dialled, send } = dialler();
    add(1, 'alive');
    for (let i = 0; i < count; i += 1) send('alive0');
    runUntil(0);
    expect(dialled).toHaveLength(8);
  });

  it.each([600_000, 600_001])('with a timeout of %i ms gives up after ten minutes', (timeoutMs) => {
    const { add, runUntil, failed, send } = dialler();
    for (const member of add(1, 'alive')) send(member, timeoutMs);
    runUntil(700_000);
    expect(failed).toEqual([600_000]);
  });
});

it.each([
  [4_096, true],
  [4_097, false],
])('after messages from %i peers, the first peer is still known: %s', (count, isKnown) => {
  const peers = new Peers(swimBench().context, undefined);
  for (let i = 0; i < count; i += 1) peers.use(`p${i}`).source = THERE;
  expect([peers.addressOf('p0'), peers.addressOf('p1')]).toEqual([isKnown ? THERE : undefined, THERE]);
});
