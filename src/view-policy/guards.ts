// The conditions of the guards. `GuardEvaluator` decides which entries a violated condition keeps.

import { plural } from '../base/text.ts';
import type { Amount, GuardConfig } from './config.ts';
import type { Selection } from './view.ts';

/** The names of the guards. Each name is the guard's configuration key. */
export type GuardName =
  | 'settle'
  | 'allow_empty'
  | 'allow_all_failing'
  | 'min_members'
  | 'max_removed'
  | 'require_quorum'
  | 'hold_when_isolated';

/** A guard that is in force, with a human-readable reason. */
export interface Hold {
  readonly guard: GuardName;
  readonly text: string;
  /** If set, the guard keeps only instances of this service. */
  readonly service?: string;
  /** True if the guard only keeps entries, and other changes are applied. Otherwise it blocks the whole action. */
  readonly partial?: boolean;
}

/** A number of members or entries, compared with the past. */
export interface Census {
  /** Includes the suspected ones. */
  readonly live: number;
  readonly suspected: number;
  /** The most that were live together within the guard's window. */
  readonly peak: number;
}

export interface ClusterCensus extends Census {
  /** See `ClusterFacts.silent`. */
  readonly silent: boolean;
  /** True if this node knows of no other member that it could reach. */
  readonly isWholeCluster: boolean;
}

/** How far a guard is from holding. */
export interface Margin {
  /** The member of each live entry that the guard counts. */
  readonly nodes: readonly string[];
  /** How many more of the entries may be unreachable. Negative if the guard holds already. */
  readonly spare: number;
}

export function shrinkSpare(maxRemoved: Amount, { live, suspected, peak }: Census): number {
  return allowedOf(maxRemoved, peak) - (peak - live + suspected);
}

export function quorumSpare(config: GuardConfig, { live, suspected, peak }: Census): number {
  return live - suspected - quorumOf(config, peak);
}

function quorumOf({ requireQuorum }: GuardConfig, peak: number): number {
  return Math.ceil(requireQuorum * peak - 1e-9);
}

function holdIf(isViolated: boolean, guard: GuardName, text: string): readonly Hold[] {
  return isViolated ? [{ guard, text }] : [];
}

/**
 * The guards that set a minimum for the live entries.
 *
 * @param hasContent true if there is content that an empty view would erase
 */
export function minimumHolds(
  { allowEmpty, allowAllFailing, minMembers }: GuardConfig,
  { members: { length }, failing, mayBeEmpty }: Selection,
  hasContent: boolean,
): readonly Hold[] {
  const wouldErase = length === 0 && hasContent && !mayBeEmpty;
  // If all members fail their checks at once, a broken check is more likely than an outage of every service.
  const allFailing = `no member would be left, because the checks of ${plural(failing, 'member')} are failing: the checks may be broken`;
  const tooFew = `${plural(length, 'member')} in view, at least ${minMembers} are needed`;
  return [
    ...holdIf(wouldErase && !allowEmpty, 'allow_empty', 'an empty view would replace a non-empty view'),
    ...holdIf(wouldErase && failing > 0 && !allowAllFailing, 'allow_all_failing', allFailing),
    ...holdIf(length < minMembers, 'min_members', tooFew),
  ];
}

/** Applies `allow_empty` to one service. `isAway` is true if only the agent of its primary is absent. */
export function primaryHolds({ allowEmpty }: GuardConfig, isAway: boolean): readonly Hold[] {
  const text = "the primary's agent has stopped or failed, and no other instance is healthy";
  return holdIf(isAway && !allowEmpty, 'allow_empty', text);
}

/** Applies `max_removed` to the instances of one service, or to members if `service` is empty. */
export function shrinkHolds(
  { maxRemoved }: GuardConfig,
  { live, suspected, peak }: Census,
  service: string,
): readonly Hold[] {
  const removed = peak - live + suspected;
  if (maxRemoved === undefined || removed <= allowedOf(maxRemoved, peak)) return [];
  const soon = suspected === 0 ? '' : `, ${suspected} of them only suspected so far`;
  const total = plural(peak, service === '' ? 'member' : 'instance');
  const text = `${removed} of ${total} would be removed${soon}, but the limit is ${amountText(maxRemoved)}`;
  return [{ guard: 'max_removed', text }];
}

/** The guards that detect a partition. */
export function partitionHolds(config: GuardConfig, cluster: ClusterCensus): readonly Hold[] {
  const { live, suspected, silent, peak } = cluster;
  const needed = quorumOf(config, peak);
  // Suspected and unresponsive members do not count as alive, because the protocol needs time after a
  // partition to give all of these members the status `failed`.
  const confirmed = silent ? Math.min(1, live) : live - suspected;
  const doubt =
    confirmed === live ? '' : `, ${live - confirmed} more are ${silent ? 'not responding' : 'suspected'}`;
  const noQuorum = `${confirmed} of the ${peak} recently seen members are alive${doubt}, but ${needed} are needed`;
  const sign = signOfIsolation(cluster);
  const isolated = `${sign}: this node is isolated, or all others are down`;
  return [
    ...holdIf(confirmed < needed, 'require_quorum', noQuorum),
    ...holdIf(config.holdWhenIsolated && sign !== undefined, 'hold_when_isolated', isolated),
  ];
}

export function signOfIsolation({
  live,
  suspected,
  silent,
  isWholeCluster,
}: ClusterCensus): string | undefined {
  if (live <= 1) return isWholeCluster ? undefined : 'no other member is alive';
  if (silent) return 'no traffic from any other member';
  return suspected < live - 1 ? undefined : 'every other member is suspected';
}

/** True if the holds block the whole action. */
export function isBlocking(holds: readonly Hold[]): boolean {
  return holds.some(({ partial }) => partial !== true);
}

/** Converts a count or a share of `total` to a number of members, rounding down. */
export function allowedOf(amount: Amount, total: number): number {
  // Adding a tiny value corrects floating-point error, so that 0.29 of 100 is 29 and not 28.
  return 'count' in amount ? amount.count : Math.floor(amount.share * total + 1e-9);
}

/** An amount as it is written in a configuration: `3` or `25%`. */
export function amountText(amount: Amount): string {
  return 'count' in amount ? String(amount.count) : `${Number((amount.share * 100).toFixed(6))}%`;
}
