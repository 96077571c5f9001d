import type { DutyPhase, OwnerReport } from '../../../../api/duties.ts';
import type { Millis } from '../../../../base/machine.ts';
import { compareText } from '../../../../base/text.ts';
import { LAST_TIME } from '../ownership.ts';

/**
 * How long this node ignores heartbeats that carry a released epoch. Such heartbeats were sent before the release but
 * arrived after the release message.
 */
const REORDER_MS: Millis = 2_000;

export interface Holder {
  readonly name: string;
  readonly epoch: number;
  readonly phase: DutyPhase;
  /** The time when the lease ends, or ended, on this node's clock. */
  readonly until: Millis;
}

/** Compares two holders. The holder that wins a conflict between them sorts first. */
export function byPrecedence(a: Pick<Holder, 'name' | 'epoch'>, b: Pick<Holder, 'name' | 'epoch'>): number {
  return b.epoch - a.epoch || compareText(a.name, b.name);
}

/** Tracks the most recent lease of every other member, as reported by that member's heartbeats. */
export class Holders {
  readonly #last = new Map<string, Holder>();

  /** Records a heartbeat or a release message. Returns false if the message is outdated or repeats a known release. */
  record(now: Millis, holder: Holder): boolean {
    const known = this.#last.get(holder.name);
    if (known !== undefined) {
      const isReleased = known.phase === 'free' && known.epoch === holder.epoch;
      if (isReleased && holder.phase === 'free') return false;
      if ((isReleased || holder.epoch < known.epoch) && now < known.until + REORDER_MS) return false;
    }
    this.#last.set(holder.name, holder);
    return true;
  }

  /** The last lease of each member, even if it has ended. */
  get all(): readonly Holder[] {
    return [...this.#last.values()];
  }

  /** The members whose lease is still running, with the highest epoch first. */
  live(now: Millis): readonly Holder[] {
    return [...this.#last.values()].filter(({ until }) => until > now).sort(byPrecedence);
  }

  reports(now: Millis): readonly OwnerReport[] {
    return [...this.#last.values()].map(({ name, epoch, phase, until }) => ({
      node: name,
      epoch,
      isOwning: phase === 'owning' && until > now,
    }));
  }

  of(name: string): Holder | undefined {
    return this.#last.get(name);
  }

  /** True if the member's lease ran out without a release, for example because the member is partitioned. */
  hasLapsed(now: Millis, name: string): boolean {
    const known = this.#last.get(name);
    return known !== undefined && known.phase !== 'free' && known.until <= now;
  }

  /**
   * True if this node knows that the member's ownership with this epoch is based on a lease. The ownership then ends
   * when the lease ends, so the member's tag can be ignored.
   */
  isLeased(name: string, epoch: number): boolean {
    return epoch <= (this.#last.get(name)?.epoch ?? 0);
  }

  get highestEpoch(): number {
    return Math.max(0, ...[...this.#last.values()].map(({ epoch }) => (epoch <= LAST_TIME ? epoch : 0)));
  }

  forget(name: string): void {
    this.#last.delete(name);
  }

  /**
   * Removes the expired leases of members that can no longer hold a lease. The removal also limits the size of the
   * table.
   */
  prune(now: Millis, mayHoldLease: (name: string) => boolean): void {
    for (const { name, until } of this.#last.values())
      if (until + REORDER_MS <= now && !mayHoldLease(name)) this.#last.delete(name);
  }
}
