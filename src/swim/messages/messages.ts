// The types, encoders and decoders of memberlist's messages (memberlist.md 1.1, 1.2).

import { copyBytes, NO_BYTES } from '../../base/bytes.ts';
import { WireError } from '../../base/errors.ts';
import { MessageType } from '../../wire/message-type.ts';
import {
  arrayOf,
  bool,
  bytes,
  bytesEmptyAsNil,
  bytesOrNull,
  decode,
  encode,
  encodeWith,
  i64,
  type Kind,
  optional,
  struct,
  text,
  u16,
  u32,
} from '../../wire/msgpack.ts';
import { Reader } from '../../wire/msgpack-reader.ts';

export { MessageType };

/**
 * If a push/pull lists more nodes than this number, the push/pull must contain at least MIN_NODE_BYTES per node on
 * average. This requirement limits the memory that decoding can use.
 */
const FREE_NODES = 1024;
/** The minimum average size of an encoded node. A real node takes at least 50 bytes. */
const MIN_NODE_BYTES = 8;

/** The maximum number of nodes in one push/pull (memberlist.md 1.11). */
export const MAX_PUSH_PULL_NODES = 1_048_576;
/** The maximum size of the user state in a push/pull, and of a user message on a stream (memberlist.md 1.11). */
export const MAX_USER_BYTES = 20 * 1024 * 1024;

/**
 * A direct ping. The ack is sent to the source address in the ping. If the peer omitted the source address, the address
 * is empty and the port is 0.
 */
export interface Ping {
  readonly seqNo: number;
  /** The target's name; empty matches any node. */
  readonly node: string;
  readonly sourceAddr: Uint8Array;
  readonly sourcePort: number;
  readonly sourceNode: string;
  /** reeve's digest of recent user events (event-repair.md). Other agents skip this key. */
  readonly digest?: Uint8Array | undefined;
}

/** A request to ping a node on the sender's behalf. */
export interface IndirectPing {
  readonly seqNo: number;
  readonly target: Uint8Array;
  readonly port: number;
  readonly node: string;
  /** True if the requester wants a nack when the target does not answer. */
  readonly nack: boolean;
  readonly sourceAddr: Uint8Array;
  readonly sourcePort: number;
  readonly sourceNode: string;
}

export interface Ack {
  readonly seqNo: number;
  readonly payload: Uint8Array | null;
  /** reeve's digest of recent user events (event-repair.md). Other agents skip this key. */
  readonly digest?: Uint8Array | undefined;
}

/** A relay's report that the target has not answered yet. */
export interface Nack {
  readonly seqNo: number;
}

/** Why the accepting side could not read a stream. */
export interface ErrorReply {
  readonly error: string;
}

/** `from` suspects `node` at `incarnation`. */
export interface Suspect {
  readonly incarnation: number;
  readonly node: string;
  readonly from: string;
}

/** A message in which the node `from` declares `node` dead. If `from` equals `node`, the node has left gracefully. */
export interface Dead {
  readonly incarnation: number;
  readonly node: string;
  readonly from: string;
  /** Marks a leave that only prepares agents without `Moved` for a new address. Those agents skip this key. */
  readonly isMove?: boolean | undefined;
}

/** States that a running process has changed its address (address-change.md). */
export interface Moved {
  /** The lowest incarnation of the process. */
  readonly since: number;
  /** The former addresses of the process, oldest first. */
  readonly from: readonly Uint8Array[];
  /** True if the process may still answer at its last former address. */
  readonly isKept: boolean;
}

/** `node` is alive at this address. */
export interface Alive {
  readonly incarnation: number;
  readonly node: string;
  /** The raw IP address, with exactly the bytes that the node announced. */
  readonly addr: Uint8Array;
  readonly port: number;
  /**
   * The node's metadata. Peers do not distinguish nil from an empty value. The decoder returns an empty value for both,
   * and the encoder writes an empty value as nil.
   */
  readonly meta: Uint8Array;
  /**
   * The version bytes: the minimum, maximum and current protocol version, followed by the same three values for the
   * delegate. A hostile peer may send fewer bytes.
   */
  readonly vsn: Uint8Array;
  /** Other agents skip this key. */
  readonly moved?: Moved | undefined;
}

