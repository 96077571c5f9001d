import type { Socket } from 'node:net';
import { NO_BYTES } from '../../src/base/bytes.ts';
import { seededRandom } from '../../src/base/random.ts';
import {
  carriesFrame,
  decodeFrame,
  type Frame,
  FrameType,
  frameInAck,
  NONCE_BYTES,
  Refusal,
} from '../../src/swim/direct/frames.ts';
import { RecordCodec, RecordType } from '../../src/swim/direct/records.ts';
import { StreamDecoder } from '../../src/swim/exchange/stream-decoder.ts';
import { envelope } from '../vectors/load.ts';

/** The direct channel of fake members (docs/protocol/direct.md). A request and its reply must each fit in one record. */

/** For each topic, the function that returns the reply to a request. */
export type Topics = Readonly<Record<string, (request: Buffer) => Uint8Array>>;

const PLAIN = envelope();
const random = seededRandom(1);

/** Answers the request on a new connection. Closes every other kind of connection. */
export function answerRequest(socket: Socket, topics: Topics): void {
  const decoder = new StreamDecoder(PLAIN, 'accepting');
  const readHandshake = (chunk: Buffer): void => {
    decoder.push(chunk);
    const message = decoder.take();
    if (message === undefined) return;
    socket.off('data', readHandshake);
    if (carriesFrame(message)) accept(socket, decodeFrame(message), topics);
    else socket.destroy();
  };
  socket.on('data', readHandshake);
}

function accept(socket: Socket, { from, to, nonce, topic }: Frame, topics: Topics): void {
  const replyTo = topics[topic];
  const handshake = { from: to, to: from, nonce };
  if (replyTo === undefined) {
    socket.end(frameInAck({ ...handshake, type: FrameType.refuse, refusal: Refusal.topic }));
    return;
  }
  const challenge = random.bytes(NONCE_BYTES);
  const codec = new RecordCodec(PLAIN, random, { local: challenge, remote: nonce });
  socket.write(frameInAck({ ...handshake, type: FrameType.accept, challenge }));
  socket.on('data', (chunk: Buffer) => {
    for (const { type, body } of codec.open(chunk)) {
      if (type !== RecordType.data) continue;
      const data = codec.seal({ type, body: replyTo(Buffer.from(body)) });
      socket.write(Buffer.concat([data, codec.seal({ type: RecordType.end, body: NO_BYTES })]));
    }
  });
}
