import { MAX_DIRECT_BODY_BYTES } from '../../base/direct.ts';
import { WireError } from '../../base/errors.ts';
import type { Millis } from '../../base/machine.ts';
import { sealStream } from '../../wire/envelope.ts';
import type { SwimContext } from '../context.ts';
import type { StreamHandle } from '../exchange/streams.ts';
import { checkFrame } from './admission.ts';
import type { Connection, ConnectionEvents } from './connection.ts';
import { decodeFrame, type Frame, FrameType, frameInAck, NONCE_BYTES, Refusal } from './frames.ts';
import { connectOverTcp, type Endpoint } from './links.ts';

/** The maximum number of incoming connections. */
export const MAX_INCOMING = 128;
/** The limit on the total size of the requests that are being received or handled. */
export const MAX_INCOMING_REQUEST_BYTES = 32 * 1024 * 1024;

/** Called when an incoming connection is established. `size` is the announced size of a request. */
export type Service = (now: Millis, connection: Connection, size: number) => ConnectionEvents;

/** Answers the handshakes of incoming connections, and enforces the limits on these connections (direct.md 4). */
export class Acceptor {
  readonly #context: SwimContext;
  readonly #services = new Map<string, Service>();
  #open = 0;
  #requestBytes = 0;

  constructor(context: SwimContext) {
    this.#context = context;
  }

  serve(topic: string, service: Service): void {
    this.#services.set(topic, service);
  }

  /** Handles a TCP ping that carries a frame, and takes ownership of the ping's stream. */
  accept(now: Millis, stream: StreamHandle, message: Uint8Array): void {
    const { config, counters, envelope, random } = this.#context;
    let frame: Frame;
    try {
      frame = decodeFrame(message);
      checkFrame(config, stream.peer, frame);
      if (frame.type !== FrameType.request) {
        throw new WireError(
          'direct-frame',
          `direct frame type ${frame.type} is not valid as the first frame of a connection`,
        );
      }
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      counters.add(`drop:${error.code}`);
      stream.close();
      return;
    }
    const admitted = this.admit(frame);
    const reply = { from: config.name, to: frame.from, nonce: frame.nonce };
    if (typeof admitted === 'number') {
      stream.write(
        sealStream(frameInAck({ ...reply, type: FrameType.refuse, refusal: admitted }), envelope, random),
      );
      stream.close();
      return;
    }
    const challenge = random.bytes(NONCE_BYTES);
    stream.write(sealStream(frameInAck({ ...reply, type: FrameType.accept, challenge }), envelope, random));
    connectOverTcp(
      now,
      this.#context,
      { stream, nonces: { local: challenge, remote: frame.nonce } },
      admitted,
    );
  }

  /** Reserves a connection slot and the memory for a request, or returns a `Refusal`. */
  admit({ from, topic, size }: Pick<Frame, 'from' | 'topic' | 'size'>): Endpoint | number {
    const { counters } = this.#context;
    const service = this.#services.get(topic);
    if (service === undefined || size > MAX_DIRECT_BODY_BYTES) {
      counters.add(service === undefined ? 'drop:direct-topic' : 'drop:direct-too-large');
      return service === undefined ? Refusal.topic : Refusal.size;
    }
    if (this.#open >= MAX_INCOMING || this.#requestBytes + size > MAX_INCOMING_REQUEST_BYTES) {
      counters.add('drop:direct-busy');
      return Refusal.busy;
    }
    counters.add('direct-connections-accepted');
    this.#open += 1;
    this.#requestBytes += size;
    return {
      member: from,
      established: (now, connection) => service(now, connection, size),
      release: () => {
        this.#open -= 1;
        this.#requestBytes -= size;
      },
    };
  }
}