/** One member's entry in a push/pull. `state` is 0 (alive), 1 (suspect), 2 (dead) or 3 (left). */
export interface PushPullNode {
  readonly name: string;
  readonly addr: Uint8Array;
  readonly port: number;
  readonly meta: Uint8Array;
  readonly incarnation: number;
  readonly state: number;
  readonly vsn: Uint8Array;
}

export interface PushPull {
  readonly join: boolean;
  readonly nodes: readonly PushPullNode[];
  readonly userState: Uint8Array;
}

export interface PushPullHeader {
  readonly nodes: number;
  readonly userStateLen: number;
  readonly join: boolean;
}

const optionalBytes = optional(bytes);

const pingKind = struct<Ping>({
  seqNo: ['SeqNo', u32],
  node: ['Node', text],
  sourceAddr: ['SourceAddr', bytes, 'omit-empty'],
  sourcePort: ['SourcePort', u16, 'omit-empty'],
  sourceNode: ['SourceNode', text, 'omit-empty'],
  digest: ['Events', optionalBytes, 'omit-empty'],
});

const indirectPingKind = struct<IndirectPing>({
  seqNo: ['SeqNo', u32],
  target: ['Target', bytes],
  port: ['Port', u16],
  node: ['Node', text],
  nack: ['Nack', bool],
  sourceAddr: ['SourceAddr', bytes, 'omit-empty'],
  sourcePort: ['SourcePort', u16, 'omit-empty'],
  sourceNode: ['SourceNode', text, 'omit-empty'],
});

const ackKind = struct<Ack>({
  seqNo: ['SeqNo', u32],
  payload: ['Payload', bytesOrNull],
  digest: ['Events', optionalBytes, 'omit-empty'],
});
const nackKind = struct<Nack>({ seqNo: ['SeqNo', u32] });
const errorKind = struct<ErrorReply>({ error: ['Error', text] });

const suspectKind = struct<Suspect>({
  incarnation: ['Incarnation', u32],
  node: ['Node', text],
  from: ['From', text],
});
const deadKind = struct<Dead>({
  incarnation: ['Incarnation', u32],
  node: ['Node', text],
  from: ['From', text],
  isMove: ['Move', optional(bool), 'omit-empty'],
});

const movedKind = struct<Moved>({
  since: ['Since', u32],
  from: ['From', arrayOf(bytes)],
  isKept: ['Kept', bool],
});

const aliveKind = struct<Alive>({
  incarnation: ['Incarnation', u32],
  node: ['Node', text],
  addr: ['Addr', bytes],
  port: ['Port', u16],
  meta: ['Meta', bytesEmptyAsNil],
  vsn: ['Vsn', bytes],
  moved: ['Moved', optional(movedKind), 'omit-empty'],
});

const headerKind = struct<PushPullHeader>({
  nodes: ['Nodes', i64],
  userStateLen: ['UserStateLen', i64],
  join: ['Join', bool],
});

const nodeKind = struct<PushPullNode>({
  name: ['Name', text],
  addr: ['Addr', bytes],
  port: ['Port', u16],
  meta: ['Meta', bytesEmptyAsNil],
  incarnation: ['Incarnation', u32],
  state: ['State', i64],
  vsn: ['Vsn', bytes],
});

const userHeaderKind = struct<{ readonly userMsgLen: number }>({ userMsgLen: ['UserMsgLen', i64] });

/** Creates an encoder that returns a newly allocated message, type byte first. */
function encoder<T>(kind: Kind<T>, type: number): (message: T) => Uint8Array {
  return (message) => encode(kind, message, type);
}

/**
 * Creates a decoder for the message body, which follows the type byte. The decoder keeps no reference to the body. The
 * decoder throws WireError if the body is malformed.
 */
function decoder<T>(kind: Kind<T>): (body: Uint8Array) => T {
  return (body) => decode(kind, body);
}

export const encodePing = encoder(pingKind, MessageType.ping);
export const encodeIndirectPing = encoder(indirectPingKind, MessageType.indirectPing);
export const encodeAck = encoder(ackKind, MessageType.ack);
export const encodeNack = encoder(nackKind, MessageType.nack);
export const encodeErrorReply = encoder(errorKind, MessageType.error);
export const encodeSuspect = encoder(suspectKind, MessageType.suspect);
export const encodeDead = encoder(deadKind, MessageType.dead);
export const encodeAlive = encoder(aliveKind, MessageType.alive);

