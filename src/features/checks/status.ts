// Derives verdicts and tags from individual probe results.

import { VERDICTS, type Verdict } from '../../api/service.ts';
import type { Millis } from '../../base/machine.ts';
import type { CheckSpec, CheckTag } from './spec.ts';

/**
 * A service counts as flapping if it fails again within this time. A flapping service needs more passing probes to
 * recover.
 */
const FLAP_WINDOW_MS: Millis = 10 * 60_000;
/**
 * The maximum number of times that the recovery threshold doubles. Each repeated failure of a flapping check doubles
 * the number of probes that must pass before the check recovers. With a 10s interval and 2 passes, the longest recovery
 * takes about 5 minutes.
 */
const MAX_DOUBLINGS = 4;

export interface CheckStatus {
  /** The check's announced state. Undefined before the first probe result. */
  readonly verdict: Verdict | undefined;
  /** The number of consecutive results that are all worse than the verdict, or all better. */
  readonly against: number;
  /**
   * The candidate for the next verdict. Among the consecutive results counted in `against`, this is the result closest
   * to the current verdict.
   */
  readonly towards: Verdict | undefined;
  /** How many times the verdict has changed to failing. Reset after `FLAP_WINDOW_MS` without a failure. */
  readonly falls: number;
  /** The time of the last failing result, regardless of the verdict. */
  readonly failedAt: Millis;
}

export const UNKNOWN: CheckStatus = {
  verdict: undefined,
  against: 0,
  towards: undefined,
  falls: 0,
  failedAt: -Infinity,
};

type Rule = Pick<CheckSpec, 'failures' | 'passes'>;

/** The number of consecutive results needed to change the verdict to `result`. */
export function needed(
  { verdict, falls, failedAt }: CheckStatus,
  result: Verdict,
  now: Millis,
  rule: Rule,
): number {
  if (verdict === undefined) return 1;
  if (rank(result) > rank(verdict)) return rule.failures;
  const repeatedFailures = now - failedAt < FLAP_WINDOW_MS ? Math.max(0, falls - 1) : 0;
  return rule.passes * 2 ** Math.min(repeatedFailures, MAX_DOUBLINGS);
}

/** Returns the check's status after a new probe result. The first result sets the verdict immediately. */
export function after(before: CheckStatus, result: Verdict, now: Millis, rule: Rule): CheckStatus {
  const { verdict } = before;
  const failedAt = result === 'failing' ? now : before.failedAt;
  const falls = now - before.failedAt < FLAP_WINDOW_MS ? before.falls : 0;
  if (result === verdict) return { verdict, against: 0, towards: undefined, falls, failedAt };
  const isWorse = verdict === undefined || rank(result) > rank(verdict);
  const { towards: last } = before;
  const isStillWorse = last !== undefined && verdict !== undefined && rank(last) > rank(verdict) === isWorse;
  const against = isStillWorse ? before.against + 1 : 1;
  const towards = isStillWorse ? nearer(last, result, isWorse) : result;
  if (against < needed(before, result, now, rule)) return { verdict, against, towards, falls, failedAt };
  const isFall = towards === 'failing';
  return { verdict: towards, against: 0, towards: undefined, falls: isFall ? falls + 1 : falls, failedAt };
}

function nearer(a: Verdict, b: Verdict, isWorse: boolean): Verdict {
  return rank(a) < rank(b) === isWorse ? a : b;
}

function rank(verdict: Verdict): number {
  return VERDICTS.indexOf(verdict);
}

/**
 * The tags for a set of checks. If checks share a tag, the worst verdict wins. Checks without a tag or without a
 * verdict are ignored.
 */
export function tagsOf(
  checks: Iterable<{ readonly tag: CheckTag | undefined; readonly verdict: Verdict | undefined }>,
): ReadonlyMap<string, string> {
  const worst = new Map<string, { readonly word: string | undefined; readonly verdict: Verdict }>();
  for (const { tag, verdict } of checks) {
    if (tag === undefined || verdict === undefined) continue;
    const known = worst.get(tag.name)?.verdict;
    if (known === undefined || rank(verdict) > rank(known)) worst.set(tag.name, { word: tag.word, verdict });
  }
  const tags = new Map<string, string>();
  for (const [name, { word, verdict }] of worst) {
    if (word === undefined) tags.set(name, verdict);
    else if (verdict !== 'failing') tags.set(name, word);
  }
  return tags;
}
