import type { Millis } from '../../base/machine.ts';
import type { SwimConfig } from '../config.ts';
import { phaseOf } from '../members/rings.ts';

/** The number of eager datagrams that may be sent back to back. */
const BURST = 5;
/** An event stream uses this share of periodic gossip's datagrams. The rest covers its first burst and last repair. */
const STREAM_SHARE = 0.9;
/** The maximum pause in a stream, in gossip intervals, regardless of how many successors are Serf agents. */
const MAX_PAUSE_INTERVALS = 2;
/** After this many datagrams without batching, a member only forwards, at the pace of the stream's source. */
const GATHERING = 5;

type SendBudgetConfig = Pick<SwimConfig, 'name' | 'gossipIntervalMs' | 'gossipNodes'>;

/**
 * A token bucket that decides when the next eager datagram may be sent (memberlist.md 4.12). The budget is counted in
 * milliseconds and refills in real time. During a stream all members exhaust it at the same moment. With equal budgets
 * they would then send in lockstep, and each hop would take a whole send interval. A batching member's budget therefore
 * shrinks with its position on the first ring: each member sends just after its predecessor, and a message circles the
 * ring in one interval.
 */
export class SendBudget {
  readonly #config: SendBudgetConfig;
  readonly #phase: number;
  /** The time at which the bucket is full again, which may be in the past. */
  #fullAt: Millis = Number.NEGATIVE_INFINITY;
  #sinceGathered = GATHERING;

  constructor(config: SendBudgetConfig) {
    this.#config = config;
    this.#phase = phaseOf(config.name);
  }

  get availableAt(): Millis {
    return this.#fullAt - (this.#gathers ? BURST - this.#phase : BURST) * this.#config.gossipIntervalMs;
  }

  /**
   * The interval between two datagrams of a stream: slightly longer than periodic gossip takes for `copies` datagrams.
   */
  pauseMs(copies: number): Millis {
    const { gossipIntervalMs, gossipNodes } = this.#config;
    return gossipIntervalMs * Math.min(copies / gossipNodes / STREAM_SHARE, MAX_PAUSE_INTERVALS);
  }

  /** Records that another message was added to a waiting batch. */
  gathered(): void {
    this.#sinceGathered = 0;
  }

  /**
   * Charges for one datagram: at most one gossip interval, unless the budget is low. A full datagram is charged only if
   * this node is batching and its next datagram is due soon. Otherwise it is free, so that this node keeps its phase or
   * the pace of the source.
   */
  spend(now: Millis, copies: number, isFull: boolean): void {
    const { gossipIntervalMs } = this.#config;
    const isShort = this.#fullAt - now > (BURST - 1) * gossipIntervalMs;
    const costMs = Math.min(this.pauseMs(copies), isShort ? Number.POSITIVE_INFINITY : gossipIntervalMs);
    const isFree = isFull && (!this.#gathers || this.availableAt > now + costMs / 2);
    if (!isFree) this.#fullAt = Math.max(now, this.#fullAt) + costMs;
    this.#sinceGathered += 1;
  }

  get #gathers(): boolean {
    return this.#sinceGathered < GATHERING;
  }
}
