import { describe, expect, it, vi } from 'vitest';
import type { SwimDelegate } from '../../../../src/swim/delegate.ts';
import {
  encodePing,
  encodeSuspect,
  type IndirectPing,
  type Ping,
} from '../../../../src/swim/messages/messages.ts';
import { Contacts, MAX_CONTACTS, PingResponder } from '../../../../src/swim/probe/pings.ts';
import { SuspectPings } from '../../../../src/swim/probe/suspect-pings.ts';
import { THERE } from '../../../support/machines/lone-swim.ts';
import { facts } from '../../../support/machines/serf-parts.ts';
import { recordingBench } from '../recording.ts';

const B = facts('b', 2);
const PING = { seqNo: 7, node: 'a', sourceAddr: B.addr, sourcePort: B.port, sourceNode: 'b' };

describe('a ping', () => {
  function setup(delegate: Partial<SwimDelegate> = {}) {
    const bench = recordingBench({}, delegate);
    const responder = new PingResponder(bench.context, bench.acks, bench.sender);
    const acksFor = (ping: Partial<Ping>) => {
      responder.ping(5, THERE, encodePing({ ...PING, ...ping }));
      return bench.take('ack');
    };
    return { ...bench, acksFor };
  }

  it("with this node's own address gets no ack, even after the address has changed", () => {
    const { acksFor, context } = setup();
    const sourceAddr = context.config.addr;
    expect(acksFor({ sourceAddr })).toEqual([]);
    expect(acksFor({ sourceAddr, sourcePort: 8_000 })).toHaveLength(1);
    context.config.addr = B.addr;
    expect(acksFor({})).toEqual([]);
    expect(acksFor({ sourceAddr })).toHaveLength(1);
  });

  it('gets no ack after this node has left its cluster', () => {
    expect(setup({ isDetached: () => true }).acksFor({})).toEqual([]);
  });

  it('for another name gets no ack, and the name is logged', () => {
    const { acksFor, logs } = setup();
    expect(acksFor({ node: 'c' })).toEqual([]);
    expect(logs).toMatchObject([{ level: 'WARN', fields: { node: 'c' } }]);
  });

  it.each(['a', ''])('for the name "%s" exchanges digests with the sender', (node) => {
    const [own, digest] = [Buffer.from('own'), Buffer.from('peer')];
    const compared: string[] = [];
    const { acksFor } = setup({
      digest: () => own,
      compareDigest: (_now, name, bytes) => void compared.push(`${name} ${Buffer.from(bytes)}`),
    });
    const acks = [...acksFor({ node }), ...acksFor({ node, digest })];
    expect(acks.map((ack) => Buffer.from(ack.digest ?? []))).toEqual([own, own]);
    expect(compared).toEqual(['b peer']);
  });
});

describe('a relay', () => {
  const C = facts('c', 3);
  function setup() {
    const bench = recordingBench();
    const responder = new PingResponder(bench.context, bench.acks, bench.sender);
    const request = (fields: Partial<IndirectPing> = {}): void =>
      responder.indirectPing(0, THERE, {
        ...PING,
        node: 'c',
        target: C.addr,
        port: 8_000,
        nack: true,
        ...fields,
      });
    return { ...bench, responder, request };
  }

  it('pings a valid target on the requested port, or on its own port by default', () => {
    const { request, take } = setup();
    for (const fields of [{}, { port: 0 }, { target: Uint8Array.of(1) }]) request(fields);
    expect(take('ping').map(({ to }) => to)).toEqual([{ ...C.address, port: 8_000 }, C.address]);
  });

  it.each([
    [{}, B.address],
    [{ sourcePort: 0 }, THERE],
  ])('forwards a duplicated ack once, for the request %j to %j', (fields, to) => {
    const { request, responder, take } = setup();
    request(fields);
    expect([responder.relayedAck(1), responder.relayedAck(1)]).toEqual([true, false]);
    expect(take('ack')).toMatchObject([{ to, seqNo: 7 }]);
  });

  it('drops requests above its limit until the pending pings time out, and sends only the requested nacks', () => {
    const { request, acks, take, runUntil } = setup();
    request();
    request({ nack: false, seqNo: 8 });
    const relayed = { requester: THERE, requestedSeq: 1, wantsNack: false };
    for (let i = 2; i < acks.load.limit; i += 1) acks.relay(acks.nextSeq(), relayed, 60_000, () => undefined);
    runUntil(499);
    request();
    expect(take('ping')).toHaveLength(2);
    runUntil(500);
    request();
    expect([take('nack'), take('ping')]).toMatchObject([[{ seqNo: 7 }], [{ node: 'c' }]]);
  });
});

describe('a contact', () => {
  function setup() {
    const bench = recordingBench();
    return { ...bench, contacts: new Contacts(bench.context, bench.acks, bench.sender) };
  }

  it('carries the attached messages', () => {
    const { contacts, take } = setup();
    const suspicion = { node: 'c', incarnation: 1, from: 'a' };
    contacts.ping(0, B.address, 'b', () => undefined, [encodeSuspect(suspicion)]);
    expect([take('ping'), take('suspect')]).toMatchObject([[{ node: 'b' }], [suspicion]]);
  });

  it('evicts only the oldest contact if too many are pending', () => {
    const { contacts } = setup();
    for (let i = 0; i <= MAX_CONTACTS; i += 1) contacts.ping(0, B.address, 'b', () => undefined);
    expect([contacts.ack(0, 1), contacts.ack(0, 2)]).toEqual([false, true]);
  });
});

describe('a ping to a suspect', () => {
  const claim = { name: 'b', incarnation: 3, from: 'c' };
  function setup() {
    const bench = recordingBench();
    const pings = new SuspectPings(bench.context, bench.acks, bench.sender);
    const over = vi.fn();
    const ask = (name = 'b') => pings.ask(0, { ...B, name }, claim, over);
    return { ...bench, pings, over, ask };
  }

  it('is retried once, and fails once after the probe timeout', () => {
    const { ask, over, runUntil, take } = setup();
    expect([ask(), ask()]).toEqual([true, true]);
    runUntil(5_000);
    expect(take('ping')).toHaveLength(2);
    expect(over.mock.calls).toEqual([[500, claim, false]]);
  });

  it('succeeds only with its own ack, and only once', () => {
    const { ask, over, runUntil, pings } = setup();
    ask();
    expect([pings.ack(10, 99), pings.ack(20, 1), pings.ack(30, 1)]).toEqual([false, true, false]);
    runUntil(5_000);
    expect(over.mock.calls).toEqual([[20, claim, true]]);
  });

  it('is refused while too many pings are pending', () => {
    const { ask, pings } = setup();
    for (let i = 0; i < pings.load.limit; i += 1) ask(`member-${i}`);
    expect(ask()).toBe(false);
    pings.ack(0, 1);
    expect(ask()).toBe(true);
  });
});
