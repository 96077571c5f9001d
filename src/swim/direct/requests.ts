import { MAX_DIRECT_BODY_BYTES } from '../../base/direct.ts';
import { CodedError, WireError } from '../../base/errors.ts';
import type { Millis } from '../../base/machine.ts';
import type { SwimContext } from '../context.ts';
import type { Acceptor } from './acceptor.ts';
import type { Connection } from './connection.ts';
import type { Connector } from './connector.ts';

/** The longest time for which a request may stay open. The limit applies to both the requester and the responder. */
export const MAX_REQUEST_MS = 600_000;

export interface Request {
  readonly member: string;
  readonly topic: string;
  /** The caller must not change the payload until the request has settled. */
  readonly payload: Uint8Array;
  readonly timeoutMs: Millis;
}

/** Sends the reply to a request. If `reply` is an error, the requester receives the error's message. */
export type Respond = (now: Millis, reply: Uint8Array | Error) => void;

/** Handles a request inside the state machine. The handler may call `respond` immediately or later. */
export type RequestHandler = (now: Millis, from: string, payload: Uint8Array, respond: Respond) => void;

/**
 * Sends and serves requests. Each request has its own connection. On that connection, each side sends one body and then
 * ends its output.
 */
export class Requests {
  readonly #context: SwimContext;
  readonly #connector: Connector;
  readonly #acceptor: Acceptor;

  constructor(context: SwimContext, connector: Connector, acceptor: Acceptor) {
    this.#context = context;
    this.#connector = connector;
    this.#acceptor = acceptor;
  }

  /**
   * Sends a request, which is delivered at most once. `settled` is called exactly once, unless the returned function
   * cancels the request first. Throws ERR_DIRECT_LIMIT if the payload is too large.
   */
  send(
    now: Millis,
    { member, topic, payload, timeoutMs }: Request,
    settled: (now: Millis, reply: Uint8Array | CodedError) => void,
  ): (now: Millis) => void {
    if (payload.length > MAX_DIRECT_BODY_BYTES) {
      throw new CodedError(
        'ERR_DIRECT_LIMIT',
        `The request to '${member}' was not sent: ${tooLarge(payload)}.`,
      );
    }
    const giveUpAt = giveUpTime(now, timeoutMs);
    let open: Connection | undefined;
    const finish = (at: Millis, reply: Uint8Array | CodedError): void => {
      cancel(at);
      settled(at, reply);
    };
    const timeout = this.#context.deadlines.slot((at) => {
      this.#context.counters.add('direct-requests-timed-out');
      const text = `'${member}' did not reply within ${timeoutMs} ms. It may have handled the request.`;
      finish(at, new CodedError('ERR_DIRECT_TIMEOUT', text));
    });
    const cancelCall = this.#connector.open(now, {
      member,
      topic,
      size: payload.length,
      giveUpAt,
      failed: settled,
      established: (at, connection) => {
        open = connection;
        timeout.set(giveUpAt);
        connection.send(at, payload);
        const body = new Body(connection, MAX_DIRECT_BODY_BYTES);
        return {
          data: (then, bytes) => body.add(then, bytes),
          ended: (then) => finish(then, body.bytes),
          failed: finish,
        };
      },
    });
    const cancel = (at: Millis): void => {
      cancelCall(at);
      timeout.cancel();
      open?.abort(at, 'the request was cancelled');
    };
    return cancel;
  }

  /**
   * Sets the handler for a topic. A topic can have only one handler. The handler is called when the whole request has
   * arrived.
   */
  serve(topic: string, handler: RequestHandler): void {
    this.#acceptor.serve(topic, (now, connection, size) => {
      const body = new Body(connection, size);
      const timeout = this.#context.deadlines.slot((at) => connection.abort(at, 'the request took too long'));
      timeout.set(now + MAX_REQUEST_MS);
      const respond: Respond = (at, reply) => {
        if (connection.isClosed) return;
        if (reply instanceof Error || reply.length > MAX_DIRECT_BODY_BYTES) {
          timeout.cancel();
          connection.abort(
            at,
            reply instanceof Error ? reply.message : `the reply was not sent: ${tooLarge(reply)}`,
          );
          return;
        }
        connection.send(at, reply);
      };
      return {
        data: (at, bytes) => body.add(at, bytes),
        ended: (at) => handler(at, connection.member, body.bytes, respond),
        drained: () => {
          if (connection.isClosed) timeout.cancel();
        },
        failed: () => timeout.cancel(),
      };
    });
  }
}

/** Converts a timeout to a deadline. A timeout that is not a positive number expires at once. */
function giveUpTime(now: Millis, timeoutMs: Millis): Millis {
  return now + (timeoutMs > 0 ? Math.min(timeoutMs, MAX_REQUEST_MS) : 0);
}

function tooLarge(body: Uint8Array): string {
  return `it has ${body.length} bytes, and the limit is ${MAX_DIRECT_BODY_BYTES}`;
}

/**
 * Collects a request or a reply in one buffer, so that many small records need no more memory than a few large records.
 */
class Body {
  readonly #connection: Connection;
  readonly #maxBytes: number;
  #buffer = new Uint8Array(0);
  #length = 0;

  constructor(connection: Connection, maxBytes: number) {
    this.#connection = connection;
    this.#maxBytes = maxBytes;
  }

  get bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.#length);
  }

  /** Throws WireError if the body becomes too large. */
  add(now: Millis, chunk: Uint8Array): void {
    const length = this.#length + chunk.length;
    if (length > this.#maxBytes)
      throw new WireError('direct-too-large', `the body exceeds ${this.#maxBytes} bytes`);
    if (length > this.#buffer.length) {
      const grown = new Uint8Array(Math.min(Math.max(length, 2 * this.#buffer.length), this.#maxBytes));
      grown.set(this.bytes);
      this.#buffer = grown;
    }
    this.#buffer.set(chunk, this.#length);
    this.#length = length;
    this.#connection.consumed(now, chunk.length);
  }
}
