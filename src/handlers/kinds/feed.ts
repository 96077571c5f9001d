import { Ring } from '../../base/ring.ts';
import { jsonIn, jsonText } from '../../base/text.ts';
import type { ClusterEvent } from '../../events/event.ts';
import { eventJson } from '../../events/json.ts';
import type { SupervisedSpec } from '../supervised.ts';

/**
 * The maximum number of queries that are remembered so that the handler process can answer those queries.
 * Beyond this limit, the oldest queries are forgotten. Those queries have usually expired already.
 */
const MAX_OPEN_QUERIES = 1_024;

interface Sent {
  readonly id: number;
  readonly event: ClusterEvent;
  readonly attempt: number;
}

/**
 * Delivers events to the process of a persistent handler. Events wait in a bounded queue and are sent as JSON lines. If
 * acknowledgements are enabled, an event is kept until it is acknowledged. Event ids start at 1 and are never reused.
 * After the process restarts, unacknowledged events are resent first, in order and with their original ids.
 */
export class Feed {
  readonly counts = {
    /**
     * The number of events that were acknowledged. If acknowledgements are disabled, the number of events that were
     * written.
     */
    delivered: 0,
    /** Events dropped because the queue was full. */
    dropped: 0,
    /** The number of events that were abandoned because they were still unacknowledged after the last attempt. */
    givenUp: 0,
  };
  readonly #spec: SupervisedSpec;
  readonly #waiting: Ring<ClusterEvent>;
  #again: Sent[] = [];
  readonly #inFlight = new Map<number, Sent>();
  readonly #queries = new Map<number, number>();
  #lastId = 0;

  constructor(spec: SupervisedSpec) {
    this.#spec = spec;
    this.#waiting = new Ring(spec.queue.limit);
  }

  get queued(): number {
    return this.#waiting.size + this.#again.length;
  }

  get inFlight(): number {
    return this.#inFlight.size;
  }

  /** Queues an event. Returns false if either this event or an older queued event had to be dropped. */
  offer(event: ClusterEvent): boolean {
    const { limit, overflow } = this.#spec.queue;
    if (overflow === 'drop-newest' && this.#waiting.size >= limit) {
      this.counts.dropped += 1;
      return false;
    }
    const lost = this.#waiting.push(event);
    if (lost !== undefined) this.counts.dropped += 1;
    return lost === undefined;
  }

  /**
   * The next line to write, with its newline. Undefined if the queue is empty or too many events are unacknowledged.
   */
  next(): string | undefined {
    const { acknowledge, inFlight } = this.#spec;
    if (acknowledge && this.#inFlight.size >= inFlight) return undefined;
    const sent = this.#again.shift() ?? this.#fresh();
    if (sent === undefined) return undefined;
    // Without acknowledgements, a line counts as delivered once it is written.
    if (acknowledge) this.#inFlight.set(sent.id, sent);
    else this.counts.delivered += 1;
    if (sent.event.type === 'query') this.#trackQuery(sent.id, sent.event.id);
    const again = sent.attempt === 1 ? {} : { attempt: sent.attempt };
    return `${jsonText({ id: sent.id, ...eventJson(sent.event), ...again })}\n`;
  }

  /** Marks an event as processed. Returns false if the event was not awaiting an acknowledgement. */
  acknowledge(id: number): boolean {
    if (!this.#inFlight.delete(id)) return false;
    this.counts.delivered += 1;
    return true;
  }

  takeQuery(id: number): number | undefined {
    const handle = this.#queries.get(id);
    this.#queries.delete(id);
    return handle;
  }

  /** Call after the process has exited. Unacknowledged events are resent unless they have used up their attempts. */
  restarted(): void {
    const { attempts } = this.#spec.retry;
    const again: Sent[] = [];
    for (const sent of this.#inFlight.values()) {
      if (attempts > 0 && sent.attempt >= attempts) this.counts.givenUp += 1;
      else again.push({ ...sent, attempt: sent.attempt + 1 });
    }
    this.#inFlight.clear();
    this.#again = [...again, ...this.#again].sort((a, b) => a.id - b.id);
  }

  clear(): number {
    const lost = this.queued;
    while (this.#waiting.size > 0) this.#waiting.shift();
    this.#again = [];
    this.counts.dropped += lost;
    return lost;
  }

  #fresh(): Sent | undefined {
    const event = this.#waiting.shift();
    if (event === undefined) return undefined;
    this.#lastId += 1;
    return { id: this.#lastId, event, attempt: 1 };
  }

  #trackQuery(id: number, handle: number): void {
    this.#queries.set(id, handle);
    if (this.#queries.size <= MAX_OPEN_QUERIES) return;
    const [oldest] = this.#queries.keys();
    if (oldest !== undefined) this.#queries.delete(oldest);
  }
}

export interface Acknowledgement {
  readonly ack: number;
  readonly answer: string | undefined;
}

/** The acknowledgement in a line of output, such as `{"ack": 7, "answer": "fine"}`; undefined for any other line. */
export function acknowledgementIn(line: string): Acknowledgement | undefined {
  const { ack, answer } = ((line.startsWith('{') && jsonIn(line)) || {}) as Readonly<Record<string, unknown>>;
  return typeof ack === 'number'
    ? { ack, answer: typeof answer === 'string' ? answer : undefined }
    : undefined;
}

/** Longer lines are truncated; no valid reply is this long. */
const MAX_LINE_CHARS = 65_536;

/**
 * Splits a byte stream into lines and passes the lines to `onLine` without line endings. Invalid UTF-8
 * becomes U+FFFD.
 */
export function lineSplitter(onLine: (line: string) => void): (bytes: Uint8Array) => void {
  const decoder = new TextDecoder('utf-8', { ignoreBOM: true });
  let rest = '';
  return (bytes) => {
    const lines = `${rest}${decoder.decode(bytes, { stream: true })}`.split('\n');
    rest = (lines.pop() ?? '').slice(0, MAX_LINE_CHARS);
    for (const line of lines) onLine(line.slice(0, MAX_LINE_CHARS));
  };
}
