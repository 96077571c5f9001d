import { formatDuration } from '../base/duration.ts';
import type { Millis } from '../base/machine.ts';
import { plural } from '../base/text.ts';
import type { Amount, GuardConfig } from './config.ts';
import type { ClusterSize } from './recent-members.ts';

/** The guards, by the names of their configuration keys. */
export type GuardName =
  | 'settle'
  | 'allow_empty'
  | 'allow_all_failing'
  | 'min_members'
  | 'max_removed'
  | 'require_quorum'
  | 'hold_when_isolated';

/** One guard that holds an action back, and why, for people. */
export interface Hold {
  readonly guard: GuardName;
  readonly text: string;
}

/** What guards decide by. */
export interface GuardFacts {
  readonly now: Millis;
  /** When the governor started. */
  readonly startedAt: Millis;
  /** A push/pull with another member was completed. */
  readonly synced: boolean;
  /** No address is configured or remembered that could be joined: this node is the cluster. */
  readonly nobodyToJoin: boolean;
  readonly cluster: ClusterSize;
  /** Members of the view. */
  readonly size: number;
  /** Members that would be in the view, and are not because their checks fail. */
  readonly failing: number;
  /** There is something that an empty view would wipe out. */
  readonly hasContent: boolean;
  /** Members acted on last; 0 before the first time. */
  readonly appliedSize: number;
  /** How many of those are missing in the view. */
  readonly removedNow: number;
  /** Members of the view that are suspected of having failed. */
  readonly suspected: number;
  /** Of each other member that was removed within the window and is not back, how long it still counts; the shortest first. */
  readonly removedLately: readonly Millis[];
}

type Guard = (config: GuardConfig, facts: GuardFacts) => string | undefined;

const GUARDS: Readonly<Record<GuardName, Guard>> = {
  settle: ({ settleMs }, { now, startedAt, synced, nobodyToJoin }) => {
    if (synced || nobodyToJoin) return undefined;
    if (settleMs !== undefined && now - startedAt >= settleMs) return undefined;
    return 'waiting for the cluster; this ends by itself as soon as another member answers';
  },
  allow_empty: ({ allowEmpty }, { size, hasContent }) =>
    size > 0 || allowEmpty || !hasContent ? undefined : 'an empty view would replace one that is not empty',
  // One wrong check reaches all members with the next rollout; that all services break at once is less likely.
  allow_all_failing: ({ allowAllFailing }, { size, failing, hasContent }) =>
    size > 0 || failing === 0 || allowAllFailing || !hasContent
      ? undefined
      : `nobody would be left, because the checks of ${plural(failing, 'member')} fail: that may be a fault of the checks`,
  min_members: ({ minMembers }, { size }) =>
    size >= minMembers ? undefined : `${plural(size, 'member')} in view, at least ${minMembers} are needed`,
  max_removed: ({ maxRemoved }, { appliedSize, removedNow, removedLately, suspected }) => {
    if (maxRemoved === undefined || removedNow === 0) return undefined;
    const earlierOnes = removedLately.length;
    const total = appliedSize + earlierOnes;
    const removed = removedNow + earlierOnes + suspected;
    const isAllowed = (forgotten: number): boolean =>
      removed - forgotten <= allowedOf(maxRemoved, total - forgotten);
    if (isAllowed(0)) return undefined;
    const earlier = earlierOnes === 0 ? '' : `, ${earlierOnes} of them a little earlier`;
    const soon = suspected === 0 ? '' : `, ${suspected} of them only suspected so far`;
    const endsIn = removedLately.find((_, i) => isAllowed(i + 1));
    const end =
      endsIn === undefined
        ? ''
        : `; this ends by itself in ${formatDuration(Math.ceil(endsIn / 1_000) * 1_000)}`;
    return `${removed} of ${plural(total, 'member')} would be gone${earlier}${soon}, at most ${amountText(maxRemoved)} may${end}`;
  },
  // In a partition members fail one by one. Suspicion is faster than that, and silence is immediate.
  require_quorum: ({ requireQuorum }, { cluster: { alive, suspected, silent, largest } }) => {
    const needed = Math.ceil(requireQuorum * largest - 1e-9);
    const confirmedAlive = silent ? Math.min(1, alive) : alive - suspected;
    if (confirmedAlive >= needed) return undefined;
    const suspectNote =
      confirmedAlive === alive
        ? ''
        : `, ${alive - confirmedAlive} more are ${silent ? 'not heard' : 'suspected'}`;
    return `${confirmedAlive} of the ${largest} members lately seen are alive${suspectNote}, ${needed} are needed`;
  },
  hold_when_isolated: ({ holdWhenIsolated }, { cluster, nobodyToJoin }) => {
    const { alive, suspected, failed, silent, largest } = cluster;
    if (!holdWhenIsolated) return undefined;
    if (alive > 1) {
      if (silent) return 'nothing is heard of any other member: this node is cut off, or all others are down';
      if (suspected < alive - 1) return undefined;
      return 'every other member is suspected: this node is cut off, or all others are down';
    }
    if (failed === 0 && largest <= 1 && nobodyToJoin) return undefined;
    return 'no other member is alive: this node is cut off, or all others are down';
  },
};

/** This node has not heard of the cluster yet. What other guards say of its view then means nothing to people. */
export function isSettling(holds: readonly Hold[]): boolean {
  return holds[0]?.guard === 'settle';
}

/** The guards that hold, in the order above. If there are none the action goes ahead. */
export function holdsOf(config: GuardConfig, facts: GuardFacts): readonly Hold[] {
  return (Object.keys(GUARDS) as GuardName[]).flatMap((guard) => {
    const text = GUARDS[guard](config, facts);
    return text === undefined ? [] : [{ guard, text }];
  });
}

/** Members that were removed recently and are not back. */
export class Removals {
  /** Name → when it was removed, oldest first. */
  readonly #gone = new Map<string, Millis>();

  /** Records which members an action removed, and which are there. */
  record(now: Millis, removed: readonly string[], present: readonly string[]): void {
    for (const name of removed) {
      this.#gone.delete(name);
      this.#gone.set(name, now);
    }
    for (const name of present) this.#gone.delete(name);
  }

  /** How long each that was removed within the window still counts, the shortest first, without those `present` now. */
  within(now: Millis, windowMs: Millis, present: ReadonlySet<string>): readonly Millis[] {
    for (const [name, at] of this.#gone) {
      if (now - at <= windowMs) break;
      this.#gone.delete(name);
    }
    const absent = [...this.#gone].filter(([name]) => !present.has(name));
    return absent.map(([, at]) => at + windowMs - now);
  }
}

/** How many of `total` members an amount allows; a share is rounded down. */
export function allowedOf(amount: Amount, total: number): number {
  // The tiny addition undoes the rounding of binary fractions: 0.29 of 100 is 29.
  return 'count' in amount ? amount.count : Math.floor(amount.share * total + 1e-9);
}

/** An amount as it is written in a configuration: `3` or `25%`. */
export function amountText(amount: Amount): string {
  return 'count' in amount ? String(amount.count) : `${Number((amount.share * 100).toFixed(6))}%`;
}
