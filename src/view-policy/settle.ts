import type { Millis } from '../base/machine.ts';
import { plural } from '../base/text.ts';
import type { ClusterFacts, JoinState, SchedulerOptions } from './types.ts';
import { selects } from './view.ts';

/** If service definitions cannot be fetched, the first action waits at most this long for the definitions. */
export const MAX_CATALOG_WAIT_MS: Millis = 30_000;

/** A first host also waits, because it would write a list of only itself if it has lost its state. */
const WAITING_STATES: ReadonlySet<JoinState> = new Set([
  'peers-set-aside',
  'awaits-saved-peers',
  'awaits-join-address',
  'maybe-first-host',
  'awaits-member-list',
]);

/** The `settle` guard. It blocks actions until a starting agent knows the members and their services. */
export class Settle {
  readonly #startedAt: Millis;
  #isSynced = false;
  #fetchingSince: Millis | undefined;

  constructor(now: Millis) {
    this.#startedAt = now;
  }

  /** Returns the reason to wait, if there is one. Only the first action waits for service definitions. */
  reason(now: Millis, facts: ClusterFacts, options: SchedulerOptions, isFirst: boolean): string | undefined {
    const { filter, guards, self } = options;
    this.#isSynced ||= !WAITING_STATES.has(facts.joinState);
    const pending = new Set(isFirst && filter.provides !== undefined ? facts.services?.pending() : []);
    const { length } = facts.members.filter(
      (member) => pending.has(member.name) && member.status === 'alive' && selects(filter, member, self),
    );
    if (length > 0) {
      this.#fetchingSince ??= now;
      if (now - this.#fetchingSince < MAX_CATALOG_WAIT_MS)
        return `waiting for the service definitions of ${plural(length, 'member')}`;
    }
    if (this.#isSynced || now - this.#startedAt >= (guards.settleMs ?? Number.POSITIVE_INFINITY))
      return undefined;
    if (facts.joinState === 'peers-set-aside')
      return 'this node has a new name, and has not joined a cluster since';
    return 'waiting for the cluster; the hold ends as soon as another member responds';
  }
}
