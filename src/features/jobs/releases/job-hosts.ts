// Finds the hosts that a verdict covers. Only the hosts that declare a job know its `tags`, which they send as a selector.

import { MAX_SELECTORS, type Selector } from '../../../api/jobs.ts';
import { byName } from '../../../base/text.ts';
import { tryOr } from '../../../base/try-or.ts';
import type { MemberInfo } from '../../../events/event.ts';
import { isInMaintenance } from '../../../view-policy/balancer.ts';
import { matching } from '../../../view-policy/view.ts';
import type { JobHost } from '../core/releases/verdict.ts';
import { followedKeys, jobFinder } from '../core/tag.ts';

export interface MemberSource {
  members(): readonly MemberInfo[];
  expectedBack?(): readonly MemberInfo[];
}

type TagTest = (tags: ReadonlyMap<string, string>) => boolean;

export function distinctSelectors(selectors: readonly (Selector | undefined)[]): Selector[] {
  const byText = new Map(
    selectors.flatMap((selector) => (selector ? [[JSON.stringify(selector), selector] as const] : [])),
  );
  return [...byText.values()].slice(0, MAX_SELECTORS);
}

/** Returns a test that passes if the tags match any of the selectors. An invalid selector matches nothing. */
export function selectorTest(selectors: readonly Selector[]): TagTest {
  const tests = distinctSelectors(selectors).map((selector) =>
    Object.entries(selector).map(([tag, text]) => ({
      tag,
      fits: tryOr(() => matching(tag, text), undefined),
    })),
  );
  return (tags) =>
    tests.some((test) => test.length > 0 && test.every(({ tag, fits }) => fits?.(tags.get(tag) ?? '')));
}

/**
 * Returns the live and the expected members that declare the job, and the live agents that only match its `tags`. An agent
 * that follows a `catch_up` job which no host of this job follows belongs to another group, such as staging.
 */
export function jobHosts(job: string, selectors: readonly Selector[], source: MemberSource): JobHost[] {
  const findJob = jobFinder(job);
  const isSelected = selectorTest(selectors);
  const live = source.members().filter(({ status }) => status === 'alive');
  const liveNames = new Set(live.map(({ name }) => name));
  const absent = (source.expectedBack?.() ?? []).filter(({ name }) => !liveNames.has(name));
  const declaring = [...live, ...absent].filter(({ tags }) => findJob(tags) !== undefined);
  const related = new Set(declaring.flatMap(({ tags }) => followedKeys(tags)));
  const undeclared = live.filter(
    ({ agent, tags }) =>
      agent !== undefined &&
      findJob(tags) === undefined &&
      isSelected(tags) &&
      followedKeys(tags).every((key) => related.has(key)),
  );
  return [...declaring, ...undeclared].sort(byName).map((member) => ({
    name: member.name,
    isAlive: liveNames.has(member.name),
    isDeclared: findJob(member.tags) !== undefined,
    isInMaintenance: isInMaintenance(member),
  }));
}
