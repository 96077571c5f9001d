import type { Millis } from '../../base/machine.ts';
import type { SwimConfig } from '../config.ts';
import { phaseOf } from '../members/rings.ts';

/** Datagrams of news that may follow each other without a pause. */
const BURST = 5;
/** A stream takes this share of the datagrams that rounds would; the rest pays for its first burst and its last repair. */
const STREAM_SHARE = 0.9;
/** The longest pause in a stream, in gossip intervals, however many agents of Serf are among the successors. */
const MAX_PAUSE_INTERVALS = 2;
/** So many datagrams after a member last gathered news, it only passes on: the source of the stream sets the pace. */
const GATHERING = 5;

type SendBudgetConfig = Pick<SwimConfig, 'name' | 'gossipIntervalMs' | 'gossipNodes'>;

/**
 * Says when the next datagram of news may leave (memberlist.md 4.12). Each costs credit, which is counted in milliseconds and
 * comes back as they pass.
 *
 * In a stream all members run out of it at the same moment. If all had the same, they would send in step from then on, and news
 * would take a whole pause for each hop. So a member that gathers news has the less, the further along the first ring it
 * stands: each sends just after the one before it, and news goes round in one pause.
 */
export class SendBudget {
  readonly #config: SendBudgetConfig;
  readonly #phase: number;
  /** When the credit is, or was, whole again. */
  #fullAt: Millis = Number.NEGATIVE_INFINITY;
  #sinceGathered = GATHERING;

  constructor(config: SendBudgetConfig) {
    this.#config = config;
    this.#phase = phaseOf(config.name);
  }

  /** From when on some credit is left. */
  get availableAt(): Millis {
    return this.#fullAt - (this.#gathers ? BURST - this.#phase : BURST) * this.#config.gossipIntervalMs;
  }

  /** The time between two datagrams of a stream: a little more than rounds take for so many copies. */
  pauseMs(copies: number): Millis {
    const { gossipIntervalMs, gossipNodes } = this.#config;
    return gossipIntervalMs * Math.min(copies / gossipNodes / STREAM_SHARE, MAX_PAUSE_INTERVALS);
  }

  /** More news has come while some waits. */
  gathered(): void {
    this.#sinceGathered = 0;
  }

  /**
   * A datagram leaves. Until credit runs short it costs no more than one round. A full one needs no credit: it takes the place
   * of the next where that is soon. Otherwise it is free, so that the member keeps its turn, or the pace of the source.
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
