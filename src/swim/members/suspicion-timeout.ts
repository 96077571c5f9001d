import type { Millis } from '../../base/machine.ts';
import { log, log10 } from '../../base/math.ts';
import type { SwimProfile } from '../config.ts';

const MAX_NAMED_CONFIRMERS = 8;

export interface SuspicionBounds {
  readonly minMs: number;
  readonly maxMs: number;
  /** The number of independent confirmations that reduce the timeout to the minimum. */
  readonly wanted: number;
}

/**
 * Returns the bounds of the suspicion timeout for a cluster of `n` members (memberlist.md 4.5; Lifeguard, Local Health
 * Aware Suspicion).
 */
export function suspicionBounds(config: SwimProfile, n: number): SuspicionBounds {
  const nodeScale = Math.max(1, log10(Math.max(1, n)));
  const minMs = (config.suspicionMult * Math.floor(nodeScale * 1000) * config.probeIntervalMs) / 1000;
  const wanted = config.suspicionMult - 2;
  return { minMs, maxMs: config.suspicionMaxTimeoutMult * minMs, wanted: n - 2 < wanted ? 0 : wanted };
}

/**
 * Returns the bounds that apply without Lifeguard. The timeout is then always the minimum, regardless of confirmations
 * (SWIM 4.2).
 */
export function fixedSuspicion({ minMs }: SuspicionBounds): SuspicionBounds {
  return { minMs, maxMs: minMs, wanted: 0 };
}

/** Returns the total suspicion timeout for the given number of confirmations (Lifeguard's logarithmic decay). */
export function suspicionTimeoutMs(bounds: SuspicionBounds, confirmations: number): number {
  if (bounds.wanted < 1) return bounds.minMs;
  const fraction = log(confirmations + 1) / log(bounds.wanted + 1);
  const ms = Math.floor(bounds.maxMs - fraction * (bounds.maxMs - bounds.minMs));
  return Math.max(ms, bounds.minMs);
}

/**
 * A suspicion about one member. Tracks which nodes have confirmed the suspicion, and how much time the member has for
 * refuting the suspicion (memberlist.md 4.5; Lifeguard's Local Health Aware Suspicion). The caller owns the timer.
 */
export class Suspicion {
  readonly startedAt: Millis;
  readonly #bounds: SuspicionBounds;
  readonly #suspectingNodes: Set<string>;
  #confirmations = 0;
  /** The suspecting nodes that were already reported as findings, including the node that raised the suspicion. */
  readonly #confirmers: Set<string>;

  /**
   * @param suspectingNode the node that raised the suspicion. That node does not count as a confirmation.
   */
  constructor(now: Millis, suspectingNode: string, bounds: SuspicionBounds) {
    this.startedAt = now;
    this.#bounds = bounds;
    this.#suspectingNodes = new Set([suspectingNode]);
    this.#confirmers = new Set([suspectingNode]);
  }

  get minMs(): Millis {
    return this.#bounds.minMs;
  }

  get confirmations(): number {
    return this.#confirmations;
  }

  /**
   * The number of other nodes that confirmed the suspicion. The count includes confirmations that arrived after the
   * timeout had reached its minimum.
   */
  get confirmers(): number {
    return Math.max(this.#confirmations, this.#confirmers.size - 1);
  }

  /**
   * Records that `from` suspects the member. Returns false if `from` was already recorded, or if the list of confirmers
   * is full.
   */
  isNewConfirmer(from: string): boolean {
    if (this.#confirmers.size > MAX_NAMED_CONFIRMERS || this.#confirmers.has(from)) return false;
    this.#confirmers.add(from);
    return true;
  }

  /**
   * True if the suspicion has too few confirmations to reduce the timeout to its minimum. In that case, the fault may
   * lie in this node's own network link.
   */
  get isUnderconfirmed(): boolean {
    return this.#confirmations < this.#bounds.wanted;
  }

  /** The time at which the member is declared dead. This time may be in the past. */
  get expiresAt(): Millis {
    return this.startedAt + suspicionTimeoutMs(this.#bounds, this.#confirmations);
  }

  /** The time at which the suspicion would expire without any confirmation. */
  get latestAt(): Millis {
    return this.startedAt + this.#bounds.maxMs;
  }

  /** Counts a confirmation. Returns false if the confirmation has no effect. */
  confirm(from: string): boolean {
    if (this.#confirmations >= this.#bounds.wanted || this.#suspectingNodes.has(from)) return false;
    this.#suspectingNodes.add(from);
    this.#confirmations += 1;
    return true;
  }
}
