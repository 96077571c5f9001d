import { type Backoff, backoffMs } from '../../base/backoff.ts';
import type { Millis, StreamId } from '../../base/machine.ts';
import type { SwimContext } from '../context.ts';
import type { MemberFacts } from '../delegate.ts';
import type { StreamPing } from '../exchange/stream-roles.ts';
import type { StreamHandle } from '../exchange/streams.ts';
import { isReeve } from '../members/versions.ts';

/**
 * The number of liveness connections that this node opens. On average, this node also accepts this many liveness
 * connections. With fewer, a mass failure usually kills some process together with all of its neighbours.
 */
const OUTBOUND_CONNECTIONS = 3;
/**
 * The minimum lifetime of a liveness connection. If a connection closes sooner, either the connection carried an
 * ordinary TCP ping or the peer does not support liveness connections.
 */
const HELD_MS = 1_000;
const RECONNECT: Backoff = { firstMs: 1_000, maxMs: 600_000 };

export interface LivenessParts {
  readonly open: (now: Millis, target: MemberFacts, ping: StreamPing) => StreamId;
  readonly abandon: (id: StreamId) => void;
  /** A member's liveness connection has closed, so the member's process may have exited. */
  readonly ended: (now: Millis, name: string) => void;
}

interface Connection {
  stream: StreamId | undefined;
  failures: number;
  retryAt: Millis;
}

/**
 * Maintains idle connections between neighbours on the rings. If a process exits for any reason, the kernel closes the
 * connections of that process, so the neighbours detect the exit within milliseconds (memberlist.md 4.11). Only reeve
 * agents keep these connections open.
 */
export class LivenessConnections {
  readonly #context: SwimContext;
  readonly #parts: LivenessParts;
  /** Outbound connections, keyed by member name. */
  readonly #connections = new Map<string, Connection>();

  constructor(context: SwimContext, parts: LivenessParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** Closes connections to former neighbours, and opens one missing connection. */
  maintain(now: Millis): void {
    const { config, members, rings, awareness } = this.#context;
    if (!config.deaths.inquests || awareness.isStarved(now)) return;
    const wanted: MemberFacts[] = [];
    for (const name of rings.successors) {
      const facts = members.get(name)?.facts;
      if (facts !== undefined && isReeve(facts.vsn)) wanted.push(facts);
      if (wanted.length === OUTBOUND_CONNECTIONS) break;
    }
    for (const [name, { stream }] of this.#connections) {
      if (wanted.some((facts) => facts.name === name)) continue;
      this.#connections.delete(name);
      if (stream !== undefined) this.#parts.abandon(stream);
    }
    const missing = wanted.find(({ name }) => {
      const line = this.#connections.get(name);
      return line === undefined || (line.stream === undefined && now >= line.retryAt);
    });
    if (missing !== undefined) this.#open(now, missing);
  }

  /** Handles a TCP ping from a member. Returns true if the stream is kept as a possible liveness connection. */
  pinged(now: Millis, stream: StreamHandle, name: string): boolean {
    const { config, members } = this.#context;
    const member = members.get(name);
    if (!config.deaths.inquests || member === undefined || !isReeve(member.facts.vsn)) return false;
    // Reject a ping whose sender has this node's own name. The name may be a duplicate or forged, and keeping the
    // connection could make this node run a failure check on itself.
    if (name === config.name) return false;
    this.#hold(now, stream, name);
    return true;
  }

  /** Holds a connection open. Reports when the peer closes the connection. */
  #hold(since: Millis, stream: StreamHandle, name: string, ended?: (now: Millis) => void): void {
    stream.hold((now) => {
      ended?.(now);
      if (now - since >= HELD_MS) this.#parts.ended(now, name);
    });
  }

  #open(now: Millis, target: MemberFacts): void {
    const { name } = target;
    const line = this.#connections.get(name) ?? { stream: undefined, failures: 0, retryAt: now };
    const ended = (at: Millis): void => {
      line.stream = undefined;
      line.retryAt = at + backoffMs(RECONNECT, ++line.failures);
    };
    this.#connections.set(name, line);
    this.#context.counters.add('lifelines');
    line.stream = this.#parts.open(now, target, {
      answered: (since, stream) =>
        this.#hold(since, stream, name, (at) => {
          if (at - since >= HELD_MS) line.failures = 0;
          ended(at);
        }),
      failed: ended,
    });
  }
}
