import { equalBytes } from '../../base/bytes.ts';
import type { DeadlineSlot } from '../../base/deadlines.ts';
import { CodedError, WireError } from '../../base/errors.ts';
import type { Millis, StreamId } from '../../base/machine.ts';
import { MessageType } from '../../wire/message-type.ts';
import type { SwimContext } from '../context.ts';
import { explainStreamError } from '../exchange/joins.ts';
import { writeFirstMessage } from '../exchange/stream-roles.ts';
import type { StreamHandle, StreamRole, Streams } from '../exchange/streams.ts';
import type { Acceptor } from './acceptor.ts';
import type { Established } from './connection.ts';
import {
  carriesFrame,
  decodeFrame,
  type Frame,
  FrameType,
  frameInPing,
  NONCE_BYTES,
  Refusal,
} from './frames.ts';
import { connectLocally, connectOverTcp, type Endpoint } from './links.ts';
import type { Peers } from './peers.ts';

/** The maximum number of outgoing connections. The rest of the transport's 128 connections remain for gossip. */
export const MAX_OUTGOING = 48;
/**
 * The maximum number of open requests to one member. The limit prevents an unresponsive member from taking all
 * connection slots.
 */
export const MAX_OUTGOING_PER_MEMBER = 8;
/** The maximum number of requests that wait for a connection slot. */
export const MAX_QUEUED_CALLS = 4_096;
/**
 * The backoff before reconnecting to a busy member. The actual delay is random, between this value and twice this
 * value.
 */
const BUSY_BACKOFF_MS = 100;

/** A connection to open. Unless the call is cancelled, either `established` or `failed` is called, exactly once. */
export interface Call {
  readonly member: string;
  readonly topic: string;
  /** The size of the request. */
  readonly size: number;
  readonly giveUpAt: Millis;
  readonly established: Established;
  /** Reports that no connection was established, so the member's handler has certainly not run. */
  failed(now: Millis, error: CodedError): void;
}

interface Attempt {
  readonly call: Call;
  readonly timeout: DeadlineSlot;
  readonly retry: DeadlineSlot;
  state: 'queued' | 'dialling' | 'settled';
  stream: StreamId | undefined;
  /** Describes what the attempt is waiting for. This text is reported as the reason if the attempt times out. */
  obstacle: string;
}

/** Opens the outgoing connections of the direct channel, and enforces their limits (direct.md 4). */
export class Connector {
  readonly #context: SwimContext;
  readonly #parts: { readonly streams: Streams; readonly peers: Peers; readonly acceptor: Acceptor };
  /** The calls that wait for a connection slot, oldest first. */
  readonly #queued = new Set<Attempt>();
  readonly #openByMember = new Map<string, number>();
  #open = 0;

  constructor(context: SwimContext, streams: Streams, peers: Peers, acceptor: Acceptor) {
    this.#context = context;
    this.#parts = { streams, peers, acceptor };
  }

