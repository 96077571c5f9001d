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
import { type EnvelopeConfig, sealStream } from '../../src/wire/envelope.ts';

/** The direct channel of fake members (docs/protocol/direct.md). A reply must fit in one record. */

/** For each topic, the function that returns a member's reply to a request. */
export type Topics = Readonly<Record<string, (request: Buffer, member: string) => Uint8Array>>;

const random = seededRandom(1);

/** Answers the request on a new connection. Closes every other kind of connection. */
export function answerRequest(socket: Socket, topics: Topics, envelope: EnvelopeConfig): void {
  const decoder = new StreamDecoder(envelope, 'accepting');
  const readHandshake = (chunk: Buffer): void => {
    decoder.push(chunk);
    const message = decoder.take();
    if (message === undefined) return;
    socket.off('data', readHandshake);
    if (carriesFrame(message)) accept(socket, decodeFrame(message), topics, envelope);
    else socket.destroy();
  };
  socket.on('data', readHandshake);
}

function accept(socket: Socket, frame: Frame, topics: Topics, envelope: EnvelopeConfig): void {
  const { from, to, nonce, topic, size } = frame;
  const replyTo = topics[topic];
  const handshake = { from: to, to: from, nonce };
  if (replyTo === undefined) {
    const refusal = frameInAck({ ...handshake, type: FrameType.refuse, refusal: Refusal.topic });
    socket.end(sealStream(refusal, envelope, random));
    return;
  }
  const challenge = random.bytes(NONCE_BYTES);
  const codec = new RecordCodec(envelope, random, { local: challenge, remote: nonce });
  socket.write(sealStream(frameInAck({ ...handshake, type: FrameType.accept, challenge }), envelope, random));
  let request = Buffer.alloc(0);
  socket.on('data', (chunk: Buffer) => {
    for (const { type, body } of codec.open(chunk)) {
      if (type !== RecordType.data) continue;
      request = Buffer.concat([request, body]);
      if (request.length < size) continue;
      const data = codec.seal({ type, body: replyTo(request, to) });
      socket.write(Buffer.concat([data, codec.seal({ type: RecordType.end, body: NO_BYTES })]));
    }
  });
}
