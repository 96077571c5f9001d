import { MessageType } from '../../src/wire/message-type.ts';
import { encode, i64, struct } from '../../src/wire/msgpack.ts';

const HEADER = struct<{ readonly userMsgLen: number }>({ userMsgLen: ['UserMsgLen', i64] });

/** Encodes a user message for a stream (memberlist.md 2.4). reeve accepts such messages, but never sends one. */
export function encodeUserStream(payload: Uint8Array): Uint8Array {
  return encode(HEADER, { userMsgLen: payload.length }, MessageType.user, payload);
}
