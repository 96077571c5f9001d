import type { Millis } from '../../base/machine.ts';
import type { SimNode } from '../cluster/node.ts';
import type { Cut } from '../world/network/conditions.ts';

/**
 * Why a member was declared failed. "Recently" means no longer ago than the suspicion timeout.
 *
 * - `right`: the member really died.
 * - `partitioned`: a partition separates the member from the reporting node, so the report is right too.
 * - `leaver`: the member left gracefully, but its leave intent arrived late.
 * - `pausedOrHealed`: one of the two nodes is or was recently paused, or a partition between them has recently healed.
 * - `aftermath`: the two nodes are connected, but a recent partition, pause or restart elsewhere spread suspicions.
 * - `quiet`: only the network conditions explain the failure.
 */
export type FailureClass = 'right' | 'partitioned' | 'leaver' | 'pausedOrHealed' | 'aftermath' | 'quiet';

export interface FailureCount {
  announcements: number;
  readonly members: Set<string>;
}

interface Separation {
  readonly cut: Cut;
  until: Millis;
}

/** Classifies failure announcements to find false positives. */
export class FalsePositives {
  readonly partitioned: FailureCount = { announcements: 0, members: new Set() };
  readonly pausedOrHealed: FailureCount = { announcements: 0, members: new Set() };
  readonly aftermath: FailureCount = { announcements: 0, members: new Set() };
  readonly quiet: FailureCount = { announcements: 0, members: new Set() };
  readonly leaver: FailureCount = { announcements: 0, members: new Set() };
  readonly #leavers = new Set<string>();
  readonly #graceMs: Millis;
  readonly #separations = new Map<string, Separation>();
  readonly #past: Separation[] = [];
  readonly #pausedUntil = new Map<string, Millis>();
  readonly #pausedNow = new Set<string>();
  #faultsEndedAt = Number.NEGATIVE_INFINITY;

  /**
   * @param graceMs a failure that is reported within this time after an outage is attributed to the outage. The value
   * is the maximum suspicion timeout.
   */
  constructor(graceMs: Millis) {
    this.#graceMs = graceMs;
  }

  separated(name: string, cut: Cut, now: Millis): void {
    this.healed(name, now);
    this.#separations.set(name, { cut, until: Number.POSITIVE_INFINITY });
  }

  /** Records the end of the named partition, or of all partitions. */
  healed(name: string | undefined, now: Millis): void {
    for (const each of name === undefined ? [...this.#separations.keys()] : [name]) this.#heal(each, now);
  }

  #heal(name: string, now: Millis): void {
    const separation = this.#separations.get(name);
    if (separation === undefined) return;
    separation.until = now;
    this.#past.push(separation);
    this.#separations.delete(name);
    this.#faultsEndedAt = now;
  }

  paused(name: string): void {
    this.#pausedNow.add(name);
    this.#pausedUntil.set(name, Number.POSITIVE_INFINITY);
  }

  resumed(name: string, now: Millis): void {
    if (!this.#pausedNow.delete(name)) return;
    this.#pausedUntil.set(name, now);
    this.#faultsEndedAt = now;
  }

  restarted(name: string, now: Millis): void {
    this.#leavers.delete(name);
    this.#faultsEndedAt = now;
  }

  leaves(name: string): void {
    this.#leavers.add(name);
  }

  announced(by: SimNode, member: SimNode, now: Millis): FailureClass {
    const isLeaver = this.#leavers.has(member.name);
    if (!member.isRunning && !isLeaver) return 'right';
    const failureClass = isLeaver ? 'leaver' : this.#classify(by, member, now);
    const count = this[failureClass];
    count.announcements += 1;
    count.members.add(member.name);
    return failureClass;
  }

  #classify(by: SimNode, member: SimNode, now: Millis): Exclude<FailureClass, 'right' | 'leaver'> {
    const since = now - this.#graceMs;
    const paused = [by, member].some(({ name }) => (this.#pausedUntil.get(name) ?? -1) >= since);
    const isBetween = ({ cut, until }: Separation): boolean =>
      until >= since && (cut(by.address, member.address) || cut(member.address, by.address));
    if ([...this.#separations.values()].some(isBetween)) return 'partitioned';
    if (paused || this.#past.some(isBetween)) return 'pausedOrHealed';
    const isFaultActive =
      this.#separations.size > 0 || this.#pausedNow.size > 0 || this.#faultsEndedAt >= since;
    return isFaultActive ? 'aftermath' : 'quiet';
  }
}
