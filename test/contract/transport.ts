import { afterEach, describe, expect, it, type TestOptions } from 'vitest';
import type { Address, DatagramFailure, StreamId, StreamInput } from '../../src/base/machine.ts';
import type { Ingress, Transport } from '../../src/runtime/network/transport.ts';

/** A network under test. It creates unstarted transports, each with its own address, and advances time. */
export interface TransportLab {
  create(): { readonly transport: Transport; readonly ip: string };
  /** Runs the network until `done` returns true. Throws after a timeout. */
  runUntil(done: () => boolean): Promise<unknown>;
  /** Runs the network long enough for all data in flight to arrive. */
  settle(): Promise<void>;
}

/** Records everything that an ingress receives, with streams keyed by ID. Bytes are copied because they are borrowed. */
class Recorder implements Ingress {
  readonly datagrams: { from: Address; text: string }[] = [];
  readonly undelivered: { to: Address; why: DatagramFailure }[] = [];
  readonly streams = new Map<StreamId, string[]>();
  readonly accepted: StreamId[] = [];
  received = '';
  onStream: (id: StreamId, input: StreamInput) => void = () => {};

  datagram(from: Address, bytes: Uint8Array): void {
    this.datagrams.push({ from, text: Buffer.from(bytes).toString() });
  }

  undeliverable(to: Address, why: DatagramFailure): void {
    this.undelivered.push({ to, why });
  }

  stream(id: StreamId, input: StreamInput): void {
    const log = this.streams.get(id) ?? [];
    this.streams.set(id, log);
    if (input.type === 'accepted') this.accepted.push(id);
    if (input.type === 'data') this.received += Buffer.from(input.bytes).toString('latin1');
    // Data may arrive in chunks of any size, so consecutive chunks are logged as one entry.
    const word = input.type === 'failed' ? `failed:${input.why}` : input.type;
    if (word !== 'data' || log.at(-1) !== 'data') log.push(word);
    this.onStream(id, input);
  }

  log(id: StreamId): readonly string[] {
    return this.streams.get(id) ?? [];
  }
}

interface Node {
  readonly transport: Transport;
  readonly address: Address;
  readonly seen: Recorder;
  readonly controller: AbortController;
}

const text = (value: string): Uint8Array => Buffer.from(value);

