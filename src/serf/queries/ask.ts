import { CodedError } from '../../base/errors.ts';
import type { LamportTime } from '../../base/lamport-time.ts';
import type { Millis } from '../../base/machine.ts';
import { log10 } from '../../base/math.ts';
import { keepNewest } from '../../base/newest.ts';
import type { QueueUsage } from '../../base/queue-usage.ts';
import type { QueryParams } from '../../base/requests.ts';
import type { SerfContext } from '../context.ts';
import type { SerfQueues } from '../events/queues.ts';
import type { SerfMemberView } from '../members/table.ts';
import { QueryFlag, type QueryMessage, type QueryResponseMessage, queryCodec } from '../messages.ts';
import type { IncomingQueries } from './answer.ts';
import { encodeFilters } from './filter.ts';
import { queryTargetsOf } from './params.ts';
import { type AnswerSink, ResponseCollector } from './responses.ts';

/**
 * The maximum number of concurrent local queries. If the limit is reached, the query with the latest deadline is
 * evicted.
 */
export const MAX_RUNNING_QUERIES = 1024;
const FIRST_PROTOCOL_WITH_QUERIES = 4;
/** Query IDs are 31 random bits, as in Serf. */
const ID_BOUND = 0x8000_0000;
const MAX_RELAY_FACTOR = 255;
const NANOS_PER_MILLI = 1_000_000;

export interface RunningQuery {
  /** Identifies the query among this node's running queries. */
  readonly ltime: LamportTime;
  readonly id: number;
  readonly timeoutMs: number;
}

/** Returns the default query timeout in ms: gossip interval · multiplier · ⌈log10(members + 1)⌉ (serf.md 10.2). */
export function defaultQueryTimeoutMs(gossipIntervalMs: number, mult: number, liveCount: number): number {
  return gossipIntervalMs * mult * Math.ceil(log10(liveCount + 1));
}

export interface OutgoingParts {
  readonly members: SerfMemberView;
  readonly queues: Pick<SerfQueues, 'add' | 'queries'>;
  /**
   * The handler of incoming queries. This handler also receives local queries, because this node may be one of their
   * targets.
   */
  readonly incoming: Pick<IncomingQueries, 'receive'>;
}

/** Starts local queries and collects their acks and responses (serf.md 10.1, 10.7). */
export class OutgoingQueries {
  readonly #context: SerfContext;
  readonly #parts: OutgoingParts;
  readonly #unprivileged = new WeakSet<ResponseCollector>();
  readonly #running = new Map<LamportTime, ResponseCollector>();
  /** The encoded message of each running query. */
  readonly #broadcasts = new Map<LamportTime, Uint8Array>();
  /** The deadlines of the latest queries that have ended, by query ID. */
  readonly #ended = new Map<number, Millis>();

  constructor(context: SerfContext, parts: OutgoingParts) {
    this.#context = context;
    this.#parts = parts;
  }

