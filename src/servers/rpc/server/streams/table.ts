import type { Millis } from '../../../../base/machine.ts';
import type { TraceLevel } from '../../../../base/trace.ts';
import type { EventFilter } from '../../../../events/filter.ts';
import type { QueryRun } from '../../backend.ts';
import { wirePayload, wireText, wireTextMap } from '../../wire/codec.ts';
import { pumpEvents, type StreamHost } from './event.ts';
import { pumpLogs } from './monitor.ts';
import { PendingQueries } from './pending.ts';

/**
 * The maximum number of event streams and running queries per connection. A query runs until its deadline, so a client
 * that sends a hundred queries per second needs a few hundred slots.
 */
export const MAX_STREAMS = 512;

interface Stream {
  readonly kind: 'events' | 'monitor' | 'query';
  readonly seq: bigint;
  readonly over: AbortController;
}

/** The streams of one connection: event streams and queries, indexed by sequence number, and at most one log monitor. */
export class StreamTable {
  readonly #host: StreamHost;
  readonly #pending: PendingQueries;
  readonly #streams = new Set<Stream>();
  /** The most recently started log monitor. That monitor may already have stopped. */
  #monitor: Stream | undefined;
  #isClosed = false;

  constructor(host: StreamHost, now: () => Millis) {
    this.#host = host;
    this.#pending = new PendingQueries(now);
  }

  /** True when `seq` names an event stream. */
  has(seq: bigint): boolean {
    return [...this.#streams].some((stream) => stream.kind === 'events' && stream.seq === seq);
  }

  get hasMonitor(): boolean {
    return this.#monitor !== undefined && this.#streams.has(this.#monitor);
  }

  /** True if the connection has no active streams or queries. */
  get isEmpty(): boolean {
    return this.#streams.size === 0;
  }

  get isFull(): boolean {
    return this.#streams.size - (this.hasMonitor ? 1 : 0) >= MAX_STREAMS;
  }

  /** The backend's id for a query that was streamed to this connection; undefined if the query has expired. */
  pendingQuery(id: bigint): number | undefined {
    return this.#pending.find(id);
  }

  startEvents(seq: bigint, filters: readonly EventFilter[]): void {
    // As in Serf, the log line about an event is sent before the event itself. Programs that read `serf monitor` rely
    // on that order.
    const ready = (): Promise<void> | void => {
      if (!this.hasMonitor) return this.#host.ready();
      return new Promise<void>((resolve) => setImmediate(resolve)).then(() => this.#host.ready());
    };
    const host = { ...this.#host, ready };
    this.#start('events', seq, (signal) => pumpEvents(host, seq, filters, this.#pending, signal));
  }

  startMonitor(seq: bigint, level: TraceLevel): void {
    this.#monitor = this.#start('monitor', seq, (signal) => pumpLogs(this.#host, seq, level, signal));
  }

  /** @param counted whether the final record lists the nodes that did not respond */
  startQuery(seq: bigint, records: QueryRun, counted: boolean): void {
    this.#start('query', seq, (signal) => pumpQuery({ host: this.#host, seq, records, counted, signal }));
  }

  /** Stops the monitor or event stream with this `seq`, if any. Queries cannot be stopped (agent.md 4.5). */
  stop(seq: bigint): void {
    for (const stream of this.#streams) {
      if (stream.kind === 'query' || stream.seq !== seq) continue;
      stream.over.abort();
      this.#streams.delete(stream);
    }
  }

  /** Stops all streams after the client has disconnected. */
  close(): void {
    this.#isClosed = true;
    for (const { over } of this.#streams) over.abort();
  }

  #start(kind: Stream['kind'], seq: bigint, pump: (signal: AbortSignal) => Promise<void>): Stream {
    const stream: Stream = { kind, seq, over: new AbortController() };
    if (this.#isClosed) stream.over.abort();
    this.#streams.add(stream);
    pump(stream.over.signal)
      .catch((error: unknown) => this.#host.failed(error))
      .finally(() => this.#streams.delete(stream));
    return stream;
  }
}

interface PumpedQuery {
  readonly host: StreamHost;
  readonly seq: bigint;
  readonly records: QueryRun;
  /** True if the `done` record lists the nodes that did not respond. That list is a reeve extension. */
  readonly counted: boolean;
  readonly signal: AbortSignal;
}

/**
 * Sends a query's replies as records of `seq`, then `done` when the query ends (agent.md 4.3). The query continues if
 * the client disconnects.
 */
async function pumpQuery({ host, seq, records, counted, signal }: PumpedQuery): Promise<void> {
  try {
    for await (const record of records) {
      if (signal.aborted) return;
      // Old clients interpret a record without a sender as the end of the query.
      if (record.from === '') continue;
      const payload = record.type === 'response' ? wirePayload(record.payload) : null;
      host.record(seq, { From: wireText(record.from), Payload: payload, Type: record.type });
    }
  } finally {
    const { silent = [], reasons, results, awaitsJoin = false } = records.tally ?? {};
    const done = {
      From: '',
      Payload: null,
      Type: 'done',
      ...(counted && { Silent: silent.map(wireText) }),
      ...(reasons && { Reasons: wireTextMap(reasons), AwaitsJoin: awaitsJoin }),
      ...(results && { Results: wireTextMap(results) }),
    };
    if (!signal.aborted) host.record(seq, done);
  }
}
