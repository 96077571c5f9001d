import { offersOf, ownedBy } from '../../api/duties.ts';
import { outOfService } from '../../api/service.ts';
import type { Millis } from '../../base/machine.ts';
import { compareText } from '../../base/text.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { ClusterSize } from '../../policy/recent-members.ts';
import { byRendezvous, type Candidate } from './rendezvous.ts';

/** How one duty is shared out. All members that offer it should be told the same; the weight is each one's own. */
export interface DutyRule {
  readonly name: string;
  /** How many members do it at a time. */
  readonly count: number;
  /** This node's share beside the others; whole, from 1. */
  readonly weight: number;
  /** Who owns it keeps it while it can, also when a member comes that would be chosen before it. */
  readonly sticky: boolean;
  /** More than this share (0 to 1) of the largest cluster lately seen must be there for a member to own it; 0 asks for nothing. */
  readonly quorum: number;
  /** How long a duty rests after its owner failed, which may be alive somewhere and needs time to see that it is cut off. */
  readonly graceMs: Millis;
}

/** What a node knows of its cluster, for all its duties. */
export interface ClusterState {
  readonly now: Millis;
  /** The wall clock, from which epochs are made; in milliseconds. */
  readonly wall: Millis;
  readonly self: string;
  readonly members: readonly MemberInfo[];
  readonly cluster: ClusterSize;
  /** Since when a member counts as failed; undefined for one that does not. */
  readonly failedAt: (name: string) => Millis | undefined;
}

/** One duty as a node sees it. */
export interface Ownership {
  /** This node is there, and may work. */
  readonly isFit: boolean;
  /** Those who should own it now, among all that are fit, this node included. */
  readonly wanted: readonly string[];
  /** Who comes after them. */
  readonly next: string | undefined;
  /** Live owners that are fit and come before this node, for their epochs are higher. */
  readonly above: readonly string[];
  /** Other members that own it, or that failed so lately that they may still act. */
  readonly others: readonly string[];
  /** The highest epoch that anybody has shown. */
  readonly highest: number;
  /** The others can see this node's own epoch: there was room for it in the tags. */
  readonly isAnnounced: boolean;
}

/**
 * The year 2200. Epochs are times of a wall clock, and no clock has come this far: a higher one was made up, and would leave
 * no room for that of whoever comes next.
 */
const LAST_TIME: Millis = 7_258_118_400_000;

interface Holder {
  readonly name: string;
  readonly epoch: number;
}

/**
 * @param epoch this node's own, 0 while it neither owns nor claims the duty
 * @param more members that are wanted besides, for so many did not come when they should have
 */
export function ownershipOf(rule: DutyRule, cluster: ClusterState, epoch: number, more = 0): Ownership {
  const { name: duty, count, sticky, graceMs } = rule;
  const { now, self, members, failedAt } = cluster;
  const holders: Holder[] = epoch === 0 ? [] : [{ name: self, epoch }];
  const others: string[] = [];
  let highest = epoch;
  let isAnnounced = false;
  for (const member of members) {
    const held = ownedBy(member).get(duty);
    if (held === undefined) continue;
    if (held <= LAST_TIME) highest = Math.max(highest, held);
    if (member.name === self) {
      isAnnounced = held === epoch;
      continue;
    }
    const since = failedAt(member.name);
    const isLive = member.status === 'alive' || member.status === 'leaving';
    if (isLive) holders.push({ name: member.name, epoch: held });
    if (isLive || (since !== undefined && now - since < graceMs)) others.push(member.name);
  }
  const fit = fitFor(duty, members);
  const isFit = fit.some(({ name }) => name === self);
  const owners = holders
    .filter(({ name }) => fit.some((one) => one.name === name))
    .sort((a, b) => b.epoch - a.epoch || compareText(a.name, b.name))
    .map(({ name }) => name);
  const order = byRendezvous(duty, fit);
  const wanted = sticky ? [...owners, ...order.filter((name) => !owners.includes(name))] : order;
  const wantedCount = count + more;
  const place = owners.indexOf(self);
  return {
    isFit,
    wanted: wanted.slice(0, wantedCount),
    next: wanted[wantedCount],
    above: place < 0 ? [] : owners.slice(0, place),
    others,
    highest,
    isAnnounced,
  };
}

/**
 * Live members that offer a duty and are not in maintenance. Those whose checks fail do not count, unless all of them do: then it
 * is the check that fails.
 */
function fitFor(duty: string, members: readonly MemberInfo[]): readonly Candidate[] {
  const fit: Candidate[] = [];
  const failing: Candidate[] = [];
  for (const member of members) {
    const weight = offersOf(member).get(duty);
    const why = weight === undefined ? 'gone' : outOfService(member);
    if (weight === undefined || why === 'gone' || why === 'maintenance') continue;
    (why === undefined ? fit : failing).push({ name: member.name, weight });
  }
  return fit.length > 0 ? fit : failing;
}

/** Whether enough of the cluster is there. In a partition members fail one by one; suspicion is faster, and silence at once. */
export function hasQuorum(share: number, { alive, suspected, silent, largest }: ClusterSize): boolean {
  const confirmedAlive = silent ? Math.min(1, alive) : alive - suspected;
  // The tiny addition undoes the rounding of binary fractions.
  return share === 0 || confirmedAlive > share * largest + 1e-9;
}
