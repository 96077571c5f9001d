import type { Millis } from '../../../base/machine.ts';
import type { ClusterView } from './types.ts';

/** How long absent members get to return after the first state sync, because slow and dead hosts look alike after a power cut. */
export const GRACE_MS: Millis = 60_000;
/** The interval of state syncs in the grace period. They repeat, because a peer that still suspects a member confirms nothing. */
const RESYNC_MS: Millis = 10_000;

/** Decides when the members that have not been seen since the start count as gone, although nothing confirms it. */
export class StartupGrace {
  readonly #view: ClusterView;
  #endsAt: Millis | undefined;
  #checkAt: Millis = Number.POSITIVE_INFINITY;

  constructor(view: ClusterView) {
    this.#view = view;
  }

  nextDeadline(): Millis {
    return this.#checkAt;
  }

  /** Returns true if the grace period is over and half of the members are up. Call it at the deadline and when members change. */
  check(now: Millis): boolean {
    if (this.#endsAt === undefined) {
      if (!this.#view.isSynced()) return false;
      this.#endsAt = now + GRACE_MS;
      this.#checkAt = now + RESYNC_MS;
    }
    if (now >= this.#endsAt) {
      this.#checkAt = Number.POSITIVE_INFINITY;
      return this.#view.seesHalfOfRoster();
    }
    if (now >= this.#checkAt) {
      this.#checkAt = Math.min(now + RESYNC_MS, this.#endsAt);
      this.#view.requestSync();
    }
    return false;
  }
}
