import { decoded } from '../../../src/base/config-spec.ts';
import type { MemberInfo, MemberStatus } from '../../../src/events/event.ts';
import { DEFAULT_RETRY, type GuardConfig } from '../../../src/view-policy/config.ts';
import { POLICY_FIELDS, policyOf } from '../../../src/view-policy/config-keys.ts';
import type { ClusterFacts, SchedulerOptions } from '../../../src/view-policy/types.ts';
import { UpdateScheduler } from '../../../src/view-policy/update-scheduler.ts';
import { viewFilter } from '../../../src/view-policy/view.ts';
import { member as aMember, clusterFacts, ownAddress } from '../../support/member.ts';

/** What holds where a configuration says nothing. */
export const DEFAULT_GUARDS = policyOf(decoded(POLICY_FIELDS, new Map())).guards;
export const ALIVE_ONLY = viewFilter({});

export function member(
  name: string,
  status: MemberStatus = 'alive',
  tags: Record<string, string> = {},
  addr: Iterable<number> = ownAddress(name),
): MemberInfo {
  return aMember(name, {
    addr: Uint8Array.from(addr),
    tags: new Map(Object.entries(tags)),
    status,
    delegateCur: 4,
  });
}

/** Members written as `a b -c =d`: alive, alive, failed, left. */
export function members(text: string): MemberInfo[] {
  return text
    .split(' ')
    .filter((word) => word !== '')
    .map((word) => {
      if (word.startsWith('-')) return member(word.slice(1), 'failed');
      return word.startsWith('=') ? member(word.slice(1), 'left') : member(word);
    });
}

export function facts(text: string, more: Partial<ClusterFacts> = {}): ClusterFacts {
  return clusterFacts(members(text), more);
}

/** A scheduler of node `me` that started at 0, without debounce, splay or resync unless they are given. */
export function scheduler(
  options: Partial<SchedulerOptions> = {},
  guards: Partial<GuardConfig> = {},
): UpdateScheduler {
  return new UpdateScheduler(0, {
    self: 'me',
    name: 'lb',
    filter: ALIVE_ONLY,
    guards: { ...DEFAULT_GUARDS, ...guards },
    wait: { minMs: 0, maxMs: 0 },
    splayMs: 0,
    resyncMs: 0,
    retry: DEFAULT_RETRY,
    ...options,
  });
}

/** Observes and ticks; carries an action out with success. Returns the names acted on, or undefined. */
export function step(
  scheduler: UpdateScheduler,
  now: number,
  seen: ClusterFacts,
  ok = true,
): readonly string[] | undefined {
  scheduler.observe(now, seen);
  const action = scheduler.tick(now);
  if (action === undefined) return undefined;
  scheduler.settled(now, ok);
  return action.view.members.map(({ name }) => name);
}