  /**
   * Starts a call, and returns a function that cancels the call. Cancelling has no effect once the connection is
   * established.
   */
  open(now: Millis, call: Call): (now: Millis) => void {
    const { deadlines, counters } = this.#context;
    const attempt: Attempt = {
      call,
      timeout: deadlines.slot((at) => this.#fail(at, attempt, unreachable(call, attempt.obstacle))),
      retry: deadlines.slot((at) => this.#dial(at, attempt)),
      state: 'queued',
      stream: undefined,
      obstacle: 'this agent has too many open connections',
    };
    attempt.timeout.set(call.giveUpAt);
    this.#queued.add(attempt);
    if (!this.#takeSlot(now, attempt) && this.#queued.size > MAX_QUEUED_CALLS) {
      counters.add('drop:direct-queue-full');
      this.#fail(now, attempt, unreachable(call, attempt.obstacle));
    }
    return (at) => this.#cancel(at, attempt);
  }

  /**
   * Reserves a connection slot, and sets a timer that opens the connection. Connecting without the timer would cause
   * deep recursion if many queued calls failed immediately.
   */
  #takeSlot(now: Millis, attempt: Attempt): boolean {
    const { member } = attempt.call;
    const used = this.#openByMember.get(member) ?? 0;
    if (this.#open >= MAX_OUTGOING || used >= MAX_OUTGOING_PER_MEMBER) return false;
    this.#queued.delete(attempt);
    this.#open += 1;
    this.#openByMember.set(member, used + 1);
    attempt.state = 'dialling';
    attempt.obstacle = 'it did not answer in time';
    attempt.retry.set(now);
    return true;
  }

  #releaseSlot(now: Millis, { member }: Call): void {
    const used = (this.#openByMember.get(member) ?? 0) - 1;
    this.#open -= 1;
    if (used > 0) this.#openByMember.set(member, used);
    else this.#openByMember.delete(member);
    for (const attempt of this.#queued) if (this.#takeSlot(now, attempt)) return;
  }

  #dial(now: Millis, attempt: Attempt): void {
    const { config } = this.#context;
    const { streams, peers, acceptor } = this.#parts;
    const { call } = attempt;
    if (call.member === config.name) {
      const admitted = acceptor.admit({ ...call, from: config.name });
      if (typeof admitted === 'number') this.#refused(now, attempt, admitted);
      else connectLocally(now, this.#context, this.#endpointOf(attempt), admitted).start(now);
      return;
    }
    const address = peers.addressOf(call.member);
    if (address === undefined) this.#fail(now, attempt, unreachable(call, 'it is not a known member'));
    else attempt.stream = streams.open(address, this.#handshake(attempt), now + config.tcpTimeoutMs);
  }

  #handshake(attempt: Attempt): StreamRole {
    const { config, random } = this.#context;
    const { member, topic, size } = attempt.call;
    const nonce = random.bytes(NONCE_BYTES);
    const frame = { type: FrameType.request, from: config.name, to: member, nonce, topic, size };
    return {
      // Leave the ping's node name empty, because an agent logs a warning if a ping is addressed to another node.
      opened: (_now, stream) => writeFirstMessage(this.#context, stream, frameInPing(frame, '', 0)),
      message: (now, stream, message) => {
        const reply = this.#readReply(attempt.call, nonce, message);
        if (reply instanceof CodedError) this.#fail(now, attempt, reply);
        else this.#answered(now, attempt, stream, reply);
      },
      broken: (now, stream, error) => {
        const { text } = explainStreamError(stream.peer, error);
        const why =
          error.type === 'ended' ? "the agent at that member's address has a different name or label" : text;
        this.#fail(now, attempt, unreachable(attempt.call, why));
      },
    };
  }

  #readReply(call: Call, nonce: Uint8Array, message: Uint8Array): Frame | CodedError {
    if (message[0] !== MessageType.ack) return unreachable(call, 'it could not read the handshake');
    if (!carriesFrame(message)) {
      return new CodedError(
        'ERR_DIRECT_UNSUPPORTED',
        `'${call.member}' runs Serf, so it cannot answer. Run a reeve agent on it.`,
      );
    }
    try {
      const reply = decodeFrame(message);
      const isAccepted = reply.type === FrameType.accept && reply.challenge.length === NONCE_BYTES;
      if (equalBytes(reply.nonce, nonce) && (isAccepted || reply.type === FrameType.refuse)) return reply;
      throw new WireError('direct-replay', 'its reply does not match the handshake');
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.#context.counters.add(`drop:${error.code}`);
      return unreachable(call, error.message);
    }
  }

  #answered(now: Millis, attempt: Attempt, stream: StreamHandle, reply: Frame): void {
    if (reply.type === FrameType.refuse) {
      stream.close();
      this.#refused(now, attempt, reply.refusal);
      return;
    }
    const nonces = { local: reply.nonce, remote: reply.challenge };
    connectOverTcp(now, this.#context, { stream, nonces }, this.#endpointOf(attempt)).start(now);
  }

  #refused(now: Millis, attempt: Attempt, refusal: number): void {
    const { call } = attempt;
    if (refusal === Refusal.busy) {
      attempt.obstacle = 'it has too many open connections';
      attempt.retry.set(now + BUSY_BACKOFF_MS * (1 + this.#context.random.float()));
    } else if (refusal === Refusal.topic) {
      const text = `'${call.member}' has no handler for the request '${call.topic}'. The member runs an older release of reeve, or is a program that uses the library.`;
      this.#fail(now, attempt, new CodedError('ERR_DIRECT_TOPIC', text));
    } else this.#fail(now, attempt, unreachable(call, 'it refused the request'));
  }

  /** Marks an attempt as successful. The attempt keeps its connection slot until the connection closes. */
  #endpointOf(attempt: Attempt): Endpoint {
    const { call } = attempt;
    attempt.state = 'settled';
    attempt.timeout.cancel();
    this.#context.counters.add('direct-connections-opened');
    return {
      member: call.member,
      established: call.established,
      release: (now) => this.#releaseSlot(now, call),
    };
  }

  #fail(now: Millis, attempt: Attempt, error: CodedError): void {
    this.#cancel(now, attempt);
    this.#context.counters.add('direct-connections-failed');
    attempt.call.failed(now, error);
  }

  #cancel(now: Millis, attempt: Attempt): void {
    const { state, call, stream } = attempt;
    if (state === 'settled') return;
    attempt.state = 'settled';
    attempt.timeout.cancel();
    attempt.retry.cancel();
    if (stream !== undefined) this.#parts.streams.abandon(stream);
    if (state === 'queued') this.#queued.delete(attempt);
    else this.#releaseSlot(now, call);
  }
}

function unreachable({ member }: Call, why: string): CodedError {
  return new CodedError('ERR_DIRECT_UNREACHABLE', `The request did not reach '${member}': ${why}.`);
}
