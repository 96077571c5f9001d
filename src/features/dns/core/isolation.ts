import type { Millis } from '../../../base/machine.ts';
import type { MemberInfo } from '../../../events/event.ts';

/**
 * When this agent is no longer isolated, DNS keeps listing the failed members for `maxSilenceMs` multiplied by this
 * factor. The delay gives those members time to announce that they are alive.
 */
export const RECOVERY_FACTOR = 4;

export interface IsolationFacts {
  readonly members: readonly MemberInfo[];
  /** True if this agent has received nothing from any member for `maxSilenceMs`. */
  readonly isSilent: boolean;
  readonly maxSilenceMs: Millis;
  /**
   * Returns true if the member's host refused connections to the agent's port, which indicates that the member's agent
   * has exited.
   */
  readonly hasExited: (name: string) => boolean;
}

export function isLive({ status }: MemberInfo): boolean {
  return status === 'alive' || status === 'leaving';
}

/**
 * Keeps members in DNS while this agent is isolated. An isolated agent marks the other members as failed one by one,
 * although those members are probably running. DNS therefore ignores a failure that was declared while no member was
 * reachable.
 */
export class Isolation {
  #live: ReadonlySet<string> = new Set();
  #retained: ReadonlySet<string>;
  #silentAt: Millis = -Infinity;

  /** @param retained members that stay listed if this agent is still isolated at the first update */
  constructor(retained: ReadonlySet<string>) {
    this.#retained = retained;
  }

  /** The failed members that DNS still lists. */
  get retained(): ReadonlySet<string> {
    return this.#retained;
  }

  /**
   * True if this agent's only peer has stopped responding. Either the peer or this agent's network has failed, and both
   * causes are equally likely. DNS therefore lists the peer only for services that have no other instance.
   */
  get isAmbiguous(): boolean {
    return this.#retained.size === 1 && this.#live.size <= 1;
  }

  /**
   * Recomputes `retained`, and returns true if `retained` has changed. Call this method after each membership change,
   * and periodically while `retained` is not empty.
   */
  update(now: Millis, { members, isSilent, maxSilenceMs, hasExited }: IsolationFacts): boolean {
    if (isSilent) this.#silentAt = now;
    const isRecovering = now - this.#silentAt < RECOVERY_FACTOR * maxSilenceMs;
    const before = this.#retained;
    // A refused connection counts as proof that a peer has exited only if this agent has no other peer. If several
    // peers refuse connections, a firewall on this host is the more likely cause.
    const isExplained = (name: string): boolean =>
      before.size === 0 && this.#live.size <= 2 && hasExited(name);
    const isRetained = (name: string): boolean =>
      before.has(name) ? isRecovering : isSilent && this.#live.has(name) && !isExplained(name);
    const retained = members
      .filter(({ name, status }) => status === 'failed' && isRetained(name))
      .map(({ name }) => name);
    this.#retained = new Set(retained);
    this.#live = new Set(members.filter(isLive).map(({ name }) => name));
    return retained.length !== before.size || retained.some((name) => !before.has(name));
  }
}
