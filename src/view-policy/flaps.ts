import type { Millis } from '../base/machine.ts';
import type { FlapConfig } from './config.ts';

interface Flapper {
  /**
   * The node's flap penalty at time `at`. The penalty rises by 1 each time the node comes back, and decays
   * exponentially.
   */
  penalty: number;
  at: Millis;
  /** The time when the node last appeared, disappeared or changed its address. */
  changedAt: Millis;
  /** The node's address. Undefined while the node is absent from the view. */
  address: string | undefined;
  damped: boolean;
}

/** The record of an absent node is deleted once the node's flap penalty falls below this value. */
const NEGLIGIBLE = 0.05;

/**
 * A flapping node returns to the view once the node's penalty has fallen to this fraction of the threshold.
 */
const REUSE_SHARE = 0.5;

/**
 * Excludes flapping nodes from the view, as BGP does with flapping routes (RFC 2439). A node's penalty rises by 1 each
 * time the node returns, and halves with every half-life. A node whose penalty reaches the threshold is excluded
 * (damped). The exclusion ends when the penalty falls to half of the threshold, or at the latest `holdMs` after the
 * node's last change.
 */
export class FlapDamping {
  readonly #nodes = new Map<string, Flapper>();

  /** Returns the names of the members to exclude from the view. `present` maps each member in the view to its address. */
  observe(now: Millis, present: ReadonlyMap<string, string>, config: FlapConfig): ReadonlySet<string> {
    for (const [name, address] of present) this.#seen(now, name, address, config);
    const damped = new Set<string>();
    for (const [name, node] of this.#nodes) {
      if (!present.has(name)) this.#missing(now, name, node, config);
      if (node.damped && this.#reuseAt(node, config) <= now) node.damped = false;
      if (node.damped && present.has(name)) damped.add(name);
    }
    return damped;
  }

  /** The time when the next damped node may be listed again. */
  nextDeadline(config: FlapConfig): Millis {
    let next = Number.POSITIVE_INFINITY;
    for (const node of this.#nodes.values()) {
      if (node.damped) next = Math.min(next, this.#reuseAt(node, config));
    }
    return next;
  }

  #seen(now: Millis, name: string, address: string, config: FlapConfig): void {
    const node = this.#nodes.get(name);
    if (node === undefined) {
      this.#nodes.set(name, { penalty: 0, at: now, changedAt: now, address, damped: false });
      return;
    }
    if (node.address === address) return;
    node.penalty = decayed(node, now, config) + 1;
    node.at = now;
    node.changedAt = now;
    node.address = address;
    if (node.penalty >= config.threshold) node.damped = true;
  }

  #missing(now: Millis, name: string, node: Flapper, config: FlapConfig): void {
    if (node.address !== undefined) {
      node.address = undefined;
      node.changedAt = now;
    }
    if (now - node.changedAt >= config.halfLifeMs && decayed(node, now, config) < NEGLIGIBLE) {
      this.#nodes.delete(name);
    }
  }

  #reuseAt(node: Flapper, { threshold, halfLifeMs, holdMs }: FlapConfig): Millis {
    const halvings = Math.log2(node.penalty / (threshold * REUSE_SHARE));
    return Math.min(node.at + Math.max(0, halvings) * halfLifeMs, node.changedAt + holdMs);
  }
}

function decayed(node: Flapper, now: Millis, { halfLifeMs }: FlapConfig): number {
  return node.penalty * 2 ** (-(now - node.at) / halfLifeMs);
}
