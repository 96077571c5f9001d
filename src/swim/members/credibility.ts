import type { Millis } from '../../base/machine.ts';
import { keepNewest } from '../../base/newest.ts';
import type { SwimContext } from '../context.ts';
import type { Death } from '../findings.ts';
import type { FailureClaim } from './claims.ts';

/** For so long after its return a member may still spread what it believed while it was cut off. */
const DISTRUST_MS = 120_000;
/** The health score that one failed probe costs whom no relay answers (memberlist.md 4.3). */
const ALONE_SCORE = 3;
/** Fewer missing members than this say nothing about us: in a small cluster one or two hosts are soon half of it. */
export const MANY_MISSING = 8;
/** Members that came back and are remembered; the one that was missed first gives way. */
const MAX_RETURNED_MEMBERS = 1_024;

/**
 * Whose word about a death counts. A node that was cut off holds everybody else for dead, and says so as soon as it is
 * heard again. Healthy members would then believe it of each other until each of them has objected.
 */
export class Credibility {
  readonly #context: SwimContext;
  /** When members were missed last, the earliest first. */
  readonly #missedAt = new Map<string, Millis>();

  constructor(context: SwimContext) {
    this.#context = context;
  }

  /**
   * True when it is likely that we are the one that is cut off: others do not answer us in numbers, or are missing in
   * numbers. Then nobody is told of the deaths that we see. Whoever is on our side has heard of the suspicions and sees the
   * deaths by itself, and who is on the other side must not hear of them when we are back.
   */
  get isCutOff(): boolean {
    const { config, members, awareness } = this.#context;
    if (!config.deaths.asksBack) return false;
    const { alive, suspect, dead } = members.counts;
    const missing = suspect + dead;
    return missing >= MANY_MISSING && (awareness.score >= ALONE_SCORE || missing >= alive);
  }

  /**
   * True when others are only told that we suspect a member, not that it is dead: while we are cut off, and where we are
   * unwell and nobody has confirmed our verdict. Behind a link that loses most, even the suspicion may have reached nobody.
   */
  withholds({ from }: FailureClaim, { confirmations = 0 }: Death): boolean {
    const { config, awareness } = this.#context;
    const isAlone = from === config.name && confirmations === 0 && awareness.score >= ALONE_SCORE;
    return this.isCutOff || (config.deaths.asksBack && isAlone);
  }

  /** A member is suspected, or held for dead. */
  missed(now: Millis, name: string): void {
    keepNewest(this.#missedAt, name, now, MAX_RETURNED_MEMBERS);
  }

  /**
   * True when a claim comes from somebody who is suspected or dead itself, or was so lately; and of every claim while we are
   * cut off, since it may be about our own side.
   */
  isUnreliable(now: Millis, { from }: FailureClaim): boolean {
    const { config, members } = this.#context;
    if (!config.deaths.asksBack || from === config.name) return false;
    if (this.isCutOff) return true;
    const suspectingNode = members.get(from)?.status;
    if (suspectingNode === 'suspect' || suspectingNode === 'dead') return true;
    return now - (this.#missedAt.get(from) ?? Number.NEGATIVE_INFINITY) < DISTRUST_MS;
  }
}
