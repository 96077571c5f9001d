import type { DeadlineSlot } from '../base/deadlines.ts';
import type { Millis } from '../base/machine.ts';
import type { EagerPush } from './broadcasts/eager-push.ts';
import { usesEagerPush } from './config.ts';
import type { SwimContext } from './context.ts';
import { receivesGossip } from './members/table.ts';
import type { Sender } from './sender.ts';

/**
 * After `expedite`, the gossip interval shrinks to this fraction of its normal length. The shorter interval still gives
 * eager pushes time to arrive first.
 */
const EXPEDITED_SHARE = 0.25;
/** While members join in bulk, rounds are this many times rarer, unless FULL_QUEUE messages already fill a datagram. */
const BATCHING_SLOWDOWN = 2;
const FULL_QUEUE = 12;
/** Rounds are up to this many times rarer on a starved host. */
const MAX_SLOWDOWN = 5;

/**
 * Decides when to gossip and with which members (memberlist.md 3.10, 4.1, 4.8). The sender chooses the content. Gossip
 * runs in rounds at a fixed interval. A round is skipped if there is nothing to send, so that an idle node can sleep.
 */
export class Gossiper {
  readonly #context: SwimContext;
  readonly #sender: Sender;
  readonly #eagerPush: EagerPush;
  readonly #wake: DeadlineSlot;
  /** The time of the last gossip round. A skipped round also counts. Undefined while gossip is off. */
  #lastRoundAt: Millis | undefined;
  #awake = false;
  /** The time between rounds, as a fraction of the gossip interval. The fraction is below 1 only after `expedite`. */
  #intervalShare = 1;
  /**
   * Selects the gossip round in which a newly queued message is first sent. The value 1 selects the next round. With
   * eager push, the value is 2, which selects the round after the next. Until the selected round, pings and acks carry
   * some of the messages, which saves datagrams.
   */
  readonly #firstRound: number;

  constructor(context: SwimContext, sender: Sender, eagerPush: EagerPush) {
    this.#firstRound = usesEagerPush(context.config) ? 2 : 1;
    this.#context = context;
    this.#sender = sender;
    this.#eagerPush = eagerPush;
    this.#wake = context.deadlines.slot((now) => this.#round(now));
  }

  start(now: Millis): void {
    const { config, random } = this.#context;
    if (config.gossipIntervalMs <= 0 || config.gossipNodes <= 0) return;
    this.#lastRoundAt = now - config.gossipIntervalMs * random.float();
    this.afterInput(now);
  }

  /**
   * Schedules the next gossip round if a round is needed. Call this method after anything that may have queued a
   * broadcast.
   */
  afterInput(now: Millis): void {
    if (this.#awake || this.#lastRoundAt === undefined || !this.#sender.hasBroadcasts) return;
    const { gossipIntervalMs } = this.#context.config;
    const beats = Math.floor((now - this.#lastRoundAt) / gossipIntervalMs) + this.#firstRound;
    this.#wakeAt(this.#lastRoundAt + beats * gossipIntervalMs);
  }

  /** Shortens the gossip interval until the queue is empty, because an operation is waiting for its broadcast. */
  expedite(now: Millis): void {
    if (this.#lastRoundAt === undefined) return;
    this.#intervalShare = EXPEDITED_SHARE;
    this.#wakeAt(now + this.#intervalShare * this.#context.config.gossipIntervalMs);
  }

  /** Runs one gossip round, packing a separate datagram for each target. */
  #round(now: Millis): void {
    const { metrics } = this.#context.counters;
    if (metrics === undefined) this.#gossip(now);
    else metrics.timed('memberlist.gossip', () => this.#gossip(now));
  }

  #gossip(now: Millis): void {
    const { config, members, queue, delegate } = this.#context;
    const sender = this.#sender;
    this.#awake = false;
    this.#lastRoundAt = now;
    if (!sender.hasBroadcasts) {
      this.#intervalShare = 1;
      return;
    }
    this.#wakeAt(now + this.#intervalShare * this.#slowdown(now) * config.gossipIntervalMs);
    // At a low event rate, skip the round, because pings and acks can carry the retransmissions.
    if (this.#eagerPush.isLowTraffic(now) && queue.size === 0 && !delegate.hasUrgentBroadcasts()) return;
    const targets = members.pick(config.gossipNodes, (member) => receivesGossip(member, config, now));
    for (const target of targets) {
      if (!sender.gossip(now, target)) return;
    }
  }

  /** The factor by which the gossip interval grows under load. Fewer and fuller datagrams cost less CPU time. */
  #slowdown(now: Millis): number {
    const { awareness, queue } = this.#context;
    const hasRoom = awareness.isBatching(now) && queue.size < FULL_QUEUE;
    return Math.max(hasRoom ? BATCHING_SLOWDOWN : 1, MAX_SLOWDOWN * awareness.starvation(now));
  }

  #wakeAt(at: Millis): void {
    this.#awake = true;
    this.#wake.set(at);
  }
}
