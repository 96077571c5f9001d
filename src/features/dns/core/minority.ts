import type { ServiceInstance } from '../../../api/services.ts';
import type { Millis } from '../../../base/machine.ts';
import { isEphemeral } from '../../../events/ephemeral.ts';
import type { MemberInfo } from '../../../events/event.ts';
import { isLive, RECOVERY_FACTOR } from './isolation.ts';

/** The failures of one partition are declared within `maxSilenceMs` multiplied by this factor. */
const SPREAD_FACTOR = 20;

export interface MinorityFacts {
  readonly members: readonly MemberInfo[];
  readonly suspects: ReadonlySet<string>;
  readonly maxSilenceMs: Millis;
}

/**
 * Detects that this agent reaches only a minority of the members. It then cannot know whether the failed members are
 * down, so DNS must not deny that their services exist.
 */
export class Minority {
  /** When this agent first saw each failed member as failed. */
  #failedAt: ReadonlyMap<string, Millis> = new Map();
  #outnumberedAt: Millis = -Infinity;
  #spreadMs: Millis = 0;
  #isActive = false;

  /** Stays true for a while after the partition, because the members return one by one. */
  get isActive(): boolean {
    return this.#isActive;
  }

  get hasFailures(): boolean {
    return this.#failedAt.size > 0;
  }

  /** Returns true if `isActive` has changed. Call this after each membership change, and periodically while `hasFailures`. */
  update(now: Millis, { members, suspects, maxSilenceMs }: MinorityFacts): boolean {
    const failed = members.filter(({ status }) => status === 'failed');
    this.#failedAt = new Map(failed.map(({ name }) => [name, this.#failedAt.get(name) ?? now]));
    this.#spreadMs = SPREAD_FACTOR * maxSilenceMs;
    // Suspects count as missing, because a service's hosts may be the first to be declared failed.
    const live = members.filter(isLive);
    const suspected = live.filter(({ name }) => suspects.has(name));
    // A scale-in of ephemeral hosts is not a sign of a partition.
    const missing = [...failed, ...suspected].filter((member) => !isEphemeral(member));
    if (missing.length > live.length - suspected.length) this.#outnumberedAt = now;
    const wasActive = this.#isActive;
    this.#isActive = this.hasFailures && now - this.#outnumberedAt < RECOVERY_FACTOR * maxSilenceMs;
    return this.#isActive !== wasActive;
  }

  /**
   * Selects the instances that were healthy last. A primary is never selected, because the majority may have replaced it.
   *
   * @param instances the instances of one service on failed members, in their last known state
   */
  lastHealthy(instances: readonly ServiceInstance[]): readonly ServiceInstance[] {
    const healthy = instances.filter(({ healthy, fallback }) => healthy && fallback !== false);
    const failedAt = ({ node }: ServiceInstance): Millis => this.#failedAt.get(node) ?? -Infinity;
    const latest = healthy.reduce((last, instance) => Math.max(last, failedAt(instance)), -Infinity);
    return healthy.filter((instance) => failedAt(instance) >= latest - this.#spreadMs);
  }
}