export const decodePing = decoder(pingKind);
export const decodeIndirectPing = decoder(indirectPingKind);
export const decodeAck = decoder(ackKind);
export const decodeNack = decoder(nackKind);
export const decodeErrorReply = decoder(errorKind);
export const decodeSuspect = decoder(suspectKind);
export const decodeDead = decoder(deadKind);
export const decodeAlive = decoder(aliveKind);

/** Encodes the header, each node, and then the user state as raw bytes (memberlist.md 2.2). */
export function encodePushPull(message: PushPull): Uint8Array {
  const { join, nodes, userState } = message;
  return encodeWith((to) => {
    to.byte(MessageType.pushPull);
    headerKind.write(to, { join, nodes: nodes.length, userStateLen: userState.length });
    for (const node of nodes) nodeKind.write(to, node);
    to.raw(userState);
  });
}

/** The offset at which a push/pull's header ends, and a description of the data that follows the header. */
export interface PushPullExtent extends PushPullHeader {
  /** The offset at which the first node starts, counted from the start of the body. */
  readonly end: number;
}

/**
 * Decodes a push/pull's header. Throws WireError `push-pull-nodes` or `push-pull-state` if the node count or the user
 * state's length is out of range.
 */
export function decodePushPullHeader(body: Uint8Array): PushPullExtent {
  const reader = new Reader(body);
  return { ...checkedHeader(reader), end: reader.at };
}

/** Decodes a push/pull. Throws WireError if the push/pull exceeds the limits or a node is malformed. */
export function decodePushPull(body: Uint8Array): PushPull {
  const reader = new Reader(body);
  const header = checkedHeader(reader);
  if (header.nodes > FREE_NODES && header.nodes * MIN_NODE_BYTES > body.length - reader.at) {
    throw new WireError('push-pull-nodes', `${header.nodes} nodes in ${body.length} bytes`);
  }
  const nodes: PushPullNode[] = [];
  for (let i = 0; i < header.nodes; i += 1) nodes.push(nodeKind.read(reader));
  const end = reader.at + header.userStateLen;
  if (end > body.length) throw new WireError('push-pull-truncated', 'user state is truncated');
  const userState = header.userStateLen === 0 ? NO_BYTES : copyBytes(body, reader.at, end);
  return { join: header.join, nodes, userState };
}

function checkedHeader(reader: Reader): PushPullHeader {
  const header = headerKind.read(reader);
  if (header.nodes < 0 || header.nodes > MAX_PUSH_PULL_NODES) {
    throw new WireError('push-pull-nodes', `node count ${header.nodes} outside 0..${MAX_PUSH_PULL_NODES}`);
  }
  if (header.userStateLen < 0 || header.userStateLen > MAX_USER_BYTES) {
    throw new WireError(
      'push-pull-state',
      `user state of ${header.userStateLen} bytes outside 0..${MAX_USER_BYTES}`,
    );
  }
  return header;
}

/**
 * Locates the payload of a user message that arrived on a stream. Throws WireError `user-length` if the payload's
 * length is out of range.
 */
export function userStreamExtent(body: Uint8Array): { readonly start: number; readonly end: number } {
  const reader = new Reader(body);
  const { userMsgLen } = userHeaderKind.read(reader);
  if (userMsgLen < 0 || userMsgLen > MAX_USER_BYTES) {
    throw new WireError('user-length', `user message of ${userMsgLen} bytes outside 0..${MAX_USER_BYTES}`);
  }
  return { start: reader.at, end: reader.at + userMsgLen };
}

/** Encodes a user message for a stream (memberlist.md 2.4). */
export function encodeUserStream(payload: Uint8Array): Uint8Array {
  return encode(userHeaderKind, { userMsgLen: payload.length }, MessageType.user, payload);
}

/** Returns a copy of the payload of a user message that arrived on a stream. */
export function decodeUserStream(body: Uint8Array): Uint8Array {
  const { start, end } = userStreamExtent(body);
  if (end > body.length) throw new WireError('user-truncated', 'user message is truncated');
  return copyBytes(body, start, end);
}
