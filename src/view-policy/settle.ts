import { SET_ASIDE_HOLD } from '../api/handlers.ts';
import type { Millis } from '../base/machine.ts';
import { plural } from '../base/text.ts';
import type { ClusterFacts, SchedulerOptions } from './types.ts';
import { selects } from './view.ts';

/** If service definitions cannot be fetched, the first action waits at most this long for the definitions. */
export const MAX_CATALOG_WAIT_MS: Millis = 30_000;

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
    // A node with no addresses to join is the whole cluster and therefore never waits for a first push/pull.
    // A push/pull that leaves the peers set aside was one with this node's own address.
    this.#isSynced ||= facts.nobodyToJoin || (facts.exchanges > 0 && !facts.hasPeersSetAside);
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
    if (facts.hasPeersSetAside) return SET_ASIDE_HOLD;
    return 'waiting for the cluster; the hold ends as soon as another member responds';
  }
}
