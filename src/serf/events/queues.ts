import { copyBytes } from '../../base/bytes.ts';
import type { Millis } from '../../base/machine.ts';
import type { QueueUsage } from '../../base/queue-usage.ts';
import type { Packer } from '../../swim/broadcasts/packer.ts';
import { type Broadcast, BroadcastQueue } from '../../swim/broadcasts/queue.ts';
import { usesEagerPush } from '../../swim/config.ts';
import { transmitLimit } from '../../swim/scaling.ts';
import type { SerfConfig } from '../config.ts';
import type { SerfContext } from '../context.ts';
import type { SerfMemberView } from '../members/table.ts';
import { RecentBroadcasts } from './recent-broadcasts.ts';

/** The name of a broadcast queue, as Serf prints it in log lines and statistics. */
export type QueueName = 'Intent' | 'Event' | 'Query';

type QueueKey = 'intents' | 'queries' | 'events';

type DepthConfig = Pick<SerfConfig, 'maxQueueDepth' | 'minQueueDepth'>;

/**
 * A queue is pruned immediately if its length exceeds its limit multiplied by this factor. Otherwise, the queue is
 * pruned at the next check, which runs every 30 seconds.
 */
const FLOOD_FACTOR = 2;

/**
 * The size of a Serf agent's event buffer. Serf rejects an event as too old if the event is more than this many Lamport
 * ticks behind the agent's clock.
 */
const MAX_RECENT_EVENTS = 512;
/**
 * The number of recent queries that are cached to detect duplicates. A duplicate of an older query is still dropped,
 * but only after it has been decoded.
 */
const MAX_RECENT_QUERIES = 128;

/** Returns the queue depth above which a queue is pruned (serf.md 19.1). */
export function maxQueueDepth(config: DepthConfig, members: number): number {
  return config.minQueueDepth > 0 ? Math.max(config.minQueueDepth, 2 * members) : config.maxQueueDepth;
}

/**
 * The Serf layer's three broadcast queues (serf.md 20). A new broadcast never replaces a broadcast that is already
 * queued.
 */
export class SerfQueues {
  readonly intents: BroadcastQueue;
  readonly queries: BroadcastQueue;
  readonly events: BroadcastQueue;
  readonly #recentEvents = new RecentBroadcasts(MAX_RECENT_EVENTS);
  readonly #recentQueries = new RecentBroadcasts(MAX_RECENT_QUERIES);
  readonly #context: SerfContext;
  readonly #members: Pick<SerfMemberView, 'size'>;

  constructor(context: SerfContext, members: Pick<SerfMemberView, 'size'>) {
    const holdsEager = usesEagerPush(context.config.swim);
    this.intents = new BroadcastQueue(holdsEager);
    this.queries = new BroadcastQueue(holdsEager);
    this.events = new BroadcastQueue(holdsEager);
    this.#context = context;
    this.#members = members;
  }

  start(now: Millis): void {
    const { config } = this.#context;
    this.#context.every(now, 'queue-check', config.queueCheckIntervalMs, () => this.check());
  }

  get waiting(): boolean {
    return this.urgent || this.events.size > 0;
  }

  /** True if an intent or a query is queued. */
  get urgent(): boolean {
    return this.intents.size > 0 || this.queries.size > 0;
  }

  get loads(): QueueUsage[] {
    const limit = FLOOD_FACTOR * this.#limit;
    return [
      { what: 'intent queue', size: this.intents.size, limit },
      { what: 'query queue', size: this.queries.size, limit },
      { what: 'event queue', size: this.events.size, limit },
    ];
  }

