import { hostPort, ipBytes } from '../base/address.ts';
import type { Tally } from '../base/counters.ts';
import { WireError } from '../base/errors.ts';
import type { Address, Millis } from '../base/machine.ts';
import type { Metrics } from '../base/metrics.ts';
import { openPacket } from '../wire/envelope.ts';
import { isContainer, unpackMessage } from '../wire/unpack.ts';
import { DatagramDedup } from './broadcasts/dedup.ts';
import type { Broadcast } from './broadcasts/queue.ts';
import type { SwimContext } from './context.ts';
import type { Direct } from './direct/direct.ts';
import { carriesFrame } from './direct/frames.ts';
import { isAllowed } from './members/admission.ts';
import { readAlive } from './members/claims.ts';
import type { Membership } from './members/membership.ts';
import {
  decodeDead,
  decodeIndirectPing,
  decodeNack,
  decodeSuspect,
  MessageType,
} from './messages/messages.ts';
import { decodeAck } from './messages/ping-codec.ts';
import type { FastFailureDetector } from './probe/fast-failure.ts';
import type { ParallelProbes } from './probe/parallel-probes.ts';
import type { Contacts, PingResponder } from './probe/pings.ts';
import type { Prober } from './probe/prober.ts';
import type { SuspectPings } from './probe/suspect-pings.ts';
import type { Sender } from './sender.ts';

/**
 * At most this many messages can be deferred until the rest of their datagram has been read. As in memberlist, the
 * limit applies separately to two queues: one for `alive` messages and one for the other messages.
 */
export const MAX_HANDOFF_DEPTH = 1_024;

export interface ReceiverParts {
  readonly membership: Membership;
  readonly pings: PingResponder;
  readonly prober: Prober;
  readonly contacts: Contacts;
  readonly suspectPings: SuspectPings;
  readonly fastFailure: FastFailureDetector;
  readonly parallel: ParallelProbes;
  readonly sender: Sender;
  readonly direct: Direct;
}

/** Unpacks datagrams and dispatches their messages (memberlist.md 1.10, 4.9). */
export class Receiver {
  readonly #context: SwimContext;
  readonly #parts: ReceiverParts;
  readonly #received: Tally;
  readonly #bytesReceived: Tally;
  readonly #metrics: Metrics | undefined;
  /**
   * The deferred messages of the current datagram. These messages are handled after the datagram's urgent messages
   * (memberlist.md 4.9).
   */
  readonly #alives: Uint8Array[] = [];
  readonly #others: Uint8Array[] = [];
  /**
   * The replies to the current datagram's outdated suspicions, keyed by the name of the suspected member. Each received
   * suspicion causes at most one reply.
   */
  readonly #answers = new Map<string, Uint8Array>();
  readonly #dedup = new DatagramDedup();
  /** The user events of the datagram that is being read. */
  readonly #events: Broadcast[] = [];

  constructor(context: SwimContext, parts: ReceiverParts) {
    const { counters } = context;
    this.#context = context;
    this.#parts = parts;
    this.#received = counters.tally('datagrams-received');
    this.#bytesReceived = counters.tally('datagram-bytes-received');
    this.#metrics = counters.metrics;
  }

  datagram(now: Millis, from: Address, bytes: Uint8Array): void {
    this.#received.add();
    this.#parts.membership.deadSenders.received(now, from);
    this.#bytesReceived.add(bytes.length);
    this.#metrics?.count('memberlist.udp.received', bytes.length);
    let message: Uint8Array;
    try {
      message = openPacket(bytes, this.#context.envelope);
    } catch (error) {
      if (error instanceof WireError) this.#context.members.keyMismatches.dropped(now, from, error);
      this.#drop(from, error);
      return;
    }
    this.#context.members.keyMismatches.decrypted(from);
    if (isContainer(message)) this.#container(now, from, message);
    else this.#part(now, from, message);
    this.#events.length = 0;
    this.#answer(from);
  }

  #container(now: Millis, from: Address, message: Uint8Array): void {
    const repeated = this.#dedup.find(message);
    if (repeated !== undefined) {
      this.#context.delegate.echoed(repeated);
      this.#context.counters.add('datagrams-repeated');
      return;
    }
    let parts = 0;
    unpackMessage(message, {
      message: (part) => {
        parts += 1;
        this.#sort(now, from, part);
      },
      dropped: (error) => {
        parts += 1;
        this.#drop(from, error);
      },
    });
    this.#takeBackwards(now, from, this.#alives);
    this.#takeBackwards(now, from, this.#others);
    if (this.#events.length === parts) this.#dedup.keep(message, [...this.#events]);
  }

  #answer(to: Address): void {
    if (this.#answers.size === 0) return;
    this.#parts.sender.sendWhatFits(to, this.#answers.values());
    this.#answers.clear();
  }

  /** Handles pings and acks immediately, and defers other messages until the whole datagram has been read. */
  #sort(now: Millis, from: Address, part: Uint8Array): void {
    const type = part[0];
    if (type === MessageType.alive) this.#put(this.#alives, part);
    else if (type === MessageType.suspect || type === MessageType.dead || type === MessageType.user)
      this.#put(this.#others, part);
    else this.#part(now, from, part);
  }

