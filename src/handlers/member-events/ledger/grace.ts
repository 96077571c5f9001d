import type { Millis } from '../../../base/machine.ts';
import type { ClusterView } from './types.ts';

/** After a blackout, slow and dead hosts look alike. The slow hosts get this long after the first state sync. */
export const GRACE_MS: Millis = 60_000;
/** A peer that still suspects a member confirms nothing, so state syncs are repeated at this interval during the grace period. */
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

  /** Call this method at the deadline, and whenever the members change. Returns true if the wait is over. */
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
