import type { DutyPhase } from '../../api/duties.ts';
import type { Millis } from '../../base/machine.ts';
import { plural } from '../../base/text.ts';
import { type ClusterState, type DutyRule, hasQuorum, type Ownership, ownershipOf } from './ownership.ts';

/** What the program of a duty is told. */
export type DutyTransition = 'acquired' | 'lost';

/** How long a claim is known before it counts: another one made in the same moment is heard by then. */
const CLAIM_MS: Millis = 1_000;

/** Whether a node can trust what it sees. */
export interface ViewConfidence {
  /** Since when it has been in touch with the others; undefined while it is not yet. */
  readonly settledAt: Millis | undefined;
  /** Nobody else is to be expected. */
  readonly isAlone: boolean;
  /** For how long nothing ran here until just now. */
  readonly sleptMs: Millis;
}

/**
 * One duty on one node. It never owns the duty before the last owner has told its program `lost`, as far as both can hear
 * each other: owners and claims are seen by all, the highest epoch wins, and a tag stays until the program is done.
 */
export class Duty {
  #rule: DutyRule;
  #phase: DutyPhase;
  #epoch: number;
  #since: Millis;
  #notified: DutyTransition | undefined;
  /** Since when fewer members own it than should. */
  #vacantSince: Millis | undefined;
  /** Why it is as it is, in words. */
  #why = 'this agent has just started';
  #isRetired = false;
  /** It is this node's turn, or would be after one more. */
  #isNear = false;

  /** @param epoch what this node owned it with when its former run ended; 0 for not at all */
  constructor(rule: DutyRule, now: Millis, epoch = 0) {
    this.#rule = rule;
    this.#phase = epoch === 0 ? 'free' : 'claiming';
    this.#epoch = epoch;
    this.#since = now;
    if (epoch !== 0) this.#why = 'this node owned it before the agent restarted';
  }

  get rule(): DutyRule {
    return this.#rule;
  }

  /** It will not be owned here any more. */
  get isRetired(): boolean {
    return this.#isRetired;
  }

  /** It is ours, or may be soon, and only with a quorum. */
  get needsQuorum(): boolean {
    return this.#rule.quorum > 0 && !this.#isRetired && (this.#phase !== 'free' || this.#isNear);
  }

  get phase(): DutyPhase {
    return this.#phase;
  }

  /** What this node announces; 0 for nothing. */
  get epoch(): number {
    return this.#epoch;
  }

  get why(): string {
    return this.#why;
  }

