import type { Millis } from '../base/machine.ts';
import { EPHEMERAL_TIMEOUT_MS, isEphemeral, mayRemoveEphemeral } from '../events/ephemeral.ts';
import type { MemberInfo } from '../events/event.ts';
import { nodeOf, type ViewEntry } from './entries.ts';
import type { Presence } from './presence.ts';
import type { GuardState } from './types.ts';

/**
 * Finds the ephemeral hosts that were removed from the member list. After a restart, a host may be unlisted only
 * because this node has not found it yet, so such a host first gets the rest of its timeout.
 */
export class EphemeralHosts {
  /** For each host, the time on the guards' clock from which it counts as removed if it is not listed. */
  readonly #dueAt = new Map<string, Millis>();

  constructor(saved?: GuardState) {
    const lastAlive = new Map(saved?.alive.map(({ node, endedAt }) => [node, endedAt]));
    for (const name of saved?.ephemeral ?? [])
      this.#dueAt.set(name, (lastAlive.get(name) ?? 0) + EPHEMERAL_TIMEOUT_MS);
  }

  get names(): readonly string[] {
    return [...this.#dueAt.keys()];
  }

  /**
   * Returns the removed hosts. Each is reported until the applied view no longer lists it.
   *
   * @param alive the members that were alive recently, and have not left
   */
  observe(
    time: Millis,
    members: readonly MemberInfo[],
    alive: Presence,
    applied: readonly ViewEntry[] = [],
  ): ReadonlySet<string> {
    for (const member of members) {
      if (isEphemeral(member)) this.#dueAt.set(member.name, time);
      else this.#dueAt.delete(member.name);
    }
    if (this.#dueAt.size === 0) return new Set();
    const listed = new Set(members.map(({ name }) => name));
    const removed = [...this.#dueAt].flatMap(([name, dueAt]) =>
      listed.has(name) || time < dueAt ? [] : [name],
    );
    if (removed.length === 0) return new Set();
    const recent = alive.endTimes();
    const unlisted = [...recent.keys()].filter((name) => !listed.has(name) && !this.#dueAt.has(name));
    const inView = new Set(applied.map(nodeOf));
    for (const name of removed) if (!inView.has(name) && !recent.has(name)) this.#dueAt.delete(name);
    return new Set(mayRemoveEphemeral(members, unlisted.length) ? removed : []);
  }
}