/** Tests the behavior that the protocol state machine requires of every transport. */
export function transportContract(
  name: string,
  makeLab: () => TransportLab,
  options: TestOptions = {},
): void {
  describe(`transport contract: ${name}`, options, () => {
    const nodes: Node[] = [];
    let lab = makeLab();

    const start = async (): Promise<Node> => {
      const { transport, ip } = lab.create();
      const seen = new Recorder();
      const controller = new AbortController();
      await transport.start(seen, controller.signal);
      const node = { transport, seen, controller, address: { ip, port: transport.localPort } };
      nodes.push(node);
      return node;
    };

    const stop = async (node: Node): Promise<void> => {
      node.controller.abort();
      await node.transport.stopped();
    };

    afterEach(async () => {
      for (const node of nodes.splice(0)) await stop(node);
      lab = makeLab();
    });

    it('reports its port once it has started', async () => {
      const { transport } = lab.create();
      expect(transport.localPort).toBe(0);
      expect((await start()).transport.localPort).toBeGreaterThan(0);
    });

    it('delivers a datagram intact, with a source address that accepts replies', async () => {
      const [a, b] = [await start(), await start()];
      a.transport.sendDatagram(b.address, text('ping'));
      await lab.runUntil(() => b.seen.datagrams.length === 1);
      expect(b.seen.datagrams).toEqual([{ from: a.address, text: 'ping' }]);
      b.transport.sendDatagram((b.seen.datagrams[0] as { from: Address }).from, text('ack'));
      await lab.runUntil(() => a.seen.datagrams.length === 1);
      expect(a.seen.datagrams).toEqual([{ from: b.address, text: 'ack' }]);
    });

    it('delivers an empty datagram and a datagram of 60,000 bytes', async () => {
      const [a, b] = [await start(), await start()];
      a.transport.sendDatagram(b.address, text(''));
      a.transport.sendDatagram(b.address, new Uint8Array(60_000).fill(65));
      await lab.runUntil(() => b.seen.datagrams.length === 2);
      expect(b.seen.datagrams.map((datagram) => datagram.text.length).sort((x, y) => x - y)).toEqual([
        0, 60_000,
      ]);
    });

    it('delivers a datagram that it sends to its own address', async () => {
      const a = await start();
      a.transport.sendDatagram(a.address, text('self'));
      await lab.runUntil(() => a.seen.datagrams.length === 1);
      expect(a.seen.datagrams[0]).toEqual({ from: a.address, text: 'self' });
    });

    it('reports a new stream asynchronously, as opened to the client and as accepted to the server', async () => {
      const [a, b] = [await start(), await start()];
      const id = a.transport.openStream(b.address);
      expect(a.seen.log(id)).toEqual([]);
      await lab.runUntil(() => a.seen.log(id).length > 0 && b.seen.accepted.length === 1);
      expect(a.seen.log(id)).toEqual(['opened']);
      expect(b.seen.log(b.seen.accepted[0] as StreamId)).toEqual(['accepted']);
    });

    it('delivers bytes in order in both directions, regardless of chunking', async () => {
      const [a, b] = [await start(), await start()];
      const id = a.transport.openStream(b.address);
      await lab.runUntil(() => b.seen.accepted.length === 1 && a.seen.log(id).includes('opened'));
      const inbound = b.seen.accepted[0] as StreamId;
      const long = Array.from({ length: 20_000 }, (_, i) => `${i},`).join('');
      for (let at = 0; at < long.length; at += 7_001) {
        a.transport.writeStream(id, text(long.slice(at, at + 7_001)));
      }
      b.transport.writeStream(inbound, text('answer'));
      await lab.runUntil(() => b.seen.received.length === long.length && a.seen.received === 'answer');
      expect(b.seen.received).toBe(long);
    });

    it('delivers pending data and then "ended" after a close, and does not notify the closing side', async () => {
      const [a, b] = [await start(), await start()];
      const id = a.transport.openStream(b.address);
      await lab.runUntil(() => a.seen.log(id).includes('opened'));
      a.transport.writeStream(id, new Uint8Array(300_000).fill(66));
      a.transport.closeStream(id);
      await lab.runUntil(
        () => b.seen.accepted.length === 1 && b.seen.log(b.seen.accepted[0] as StreamId).includes('ended'),
      );
      const inbound = b.seen.accepted[0] as StreamId;
      expect(b.seen.received.length).toBe(300_000);
      expect(b.seen.log(inbound)).toEqual(['accepted', 'data', 'ended']);
      b.transport.closeStream(inbound);
      await lab.settle();
      expect(a.seen.log(id)).toEqual(['opened']);
      expect(b.seen.log(inbound)).toEqual(['accepted', 'data', 'ended']);
    });

    it('lets the server reply and close while the client keeps its side open', async () => {
      const [a, b] = [await start(), await start()];
      b.seen.onStream = (inbound, input) => {
        if (input.type !== 'data') return;
        b.transport.writeStream(inbound, text('reply'));
        b.transport.closeStream(inbound);
      };
      const id = a.transport.openStream(b.address);
      await lab.runUntil(() => a.seen.log(id).includes('opened'));
      a.transport.writeStream(id, text('request'));
      await lab.runUntil(() => a.seen.log(id).includes('ended'));
      expect(a.seen.received).toBe('reply');
      expect(a.seen.log(id)).toEqual(['opened', 'data', 'ended']);
    });

    it('discards a reply without throwing after the peer has closed the stream', async () => {
      const [a, b] = [await start(), await start()];
      const late: StreamId[] = [];
      b.seen.onStream = (inbound, input) => {
        if (input.type === 'ended') late.push(inbound);
      };
      const id = a.transport.openStream(b.address);
      await lab.runUntil(() => a.seen.log(id).includes('opened'));
      a.transport.closeStream(id);
      await lab.runUntil(() => late.length === 1);
      expect(() => b.transport.writeStream(late[0] as StreamId, text('too late'))).not.toThrow();
      await lab.settle();
      expect(a.seen.received).toBe('');
    });

    it('reports exactly one failure and no other event if the connection is refused', async () => {
      const [a, b] = [await start(), await start()];
      await stop(b);
      const id = a.transport.openStream(b.address);
      await lab.runUntil(() => a.seen.log(id).length > 0);
      await lab.settle();
      expect(a.seen.log(id)).toEqual(['failed:refused']);
    });

    it('reports no events for a stream that is closed before it opens', async () => {
      const [a, b] = [await start(), await start()];
      const id = a.transport.openStream(b.address);
      a.transport.closeStream(id);
      await lab.settle();
      expect(a.seen.log(id)).toEqual([]);
    });

    it('ignores writes and closes for closed or unknown streams', async () => {
      const [a, b] = [await start(), await start()];
      const id = a.transport.openStream(b.address);
      await lab.runUntil(() => a.seen.log(id).includes('opened'));
      a.transport.closeStream(id);
      a.transport.writeStream(id, text('late'));
      a.transport.closeStream(id);
      a.transport.writeStream(9_999, text('never'));
      a.transport.closeStream(9_999);
      await lab.settle();
      expect(b.seen.received).toBe('');
    });

    it('assigns a unique ID to each stream', async () => {
      const [a, b] = [await start(), await start()];
      const dialled = [1, 2, 3].map(() => a.transport.openStream(b.address));
      const back = b.transport.openStream(a.address);
      await lab.runUntil(() => b.seen.accepted.length === 3 && a.seen.accepted.length === 1);
      const ofA = [...dialled, ...a.seen.accepted];
      const ofB = [...b.seen.accepted, back];
      expect(new Set(ofA).size).toBe(4);
      expect(new Set(ofB).size).toBe(4);
    });

    it('neither sends nor receives after an abort, and closes its streams to the peer', async () => {
      const [a, b] = [await start(), await start()];
      const id = a.transport.openStream(b.address);
      await lab.runUntil(() => b.seen.accepted.length === 1 && a.seen.log(id).includes('opened'));
      await stop(b);
      const before = b.seen.streams.size;
      a.transport.sendDatagram(b.address, text('anyone?'));
      b.transport.sendDatagram(a.address, text('ghost'));
      const ghost = b.transport.openStream(a.address);
      await lab.runUntil(() => a.seen.log(id).length > 1);
      await lab.settle();
      expect(['ended', 'failed:reset']).toContain(a.seen.log(id)[1]);
      expect(b.seen.datagrams).toEqual([]);
      expect(a.seen.datagrams).toEqual([]);
      expect(a.seen.accepted).toEqual([]);
      expect(b.seen.streams.size).toBe(before);
      expect(b.seen.log(ghost)).toEqual([]);
    });

    it('rejects a start whose signal has aborted already, and opens nothing', async () => {
      const { transport } = lab.create();
      await expect(transport.start(new Recorder(), AbortSignal.abort())).rejects.toThrow();
      expect(transport.localPort).toBe(0);
      await transport.stopped();
    });
  });
}
