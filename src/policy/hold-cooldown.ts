import { formatDuration } from '../base/duration.ts';
import type { Millis } from '../base/machine.ts';
import type { WaitConfig } from './config.ts';
import type { GuardName, Hold } from './guards.ts';

/** After this many times `wait.maxMs` a view is acted on even if it still changes. */
const MAX_WAITS = 6;

/** What is known when no guard holds any more. */
export interface HoldCooldownFacts {
  /** Push/pulls completed so far. */
  readonly exchanges: number;
  /** Nobody else is alive, so there is no push/pull to wait for. */
  readonly isAlone: boolean;
  readonly wait: WaitConfig;
}

/**
 * Waits a little longer after a hold. When a partition heals, members come back one by one, as each refutes its own death.
 * The first view that passes the guards still lacks most of them. So nothing is done until `wait.maxMs` has passed without a
 * change. A node that was cut off also waits for a push/pull.
 */
export class HoldCooldown {
  readonly #guards = new Set<GuardName>();
  /** Push/pulls completed when a guard last held. */
  #exchanges = 0;
  #since: Millis | undefined;
  #changedAt: Millis = 0;

  /** These guards hold now, with so many push/pulls completed. */
  held(holds: readonly Hold[], exchanges: number): void {
    // `settle` holds before the first push/pull, so nothing was lost that could come back.
    for (const { guard } of holds) if (guard !== 'settle') this.#guards.add(guard);
    this.#exchanges = exchanges;
    this.#since = undefined;
  }

  /** The view changed. */
  changed(now: Millis): void {
    this.#changedAt = now;
  }

  /** What there is still to wait for, now that no guard holds. */
  holds(now: Millis, { exchanges, isAlone, wait: { maxMs } }: HoldCooldownFacts): readonly Hold[] {
    const isolating = ISOLATING.find((guard) => this.#guards.has(guard));
    const guard = isolating ?? [...this.#guards][0];
    if (guard === undefined) return [];
    if (isolating !== undefined && !isAlone && exchanges === this.#exchanges) {
      return [{ guard, text: 'others are heard again, and a push/pull with one of them is waited for' }];
    }
    this.#since ??= now;
    const restAt = Math.max(this.#changedAt, this.#since) + maxMs;
    if (now >= Math.min(restAt, this.#since + MAX_WAITS * maxMs)) return [];
    return [
      {
        guard,
        text: `nothing speaks against it any more: this ends by itself when nothing has changed for ${formatDuration(maxMs)}`,
      },
    ];
  }

  /** Nothing is held back any longer. */
  clear(): void {
    this.#guards.clear();
    this.#since = undefined;
  }
}

/** Guards that hold when this node is cut off from the others. */
const ISOLATING: readonly GuardName[] = ['hold_when_isolated', 'require_quorum'];
