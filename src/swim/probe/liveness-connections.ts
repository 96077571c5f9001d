import type { Millis, StreamId } from '../../base/machine.ts';
import type { SwimContext } from '../context.ts';
import type { MemberFacts } from '../delegate.ts';
import type { StreamPing } from '../exchange/stream-roles.ts';
import type { StreamHandle } from '../exchange/streams.ts';
import { isReeve } from '../members/versions.ts';

/** Lines that we open; on average as many are opened to us. */
const OUTBOUND_CONNECTIONS = 2;
/** A connection that ended sooner was none: its peer pinged us, or does not keep it. */
const HELD_MS = 1_000;
/** Before a line is tried again; doubles up to the second value. */
const RETRY_MS = 1_000;
const MAX_RETRY_MS = 600_000;

export interface LivenessParts {
  /** Pings a member over a stream. */
  readonly open: (now: Millis, target: MemberFacts, ping: StreamPing) => StreamId;
  readonly abandon: (id: StreamId) => void;
  /** The line of a member has ended: its process may be gone. */
  readonly ended: (now: Millis, name: string) => void;
}

interface Connection {
  stream: StreamId | undefined;
  retryMs: Millis;
  retryAt: Millis;
}

/**
 * Idle connections between neighbours on the rings. The kernel closes them when a process dies, however it dies, so the
 * neighbours know it within milliseconds (memberlist.md 4.11). Only agents like ours keep them.
 */
export class LivenessConnections {
  readonly #context: SwimContext;
  readonly #parts: LivenessParts;
  /** Those that we opened, by the member at the other end. */
  readonly #connections = new Map<string, Connection>();

  constructor(context: SwimContext, parts: LivenessParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** Lets go of who is no neighbour any more, and opens one missing line. */
  maintain(now: Millis): void {
    const { config, members, rings } = this.#context;
    if (!config.deaths.inquests) return;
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

  /** A member has pinged us over a stream. True when the stream is kept: it may be its line to us. */
  pinged(now: Millis, stream: StreamHandle, name: string): boolean {
    const { config, members } = this.#context;
    const member = members.get(name);
    if (!config.deaths.inquests || member === undefined || !isReeve(member.facts.vsn)) return false;
    // A second node of our name, or a liar: we would look into our own death.
    if (name === config.name) return false;
    this.#hold(now, stream, name);
    return true;
  }

  /** A line begins; whoever holds it at the other end may die. */
  #hold(since: Millis, stream: StreamHandle, name: string, ended?: (now: Millis) => void): void {
    stream.hold((now) => {
      ended?.(now);
      if (now - since >= HELD_MS) this.#parts.ended(now, name);
    });
  }

  #open(now: Millis, target: MemberFacts): void {
    const { name } = target;
    const line = this.#connections.get(name) ?? { stream: undefined, retryMs: RETRY_MS, retryAt: now };
    const ended = (at: Millis): void => {
      line.stream = undefined;
      line.retryAt = at + line.retryMs;
      line.retryMs = Math.min(2 * line.retryMs, MAX_RETRY_MS);
    };
    this.#connections.set(name, line);
    this.#context.counters.add('lifelines');
    line.stream = this.#parts.open(now, target, {
      answered: (since, stream) =>
        this.#hold(since, stream, name, (at) => {
          if (at - since >= HELD_MS) line.retryMs = RETRY_MS;
          ended(at);
        }),
      failed: ended,
    });
  }
}
