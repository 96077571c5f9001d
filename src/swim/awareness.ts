import type { Millis } from '../base/machine.ts';

/** A timer that is less late than this says nothing about the host's load. */
const MIN_LATE_MS = 25;
/** Pressure builds while timers are late for more than a tenth of the time. */
const LATE_WEIGHT = 10;
/** Three refutations in quick succession reach the threshold, and so do six joins. */
const REFUTATION_MS = 2_000;
const JOIN_MS = 1_000;
const THRESHOLD = 0.5;

/** The highest level. Every pressure therefore ends within this time after its cause has ended. */
const MAX_LEVEL_MS = 10_000;

/**
 * Lifeguard's local health score. A score of 0 means healthy. Each sign that this node is slow raises the score by one.
 * A higher score lengthens this node's probe interval, so that a slow node suspects fewer healthy members
 * (memberlist.md 4.3).
 *
 * Dead members raise the score too, so this class also tracks direct signs of overload (memberlist.md 4.13).
 */
export class Awareness {
  readonly #limit: number;
  readonly #seesOverload: boolean;
  #score = 0;
  readonly #lateness = new Pressure();
  readonly #refutations = new Pressure();
  readonly #joins = new Pressure();

  /**
   * @param maxMultiplier the score stays below this value
   * @param seesOverload false for a simulated node that follows memberlist's rules
   */
  constructor(maxMultiplier: number, seesOverload = true) {
    this.#seesOverload = seesOverload;
    this.#limit = Math.max(1, maxMultiplier) - 1;
  }

  get score(): number {
    return this.#score;
  }

  apply(delta: number): void {
    this.#score = Math.min(this.#limit, Math.max(0, this.#score + delta));
  }

  /** Returns `ms` multiplied by (score + 1). By default, this factor is at most 8. */
  scale(ms: Millis): Millis {
    return ms * (this.#score + 1);
  }

  /** Records that one of this node's timers fired late. */
  late(now: Millis, lateMs: Millis): void {
    if (this.#seesOverload && lateMs >= MIN_LATE_MS) this.#lateness.add(now, LATE_WEIGHT * lateMs);
  }

  /** Records that a suspected member has turned out to be alive. */
  refuted(now: Millis): void {
    if (this.#seesOverload) this.#refutations.add(now, REFUTATION_MS);
  }

  /** Records that gossip has announced a new member. */
  joined(now: Millis): void {
    if (this.#seesOverload) this.#joins.add(now, JOIN_MS);
  }

  /** True while this node does not get enough CPU time. */
  isStarved(now: Millis): boolean {
    return this.#lateness.level(now) > THRESHOLD;
  }

  /** True while this node or other members are slow. Silence is then no evidence of a failure. */
  isStrained(now: Millis): boolean {
    return this.isStarved(now) || this.#refutations.level(now) > THRESHOLD;
  }

  /** True while membership changes should be batched, because they arrive in bulk or this node is starved. */
  isBatching(now: Millis): boolean {
    return this.isStarved(now) || this.#joins.level(now) > THRESHOLD;
  }

  /** How badly this node is starved, from 0 (not at all) to 1. */
  starvation(now: Millis): number {
    return Math.max(0, this.#lateness.level(now) - THRESHOLD) / (1 - THRESHOLD);
  }
}

/** A leaky bucket. Each sign raises the level by some milliseconds, and the level falls in real time. */
class Pressure {
  #emptyAt: Millis = Number.NEGATIVE_INFINITY;

  add(now: Millis, ms: Millis): void {
    this.#emptyAt = Math.min(Math.max(this.#emptyAt, now) + ms, now + MAX_LEVEL_MS);
  }

  /** The level, from 0 (empty) to 1 (full). */
  level(now: Millis): number {
    return Math.max(0, this.#emptyAt - now) / MAX_LEVEL_MS;
  }
}
