import type { DeadlineSlot } from '../base/deadlines.ts';
import type { Millis } from '../base/machine.ts';
import type { EagerPush } from './broadcasts/eager-push.ts';
import { usesEagerPush } from './config.ts';
import type { SwimContext } from './context.ts';
import { receivesGossip } from './members/table.ts';
import type { Sender } from './sender.ts';

/** Hurried rounds come after this share of an interval: what left at once has arrived by then. */
const EXPEDITED_SHARE = 0.25;

/**
 * Decides when to gossip and with whom; the sender decides what to say (memberlist.md 3.10, 4.1, 4.8). Rounds come at a
 * fixed interval. Rounds with nothing to send are left out, so that a quiet node sleeps.
 */
export class Gossiper {
  readonly #context: SwimContext;
  readonly #sender: Sender;
  readonly #eagerPush: EagerPush;
  readonly #wake: DeadlineSlot;
  /** When the last round was, or would have been; undefined while gossip is off. */
  #lastRoundAt: Millis | undefined;
  #awake = false;
  /** The share of an interval between two rounds. */
  #intervalShare = 1;
  /**
   * The first round that is held once something waits: the next one, or the one after it where news has left at once. Until
   * then pings and their answers take some of it along, which saves datagrams.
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

  /** Call this after anything that may have queued a broadcast: it schedules the next round if one waits. */
  afterInput(now: Millis): void {
    if (this.#awake || this.#lastRoundAt === undefined || !this.#sender.hasBroadcasts) return;
    const { gossipIntervalMs } = this.#context.config;
    const beats = Math.floor((now - this.#lastRoundAt) / gossipIntervalMs) + this.#firstRound;
    this.#wakeAt(this.#lastRoundAt + beats * gossipIntervalMs);
  }

  /** Somebody waits until what is queued has been sent often enough: rounds follow each other soon until nothing waits. */
  expedite(now: Millis): void {
    if (this.#lastRoundAt === undefined) return;
    this.#intervalShare = EXPEDITED_SHARE;
    this.#wakeAt(now + this.#intervalShare * this.#context.config.gossipIntervalMs);
  }

  /** One round: each target gets a datagram packed for it alone. */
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
    this.#wakeAt(now + this.#intervalShare * config.gossipIntervalMs);
    // Pings and acks repeat a trickle of events for nothing.
    if (this.#eagerPush.isLowTraffic(now) && queue.size === 0 && !delegate.hasUrgentBroadcasts()) return;
    const targets = members.pick(config.gossipNodes, (member) => receivesGossip(member, config, now));
    for (const target of targets) {
      if (!sender.gossip(now, target)) return;
    }
  }

  #wakeAt(at: Millis): void {
    this.#awake = true;
    this.#wake.set(at);
  }
}