  get load(): QueueUsage {
    return { what: 'running queries', size: this.#running.size, limit: MAX_RUNNING_QUERIES };
  }

  defaultTimeoutMs(): number {
    const { config, swim } = this.#context;
    return defaultQueryTimeoutMs(
      config.swim.gossipIntervalMs,
      config.queryTimeoutMult,
      swim.members.liveCount,
    );
  }

  /** Starts a query, or throws a CodedError with Serf's error message. */
  ask(now: Millis, params: QueryParams, sink: AnswerSink): RunningQuery {
    const { config, clocks, random, swim, deadlines, self } = this.#context;
    const { queues, incoming } = this.#parts;
    if (config.protocolVersion < FIRST_PROTOCOL_WITH_QUERIES) {
      throw new CodedError('ERR_FEATURE', 'Feature not supported');
    }
    const timeoutMs = params.timeoutMs === 0 ? this.defaultTimeoutMs() : Math.max(0, params.timeoutMs);
    const message = this.#message(params, clocks.query.time, random.below(ID_BOUND), timeoutMs);
    const encoded = queryCodec.encode(message);
    if (encoded.length > config.querySizeLimit) {
      throw new CodedError('ERR_QUERY_SIZE', `query exceeds limit of ${config.querySizeLimit} bytes`);
    }
    const audience = queryTargetsOf(params, this.#parts.members);
    const isOversized = encoded.length > swim.maxUserBytes;
    if (isOversized && (!audience || [...audience.alive].some((name) => name !== self))) {
      const why = `query of ${encoded.length} bytes cannot reach other members, because gossip carries at most ${swim.maxUserBytes} bytes`;
      throw new CodedError('ERR_QUERY_SIZE', `${why}; send less, or use 'reeve job run'`);
    }
    const { ltime, id } = message;
    this.over(now, ltime);
    if (this.#running.size >= MAX_RUNNING_QUERIES) this.#evict(now);
    const members = swim.members.liveCount;
    const { requestAck: wantsAcks, until } = params;
    const endsAt = now + timeoutMs;
    const collector = new ResponseCollector({ id, endsAt, wantsAcks, members, sink, until, audience });
    this.#running.set(ltime, collector);
    this.#broadcasts.set(ltime, encoded);
    if (params.isUnprivileged) this.#unprivileged.add(collector);
    // A query without targets ends at the next tick instead of now, so that the caller receives the query's ID before
    // the query ends.
    const overAt = collector.isComplete ? now : endsAt;
    deadlines.set(`query-over:${ltime}`, overAt, (at) => this.over(at, ltime));
    incoming.receive(now, message);
    if (!isOversized) queues.add('queries', encoded);
    return { ltime, id, timeoutMs };
  }

  /** Handles an incoming ack or response. */
  response(now: Millis, message: QueryResponseMessage): void {
    const { ltime, id, from } = message;
    // After a stall, datagrams are handled before timers, so the deadline may already have passed.
    if (now > (this.#running.get(ltime)?.endsAt ?? now)) this.over(now, ltime);
    const collector = this.#running.get(ltime);
    if (collector === undefined) {
      // After an early end, relayed copies and other replies still arrive in time.
      if (now <= (this.#ended.get(id) ?? Number.NEGATIVE_INFINITY)) return;
      const text = `reply for non-running query (LTime: ${ltime}, ID: ${id}) From: ${from}`;
      this.#drop('reply-not-running', 'reply for non-running query', text);
      return;
    }
    if (collector.id !== id) {
      const text = `query reply ID mismatch (Local: ${collector.id}, Response: ${id})`;
      this.#drop('reply-id', 'query reply ID mismatch', text);
      return;
    }
    const isAck = (message.flags & QueryFlag.ack) !== 0;
    switch (collector.accept(now, message)) {
      case 'delivered':
        this.#context.counters.addAndEmit(isAck ? 'serf.query_acks' : 'serf.query_responses');
        if (collector.isComplete) this.over(now, ltime);
        return;
      case 'duplicate-ack':
        this.#context.counters.addAndEmit('serf.query_duplicate_acks');
        return;
      case 'duplicate-response':
        this.#context.counters.addAndEmit('serf.query_duplicate_responses');
        return;
      case 'unwanted-ack':
        this.#drop('ack-unwanted', 'Failed to deliver query ack, dropping');
        return;
      case 'full':
        this.#drop('reply-overflow', `Failed to deliver query ${isAck ? 'ack' : 'response'}, dropping`);
        return;
    }
  }

  /**
   * Ends the query with Lamport time `ltime`. A query ends at its deadline, or earlier if the caller has received
   * enough responses.
   */
  over(now: Millis, ltime: LamportTime): void {
    const collector = this.#running.get(ltime);
    if (collector === undefined) return;
    this.#running.delete(ltime);
    this.#context.deadlines.cancel(`query-over:${ltime}`);
    keepNewest(this.#ended, collector.id, collector.endsAt, MAX_RUNNING_QUERIES);
    this.#broadcasts.delete(ltime);
    this.withdrawIfAlone();
    collector.close(now);
  }

  /** Without a live peer, a queued query would run on the next host to appear, however late. Only running ones stay. */
  withdrawIfAlone(): void {
    if (this.#context.swim.members.liveCount <= 1)
      this.#parts.queues.queries.keepOnly(new Set(this.#broadcasts.values()));
  }

  /** Stops waiting for a member that is no longer alive, so that queries can still end early. */
  memberDown(now: Millis, name: string): void {
    this.withdrawIfAlone();
    for (const [ltime, collector] of [...this.#running]) {
      collector.memberDown(name);
      if (collector.isComplete) this.over(now, ltime);
    }
  }

  endAll(now: Millis): void {
    for (const ltime of [...this.#running.keys()]) this.over(now, ltime);
  }

  /** Ends the query with the latest deadline, so that a client with long timeouts cannot block other queries. */
  #evict(now: Millis): void {
    let longest: LamportTime = 0;
    let endsAt = Number.NEGATIVE_INFINITY;
    const unprivileged = [...this.#running].filter(([, collector]) => this.#unprivileged.has(collector));
    for (const [ltime, collector] of unprivileged.length > 0 ? unprivileged : this.#running) {
      if (collector.endsAt <= endsAt) continue;
      longest = ltime;
      endsAt = collector.endsAt;
    }
    const message = 'too many queries are running';
    this.#drop(
      'query-made-room',
      message,
      `${message}: closing the query with the latest deadline to admit a new query`,
    );
    this.over(now, longest);
  }

  #message(params: QueryParams, ltime: LamportTime, id: number, timeoutMs: number): QueryMessage {
    const { relayFactor } = params;
    if (!Number.isInteger(relayFactor) || relayFactor < 0 || relayFactor > MAX_RELAY_FACTOR) {
      throw new CodedError(
        'ERR_RELAY_FACTOR',
        `relay factor ${relayFactor} is not between 0 and ${MAX_RELAY_FACTOR}`,
      );
    }
    const self = this.#context.swim.self.facts;
    return {
      ltime,
      id,
      addr: self.addr,
      port: self.port,
      sourceNode: self.name,
      filters: encodeFilters(params.filterNodes, params.filterTags),
      flags: params.requestAck ? QueryFlag.ack : 0,
      relayFactor,
      timeoutNs: Math.min(Math.round(timeoutMs * NANOS_PER_MILLI), Number.MAX_SAFE_INTEGER),
      name: params.name,
      payload: params.payload,
    };
  }

  #drop(reason: string, message: string, text = message): void {
    this.#context.counters.add(`drop:${reason}`);
    this.#context.log('WARN', message, text);
  }
}
