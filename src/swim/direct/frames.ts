// The frames of the direct channel (direct.md 2). A frame is stored under the extra key `Direct` of a ping or an ack.
// Serf agents silently skip an unknown key, whereas a new message type would make these agents log an
// error.

import { MessageType } from '../../wire/message-type.ts';
import { bytes, decode, encode, i64, struct, text, u8, u32 } from '../../wire/msgpack.ts';

export const FrameType = {
  hello: 1,
  welcome: 2,
  message: 3,
  request: 4,
  // Type 5 is unused.
  accept: 6,
  refuse: 7,
} as const;

/** The reasons for which a connection is refused. */
export const Refusal = { topic: 1, busy: 2, size: 3 } as const;

/** The length of nonces and process IDs. */
export const NONCE_BYTES = 12;

/** All frames share one structure. Fields that a frame type does not use are empty and are not encoded. */
export interface Frame {
  readonly type: number;
  readonly from: string;
  readonly to: string;
  /** A random value. The reply must repeat this value to prove that the reply is not a replay. */
  readonly nonce: Uint8Array;
  /**
   * Identifies the session in which a message is sent. A session consists of the receiver's process ID and a number
   * that the receiver issued.
   */
  readonly processId: Uint8Array;
  readonly session: number;
  readonly seq: number;
  /** A session that the receiver of this frame may use for its own messages to the sender. */
  readonly offeredProcessId: Uint8Array;
  readonly offeredSession: number;
  readonly topic: string;
  readonly payload: Uint8Array;
  /** The size of the request that follows the handshake. */
  readonly size: number;
  /** The nonce chosen by the side that accepts a connection. The other side must include this nonce in every record. */
  readonly challenge: Uint8Array;
  readonly refusal: number;
}

export type FrameFields = Pick<Frame, 'type' | 'from' | 'to'> & Partial<Frame>;

const frameKind = struct<Frame>({
  type: ['Type', u8],
  from: ['From', text],
  to: ['To', text],
  nonce: ['Nonce', bytes, 'omit-empty'],
  processId: ['Proc', bytes, 'omit-empty'],
  session: ['Sess', i64, 'omit-empty'],
  seq: ['Seq', i64, 'omit-empty'],
  offeredProcessId: ['OProc', bytes, 'omit-empty'],
  offeredSession: ['OSess', i64, 'omit-empty'],
  topic: ['Topic', text, 'omit-empty'],
  payload: ['Data', bytes, 'omit-empty'],
  size: ['Size', u32, 'omit-empty'],
  challenge: ['Chal', bytes, 'omit-empty'],
  refusal: ['Why', u8, 'omit-empty'],
});

const carrierKind = struct<{ readonly frame: Frame; readonly node: string; readonly seqNo: number }>({
  frame: ['Direct', frameKind],
  node: ['Node', text, 'omit-empty'],
  seqNo: ['SeqNo', u32],
});

/**
 * The encoded key `Direct`. Map keys are sorted, so this key comes first, right after the type byte and the map header.
 */
const FIRST_KEY = Buffer.from('\xa6Direct', 'latin1');
const FIRST_KEY_AT = 2;

/** True if a ping or an ack contains a frame. `message` must start with its type byte. */
export function carriesFrame(message: Uint8Array): boolean {
  for (let i = 0; i < FIRST_KEY.length; i += 1) if (message[FIRST_KEY_AT + i] !== FIRST_KEY[i]) return false;
  return true;
}

/** Decodes the frame in a ping or an ack. `message` must start with its type byte. Throws WireError. */
export function decodeFrame(message: Uint8Array): Frame {
  return decode(carrierKind, message, 1).frame;
}

/**
 * Wraps a frame in an ack whose sequence number matches no ping. An agent without the direct channel ignores such an
 * ack.
 */
export function frameInAck(fields: FrameFields): Uint8Array {
  return encode(
    carrierKind,
    { frame: { ...frameKind.zero, ...fields }, node: '', seqNo: 0 },
    MessageType.ack,
  );
}

/** Wraps a frame in a ping for `node`. An agent without the direct channel answers such a ping with an ordinary ack. */
export function frameInPing(fields: FrameFields, node: string, seqNo: number): Uint8Array {
  return encode(carrierKind, { frame: { ...frameKind.zero, ...fields }, node, seqNo }, MessageType.ping);
}