  /** What the program should be told now, if it has not been. */
  get pendingTransition(): DutyTransition | undefined {
    if (this.#phase === 'claiming') return undefined;
    const transition = this.#phase === 'owning' ? 'acquired' : 'lost';
    return transition === this.#notified ? undefined : transition;
  }

  /** Nothing is left to be done, and nothing will be: it was retired. */
  get isOver(): boolean {
    return this.#isRetired && this.#phase === 'free' && this.#notified === 'lost';
  }

  /** The configuration has changed, or has this duty again. */
  configure(rule: DutyRule): void {
    this.#rule = rule;
    this.#isRetired = false;
  }

  /** Gives it up for good. */
  retire(why: string): void {
    this.#isRetired = true;
    this.#giveUp(why);
  }

  /** The program begins to hear news. Until it is done nobody knows what is in force here. */
  beginNotify(): void {
    this.#notified = undefined;
  }

  /** It has heard. */
  endNotify(transition: DutyTransition): void {
    this.#notified = transition;
    if (transition === 'lost' && this.#phase === 'releasing') this.#become('free', 0, this.#why);
  }

  /** Takes the duty over by hand; a text says why that cannot be. */
  take(cluster: ClusterState, confidence: ViewConfidence): string | undefined {
    const { name, sticky, quorum } = this.#rule;
    const ownership = ownershipOf(this.#rule, cluster, this.#epoch);
    if (this.#phase === 'owning') return undefined;
    if (!sticky) return `'${name}' is not sticky, so member names and weights determine its owner`;
    if (!ownership.isFit) return `${cluster.self} is in maintenance, or its checks fail`;
    if (confidence.settledAt === undefined)
      return `${cluster.self} has not synchronized with the cluster yet`;
    if (!hasQuorum(quorum, cluster.cluster)) return `${cluster.self} sees too few members`;
    if (this.#phase === 'releasing') return `${cluster.self} is still releasing it`;
    this.#claim(cluster, ownership, 'moved manually');
    return undefined;
  }

  /** Takes a claim back. */
  withdraw(why: string): void {
    if (this.#phase === 'claiming') this.#giveUp(why);
  }

  /** Looks at the cluster, and changes its mind where it must. */
  evaluate(cluster: ClusterState, confidence: ViewConfidence): void {
    const { graceMs } = this.#rule;
    const { sleptMs, settledAt } = confidence;
    if (this.#phase === 'releasing' || this.#isRetired) return;
    if (this.#phase === 'owning' && sleptMs >= graceMs) {
      this.#giveUp(
        `this agent stalled for ${Math.round(sleptMs / 1_000)}s, and another member may have taken over`,
      );
      return;
    }
    if (settledAt === undefined) return;
    const ownership = ownershipOf(this.#rule, cluster, this.#epoch, this.#skippedCandidates(cluster.now));
    const graceEndsAt = confidence.isAlone ? settledAt : settledAt + graceMs;
    this.#isNear = ownership.wanted.includes(cluster.self) || ownership.next === cluster.self;
    this.#vacantSince = this.#hasVacancy(ownership)
      ? (this.#vacantSince ?? Math.max(cluster.now, graceEndsAt))
      : undefined;
    const against = this.#against(cluster, ownership);
    if (this.#phase === 'free') {
      if (!this.#hasVacancy(ownership)) this.#why = `${ownership.others.join(', ')} owned it last`;
      else if (against !== undefined) this.#why = against;
      else if (cluster.now < graceEndsAt) this.#why = 'waiting to learn the cluster state';
      else if (this.#notified === 'lost') this.#claim(cluster, ownership, 'it had no owner');
      return;
    }
    if (against !== undefined) {
      this.#giveUp(against);
      return;
    }
    if (!ownership.isAnnounced) this.#since = cluster.now;
    const isKnown = cluster.now - Math.max(this.#since, settledAt) >= CLAIM_MS;
    if (this.#phase === 'claiming' && isKnown && this.#hasVacancy(ownership)) {
      this.#become('owning', this.#epoch, this.#why);
    }
  }

  /**
   * How many members had their turn and did not take it: one may be unsure of its cluster for reasons that others do not see.
   */
  #skippedCandidates(now: Millis): number {
    if (this.#phase !== 'free' || this.#vacantSince === undefined) return 0;
    return Math.max(0, Math.floor((now - this.#vacantSince) / this.#rule.graceMs));
  }

  #hasVacancy({ others }: Ownership): boolean {
    return others.length < this.#rule.count;
  }

  /** Why this node should not own the duty, if so. */
  #against({ self, cluster }: ClusterState, { isFit, wanted, above }: Ownership): string | undefined {
    const { quorum, count } = this.#rule;
    if (!isFit) return `${self} is in maintenance, or its checks fail`;
    if (!hasQuorum(quorum, cluster)) {
      const confirmedAlive = cluster.silent ? Math.min(1, cluster.alive) : cluster.alive - cluster.suspected;
      return `${confirmedAlive} of the ${plural(cluster.largest, 'member')} seen recently are reachable: no quorum`;
    }
    if (above.length >= count) return `${above[0]} owns it with a higher epoch`;
    return wanted.includes(self) ? undefined : `${wanted.join(', ')} should own it`;
  }

  #claim({ now, wall }: ClusterState, { highest }: Ownership, why: string): void {
    // Of the wall clock, so that epochs grow even where nobody remembers one.
    this.#become('claiming', Math.max(Math.floor(wall), highest + 1), why);
    this.#since = now;
  }

  #giveUp(why: string): void {
    if (this.#phase === 'free') return;
    // A claim that never came into force leaves nothing to be told.
    if (this.#phase === 'claiming' && this.#notified === 'lost') this.#become('free', 0, why);
    else this.#become('releasing', this.#epoch, why);
  }

  #become(phase: DutyPhase, epoch: number, why: string): void {
    this.#phase = phase;
    this.#epoch = epoch;
    this.#why = why;
  }
}