  #put(parts: Uint8Array[], part: Uint8Array): void {
    if (parts.length < MAX_HANDOFF_DEPTH) parts.push(part);
    else this.#context.counters.add('drop:handoff-full');
  }

  /**
   * Handles the messages in reverse order, as memberlist does. Senders pack the newest message first, so events are
   * handled in the order in which they were sent.
   */
  #takeBackwards(now: Millis, from: Address, parts: Uint8Array[]): void {
    for (let i = parts.length - 1; i >= 0; i -= 1) this.#part(now, from, parts[i] as Uint8Array);
    parts.length = 0;
  }

  #part(now: Millis, from: Address, message: Uint8Array): void {
    try {
      this.#message(now, from, message);
      this.#context.members.markReceived(now);
    } catch (error) {
      this.#drop(from, error);
    }
  }

  #message(now: Millis, from: Address, message: Uint8Array): void {
    const { pings, prober, contacts, suspectPings, fastFailure, direct } = this.#parts;
    if ((message[0] === MessageType.ping || message[0] === MessageType.ack) && carriesFrame(message)) {
      direct.datagrams.receive(now, from, message);
      return;
    }
    switch (message[0]) {
      case MessageType.ping:
        pings.ping(now, from, message);
        return;
      case MessageType.ack: {
        const { seqNo, payload, digest } = decodeAck(message);
        const expected =
          pings.relayedAck(seqNo) ||
          prober.ack(now, seqNo, payload, digest) ||
          suspectPings.ack(now, seqNo) ||
          fastFailure.ack(seqNo) ||
          this.#parts.parallel.ack(seqNo) ||
          contacts.ack(now, seqNo) ||
          direct.datagrams.ack(seqNo);
        if (expected) this.#context.members.visibility.udpAt = now;
        else this.#context.counters.add('ack-unmatched');
        return;
      }
      default:
        this.#rareMessage(now, from, message[0], message.subarray(1));
    }
  }

  /** Handles the message types that do not occur in an idle cluster. */
  #rareMessage(now: Millis, from: Address, type: number | undefined, body: Uint8Array): void {
    const { membership, pings, prober, fastFailure } = this.#parts;
    switch (type) {
      case MessageType.indirectPing:
        pings.indirectPing(now, from, decodeIndirectPing(body));
        return;
      case MessageType.nack: {
        const { seqNo: seq } = decodeNack(body);
        prober.nack(seq);
        fastFailure.nack(seq);
        this.#parts.parallel.nack(seq);
        return;
      }
      case MessageType.alive:
        this.#alive(now, from, body);
        return;
      case MessageType.suspect: {
        const { node: name, incarnation, from: suspectingNode } = decodeSuspect(body);
        const claim = { name, incarnation, from: suspectingNode };
        const answer = membership.answerTo(from, claim);
        if (answer === undefined) membership.suspect(now, claim);
        else this.#answers.set(name, answer);
        return;
      }
      case MessageType.dead: {
        const { node: name, incarnation, from: suspectingNode, isMove } = decodeDead(body);
        if (!isMove) membership.dead(now, { name, incarnation, from: suspectingNode });
        return;
      }
      case MessageType.user: {
        const event = this.#context.delegate.receive(now, body, from);
        if (event !== undefined) this.#events.push(event);
        return;
      }
      default:
        throw new WireError('packet-type', `msg type (${type}) not supported`);
    }
  }

  #alive(now: Millis, from: Address, body: Uint8Array): void {
    const { config, counters, members, awareness } = this.#context;
    const claim = readAlive(body, config);
    if (config.cidrsAllowed.length > 0) {
      const source = ipBytes(from.ip);
      if (
        !source ||
        !isAllowed(source, config.cidrsAllowed) ||
        !isAllowed(claim.facts.addr, config.cidrsAllowed)
      ) {
        counters.add('drop:alive-outside-cidr');
        return;
      }
    }
    const known = members.size;
    this.#parts.membership.alive(now, claim);
    if (members.size > known) awareness.joined(now);
  }

  #drop(from: Address, error: unknown): void {
    if (!(error instanceof WireError)) throw error;
    const { counters, trace } = this.#context;
    counters.add(`drop:${error.code}`);
    trace?.note({
      level: 'DEBUG',
      source: 'memberlist',
      message: 'Dropped a packet',
      text: `Dropped a packet from=${hostPort(from)}: ${error.message}`,
      fields: { from: from.ip, code: error.code },
    });
  }
}
