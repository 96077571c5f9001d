import { formatDuration } from '../base/duration.ts';
import type { Millis } from '../base/machine.ts';
import type { WaitConfig } from './config.ts';
import type { ViewEntry } from './entries.ts';
import type { GuardName, Hold } from './guards.ts';
import { changeBetween, isUnchanged } from './view.ts';

/**
 * The maximum length of the cooldown, as a multiple of `wait.maxMs`. The limit applies even if the view keeps changing.
 */
const MAX_WAITS = 6;
/** The longest hold that counts as brief. */
const MAX_BRIEF_MS: Millis = 3_000;
/** A push/pull spreads this node's reports of failures. A member that is alive gets this long to refute the report. */
const REFUTATION_MS: Millis = 900;
/** The delay before a push/pull is requested again. It grows with the wait. */
const MIN_SYNC_RETRY_MS: Millis = 2_000;

interface HoldCooldownFacts {
  readonly live: readonly ViewEntry[];
  /** Push/pulls completed so far. */
  readonly exchanges: number;
  readonly requestSync: (() => void) | undefined;
  /** True if members miss this node's pings, but traffic has arrived until moments ago. */
  readonly mayBeBrief: boolean;
  /** True if no other member is alive, so there is no push/pull to wait for. */
  readonly isAlone: boolean;
  readonly wait: WaitConfig;
}

/**
 * Extends a hold for a short time after the guards stop blocking. When a partition heals, members return one by one,
 * because each member must first refute the report of its own death. The first view that the guards allow
 * therefore still lacks most of the returning members. The hold lasts until the view has not changed for
 * `wait.maxMs`. A node that was isolated also waits for a push/pull. If pings were lost only briefly and the view did not
 * change, there is no series of returning members, and the push/pull is sufficient.
 */
export class HoldCooldown {
  readonly #guards = new Set<GuardName>();
  /** The number of completed push/pulls at the time of the last hold. */
  #exchanges = 0;
  #since: Millis | undefined;
  #changedAt: Millis = 0;
  #heldAt: Millis | undefined;
  #passedAt: Millis | undefined;
  #syncAt: Millis = 0;
  #isBrief = true;
  #live: readonly ViewEntry[] = [];

  /** Returns `holds`, or if there are none, the hold that stays in force until the cooldown ends. */
  extend(now: Millis, holds: readonly Hold[], facts: HoldCooldownFacts): readonly Hold[] {
    const { live, exchanges, isAlone } = facts;
    const { maxMs } = facts.wait;
    if (!isUnchanged(changeBetween(this.#live, live))) this.#changedAt = now;
    this.#live = live;
    this.#heldAt ??= now;
    this.#isBrief &&= this.#changedAt <= this.#heldAt;
    if (holds.length > 0) {
      this.#isBrief &&= facts.mayBeBrief && now - this.#heldAt <= MAX_BRIEF_MS;
      this.#passedAt = undefined;
      for (const { guard } of holds) this.#guards.add(guard);
      this.#exchanges = exchanges;
      this.#since = undefined;
      return holds;
    }
    const isolating = ISOLATING.find((guard) => this.#guards.has(guard));
    const guard = isolating ?? [...this.#guards][0];
    if (guard === undefined) return [];
    this.#passedAt ??= now;
    const isSynced = exchanges !== this.#exchanges;
    if (!isSynced && (isolating !== undefined || this.#isBrief) && now >= this.#syncAt) {
      this.#syncAt = now + Math.max(MIN_SYNC_RETRY_MS, now - this.#passedAt);
      facts.requestSync?.();
    }
    if (this.#isBrief && isSynced && now - this.#passedAt >= REFUTATION_MS) return [];
    if (isolating !== undefined && !isAlone && !isSynced) {
      return [
        {
          guard,
          text: 'other members are reachable again; waiting for a state sync (push/pull) with one of them',
        },
      ];
    }
    this.#since ??= now;
    const restAt = Math.max(this.#changedAt, this.#since) + maxMs;
    if (now >= Math.min(restAt, this.#since + MAX_WAITS * maxMs)) return [];
    return [
      {
        guard,
        text: `all guards pass again; the hold ends when nothing has changed for ${formatDuration(maxMs)}`,
      },
    ];
  }
}

const ISOLATING: readonly GuardName[] = ['hold_when_isolated', 'require_quorum'];
