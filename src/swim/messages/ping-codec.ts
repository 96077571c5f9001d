// A fast codec for pings and acks, which are the only messages that a quiet cluster sends. Every peer encodes these
// messages with sorted keys and includes every field, so the fields are at known positions. The general codec in
// `messages.ts` handles any other encoding.

import { ipText, isIpText } from '../../base/address.ts';
import type { Address } from '../../base/machine.ts';
import { isAsciiName } from '../../base/name-hash.ts';
import { encodePooled } from '../../wire/msgpack.ts';
import type { Ack, Ping } from './messages.ts';
import * as general from './messages.ts';

const literal = (text: string): Buffer => Buffer.from(text, 'latin1');
const PING = {
  node: literal('\x85\xa4Node'),
  seqNo: literal('\xa5SeqNo'),
  sourceAddr: literal('\xaaSourceAddr'),
  sourceNode: literal('\xaaSourceNode'),
  sourcePort: literal('\xaaSourcePort'),
} as const;
const ACK = { payload: literal('\x82\xa7Payload'), seqNo: literal('\xa5SeqNo') } as const;
const NIL = 0xc0;

/** Encodes a ping, type byte first. The result must be sent immediately and not retained. */
export function encodePing(ping: Ping): Uint8Array {
  const { seqNo, node, sourceAddr, sourcePort, sourceNode } = ping;
  if (sourceAddr.length === 0 || sourcePort === 0 || sourceNode === '' || ping.digest)
    return general.encodePing(ping);
  return encodePooled((to) => {
    to.byte(general.MessageType.ping);
    to.raw(PING.node);
    to.text(node);
    to.raw(PING.seqNo);
    to.integer(seqNo);
    to.raw(PING.sourceAddr);
    to.bytes(sourceAddr);
    to.raw(PING.sourceNode);
    to.text(sourceNode);
    to.raw(PING.sourcePort);
    to.integer(sourcePort);
  });
}

export function encodeAck(ack: Ack): Uint8Array {
  const { seqNo, payload } = ack;
  if (ack.digest) return general.encodeAck(ack);
  return encodePooled((to) => {
    to.byte(general.MessageType.ack);
    to.raw(ACK.payload);
    if (payload === null) to.nil();
    else to.bytes(payload);
    to.raw(ACK.seqNo);
    to.integer(seqNo);
  });
}

/** Describes the ack that a ping requests: the ack's sequence number and the address to send it to. */
export interface AckRequest {
  readonly seqNo: number;
  readonly source: Address;
}

/**
 * Decodes a ping that is addressed to the local node (`self`) or that names no target. Returns undefined for any other
 * ping. The caller must then use `decodePing`. `message` begins with its type byte. `from` is the datagram's source. If
 * the ping's reply address equals `from`, the result reuses the `from` object.
 */
export function ackRequestOf(message: Uint8Array, from: Address, self: string): AckRequest | undefined {
  at = 1;
  if (!take(message, PING.node)) return undefined;
  const nodeAt = takeText(message);
  if (nodeAt < 0 || (at > nodeAt && !isAsciiName(self, message, nodeAt, at))) return undefined;
  if (!take(message, PING.seqNo)) return undefined;
  const seqNo = takeInteger(message);
  if (seqNo < 0 || !take(message, PING.sourceAddr)) return undefined;
  const addrAt = takeText(message);
  const addrEnd = at;
  if (addrAt < 0 || addrEnd - addrAt !== 4 || !take(message, PING.sourceNode)) return undefined;
  if (takeText(message) < 0 || !take(message, PING.sourcePort)) return undefined;
  const port = takeInteger(message);
  if (port < 1 || port > 0xffff) return undefined;
  if (port === from.port && isIpText(from.ip, message, addrAt)) return { seqNo, source: from };
  const ip = ipText(message.subarray(addrAt, addrEnd));
  return ip === undefined ? undefined : { seqNo, source: { ip, port } };
}

/**
 * Decodes an ack. `message` must start with its type byte. The returned payload is a view of `message`. Throws
 * WireError.
 */
export function decodeAck(message: Uint8Array): Ack {
  at = 1;
  if (!take(message, ACK.payload)) return general.decodeAck(message.subarray(1));
  let payload: Uint8Array | null = null;
  if (message[at] === NIL) at += 1;
  else {
    const start = takeText(message);
    if (start < 0) return general.decodeAck(message.subarray(1));
    payload = message.subarray(start, at);
  }
  if (!take(message, ACK.seqNo)) return general.decodeAck(message.subarray(1));
  const seqNo = takeInteger(message);
  return seqNo < 0 ? general.decodeAck(message.subarray(1)) : { seqNo, payload };
}

/** The read offset shared by the functions below. */
let at = 0;

/** Advances the read offset past `expected` if the message continues with those bytes. */
function take(message: Uint8Array, expected: Uint8Array): boolean {
  for (let i = 0; i < expected.length; i += 1) if (message[at + i] !== expected[i]) return false;
  at += expected.length;
  return true;
}

/**
 * Skips a short string or byte array and returns its start offset. Returns -1 if the value has another type or the
 * input is truncated.
 */
function takeText(message: Uint8Array): number {
  const head = message[at] as number;
  let start = at + 1;
  let length = head & 0x1f;
  if (head === 0xda) {
    start = at + 3;
    length = ((message[at + 1] as number) << 8) | (message[at + 2] as number);
  } else if ((head & 0xe0) !== 0xa0) return -1;
  if (start + length > message.length) return -1;
  at = start + length;
  return start;
}

/** Reads an unsigned integer of up to 32 bits; -1 for other types or truncated input. */
function takeInteger(message: Uint8Array): number {
  const head = message[at] as number;
  if (head < 0x80) {
    at += 1;
    return head;
  }
  // biome-ignore lint/style/noNestedTernary: on the packet path; maps a type byte to a size
  const size = head === 0xcc ? 1 : head === 0xcd ? 2 : head === 0xce ? 4 : 0;
  if (size === 0 || at + size >= message.length) return -1;
  let value = 0;
  for (let i = 1; i <= size; i += 1) value = 256 * value + (message[at + i] as number);
  at += 1 + size;
  return value;
}
