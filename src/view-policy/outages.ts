import type { Millis } from '../base/machine.ts';
import { keepNewest } from '../base/newest.ts';
import { isInMaintenance } from './balancer.ts';
import { nodeOf, serviceOf, type ViewEntry } from './entries.ts';
import type { ClusterFacts } from './types.ts';
import { changeBetween } from './view.ts';

/** As long as a failed member stays listed by default. */
const MAX_OUTAGE_MS: Millis = 24 * 3_600_000;
const MAX_OUTAGES = 256;

export interface Outage {
  /** Empty for a view of members. */
  readonly service: string;
  readonly nodes: readonly string[];
  readonly at: Millis;
}

/** Remembers the services whose last hosts have failed. Nothing else shows that once ephemeral hosts are removed. */
export class Outages {
  readonly #outages = new Map<string, Outage>();
  #live: readonly ViewEntry[] = [];

  observe(
    now: Millis,
    { members, departureOf }: Pick<ClusterFacts, 'members' | 'departureOf'>,
    live: readonly ViewEntry[],
  ): void {
    const { removed } = changeBetween(this.#live, live);
    this.#live = live;
    if (removed.length === 0 && this.#outages.size === 0) return;
    const served = new Set(live.map(serviceOf));
    const last = removed.filter((entry) => !served.has(serviceOf(entry)));
    const failed = members.filter((member) => member.status === 'failed' && !isInMaintenance(member));
    const failedNames = new Set(failed.map(({ name }) => name));
    for (const [service, entries] of Map.groupBy(last, serviceOf)) {
      const nodes = [...new Set(entries.map(nodeOf))].filter((name) => failedNames.has(name));
      if (nodes.length > 0) keepNewest(this.#outages, service, { service, nodes, at: now }, MAX_OUTAGES);
    }
    const alive = new Set(members.filter(({ status }) => status === 'alive').map(({ name }) => name));
    const isResolved = (node: string): boolean => departureOf?.(node) === 'gone' || alive.has(node);
    for (const { service, nodes } of this.#outages.values())
      if (served.has(service) || nodes.every(isResolved)) this.#outages.delete(service);
  }

  /** @param listed the entries of the view; while a guard keeps some of a service, its hold is reported instead */
  current(now: Millis, listed: readonly ViewEntry[]): readonly Outage[] {
    return [...this.#outages.values()].filter(
      ({ service, at }) => now - at <= MAX_OUTAGE_MS && !listed.some((entry) => serviceOf(entry) === service),
    );
  }
}