  /** Fills a datagram: intents first, then queries, then events. */
  contribute(packer: Packer): void {
    const limit = transmitLimit(this.#context.config.swim, this.#members.size);
    this.intents.fill(packer, limit, 'user');
    this.queries.fill(packer, limit, 'user');
    this.events.fill(packer, limit, 'user');
  }

  /** The number of datagram bytes needed to send the newly queued messages. */
  get newBytes(): number {
    return this.intents.newBytes + this.queries.newBytes + this.events.newBytes;
  }

  /** Fills an eager push datagram that goes to `copies` members: intents first, then queries, then events. */
  contributeEager(packer: Packer, copies: number): void {
    const limit = transmitLimit(this.#context.config.swim, this.#members.size);
    this.intents.fillEager(packer, copies, limit, 'user');
    this.queries.fillEager(packer, copies, limit, 'user');
    this.events.fillEager(packer, copies, limit, 'user');
  }

  /** Lets periodic gossip send the new messages. Called if there is no peer that could receive an eager push. */
  settleEager(): void {
    this.intents.settleEager();
    this.queries.settleEager();
    this.events.settleEager();
  }

  /**
   * Queues a peer's message unchanged, so that unknown fields are preserved. Drops the message if it does not fit in a
   * datagram.
   */
  pass(queue: QueueKey, payload: Uint8Array): Broadcast | undefined {
    const { config, counters } = this.#context;
    if (payload.length >= config.swim.udpBufferSize) {
      counters.add('drop:broadcast-too-large');
      return undefined;
    }
    return this.#enqueue(queue, copyBytes(payload));
  }

  /**
   * Queues a message, and calls `finished` when the message leaves the queue. If the queue is flooded, the queue is
   * pruned immediately.
   */
  add(queue: QueueKey, payload: Uint8Array, finished?: () => void): void {
    this.#enqueue(queue, payload, finished);
  }

  /** Withdraws all queued user events except `kept`. */
  keepEvents(kept: ReadonlySet<Uint8Array>): void {
    this.events.keepOnly(kept);
  }

  /**
   * Handles a user event that this node has received again. Finds the recent broadcast of that event, reduces the
   * broadcast's remaining retransmissions, and returns the broadcast.
   */
  echo(payload: Uint8Array): Broadcast | undefined {
    const broadcast = this.#recentEvents.find(payload);
    if (broadcast !== undefined) broadcast.echoes += 1;
    return broadcast;
  }

  /** True if this node has recently broadcast this user event, and no peer has gossiped it back. */
  lacksEcho(payload: Uint8Array): boolean {
    return this.#recentEvents.find(payload)?.echoes === 0;
  }

  /**
   * True if this node has recently broadcast this query. Receiving a duplicate does not reduce the query's remaining
   * retransmissions. Queries depend on gossip alone, because push/pulls do not deliver missed queries.
   */
  isRecentQuery(payload: Uint8Array): boolean {
    return this.#recentQueries.find(payload) !== undefined;
  }

  /** Logs a warning about long queues, and prunes the queues that exceed the limit. */
  check(): void {
    const { config, counters } = this.#context;
    const limit = this.#limit;
    const queues = [
      ['Intent', this.intents],
      ['Event', this.events],
      ['Query', this.queries],
    ] as const satisfies [QueueName, BroadcastQueue][];
    for (const [name, queue] of queues) {
      const depth = queue.size;
      counters.metrics?.sample(`serf.queue.${name}`, depth);
      if (depth >= config.queueDepthWarning) {
        this.#warn('queue depth', `${name} queue depth: ${depth}`, name, depth);
      }
      if (depth > limit) {
        const text = `${name} queue depth (${depth}) exceeds limit (${limit}), dropping messages!`;
        this.#warn('queue depth exceeds limit', text, name, depth);
        this.#prune(queue);
      }
    }
  }

  #enqueue(queue: QueueKey, bytes: Uint8Array, finished?: () => void): Broadcast {
    const broadcast = this[queue].enqueue(bytes, finished === undefined ? {} : { finished });
    if (queue === 'queries') this.#recentQueries.keep(broadcast);
    const old = queue === 'events' ? this.#recentEvents.keep(broadcast) : undefined;
    // Stop retransmitting the evicted event. The event is now so old that members would only log a warning.
    if (old !== undefined) this.events.withdraw(old);
    if (this[queue].size > FLOOD_FACTOR * this.#limit) this.#prune(this[queue]);
    return broadcast;
  }

  get #limit(): number {
    return maxQueueDepth(this.#context.config, this.#members.size);
  }

  #prune(queue: BroadcastQueue): void {
    this.#context.counters.add('drop:broadcast-queue-full', queue.prune(this.#limit));
  }

  #warn(message: string, text: string, queue: QueueName, depth: number): void {
    this.#context.log('WARN', message, text, { queue, depth });
  }
}
