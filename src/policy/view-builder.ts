import type { Counters } from '../base/counters.ts';
import type { Millis } from '../base/machine.ts';
import { byName } from '../base/text.ts';
import type { Baseline } from './baseline.ts';
import { CatalogWait } from './catalog-wait.ts';
import { type InstanceEntry, type ViewEntry, withoutServicesTag } from './entries.ts';
import { FlapDamping } from './flaps.ts';
import type { ClusterFacts, GovernorOptions } from './governor-types.ts';
import { ServiceGuards } from './service-guards.ts';
import { fingerprint, select, selects, type View } from './view.ts';

export interface BuiltView extends Omit<View, 'generation'> {
  /**
   * A string that encodes the view's inputs other than `members`. These inputs are this node's tags and address, and
   * the names of services that have no instances.
   */
  readonly context: string;
}

interface BuildMode {
  /** True once the agent has received the member list from another member, or has no member to join. */
  readonly isSynced: boolean;
  /** True if an operator has overridden the guards for this view. */
  readonly isApproved: boolean;
}

/**
 * Builds the view for a governor. Applies the filter and flap damping, and then adds back the instances whose removal a
 * guard blocks.
 */
export class ViewBuilder {
  readonly serviceGuards: ServiceGuards;
  /** The entries that are left out of the view because they are flapping. */
  damped: ReadonlySet<string> = new Set();
  /** The number of entries that are left out of the view because their checks fail. */
  failing = 0;
  /** See `Selection.mayBeEmpty`. */
  mayBeEmpty = false;
  readonly #baseline: Baseline;
  readonly #flaps = new FlapDamping();
  readonly #catalogWait = new CatalogWait();
  #excused: ReadonlySet<string> = new Set();
  /** The alive members whose current service definitions are known. */
  #upToDate: ReadonlySet<string> = new Set();

  constructor(baseline: Baseline, counters: Counters) {
    this.#baseline = baseline;
    this.serviceGuards = new ServiceGuards(counters);
  }

  /** The number of members whose service definitions must be fetched before the first action. */
  get unfetched(): number {
    return this.#catalogWait.waitingFor;
  }

  build(now: Millis, facts: ClusterFacts, options: GovernorOptions, mode: BuildMode): BuiltView {
    const { filter, guards, wait, self } = options;
    const { members, failing, mayBeEmpty, excused, ...rest } = select(
      facts.members,
      filter,
      self,
      facts.services,
    );
    this.failing = failing;
    this.mayBeEmpty = mayBeEmpty;
    this.#excused = excused;
    this.damped = guards.flap
      ? this.#flaps.observe(now, new Map(members.map(placeOf)), guards.flap)
      : new Set();
    const listed = members.filter(({ name }) => !this.damped.has(name));
    this.#observeCatalog(now, facts, options);
    this.serviceGuards.observe(now, {
      applied: this.#baseline.instances,
      lost: mode.isApproved ? [] : this.#lostInstances(listed, options),
      listed,
      suspects: facts.suspects,
      isSettled: mode.isSynced && this.unfetched === 0,
      guards,
      wait,
    });
    const { kept } = this.serviceGuards;
    const me = facts.members.find(({ name }) => name === self);
    const own = me && fingerprint({ ...(filter.provides ? withoutServicesTag(me) : me), status: 'alive' });
    return {
      ...rest,
      members: kept.length === 0 ? listed : [...listed, ...kept].sort(byName),
      context: [own, ...rest.placeholders.map(({ instance }) => instance?.name).sort()].join(' '),
    };
  }

  /** Records a view as the new baseline. Call this method after an action has applied the view. */
  applied(now: Millis, { members }: View, options: GovernorOptions): void {
    const removed = this.#lostInstances(members, options);
    this.serviceGuards.record(now, options.guards.removedWindowMs, removed, members);
    this.#baseline.replace(members);
  }

  /**
   * Returns the names of the entries that a view would remove from the baseline. Only removals that the guards count
   * are included.
   */
  removedBy({ members }: View, options: GovernorOptions): readonly string[] {
    if (!this.#baseline.comparesInstances(options))
      return this.#baseline.missingNodes(members, this.#excused);
    return this.#lostInstances(members, options).map(({ name }) => name);
  }

  /** Returns the earliest time at which an entry that is excluded for flapping may return to the view. */
  reuseAt({ guards: { flap } }: GovernorOptions): Millis {
    return flap === undefined ? Number.POSITIVE_INFINITY : this.#flaps.nextDeadline(flap);
  }

  /**
   * Returns the instances of the baseline that may be missing because of a network problem. An instance is not included
   * if its member is alive and has reported a failing check, maintenance or a deregistration. Nor is a former primary
   * (`"fallback": false`) once its service has another instance, because both would receive writes.
   */
  #lostInstances(entries: readonly ViewEntry[], options: GovernorOptions): readonly InstanceEntry[] {
    const served = new Set(entries.map(({ instance }) => instance?.name));
    return this.#baseline
      .missingInstances(entries, options)
      .filter(({ instance }) => instance.fallback !== false || !served.has(instance.name))
      .filter(({ name, instance }) => !this.#upToDate.has(instance.node) || this.damped.has(name));
  }

  #observeCatalog(now: Millis, { members, services }: ClusterFacts, { filter, self }: GovernorOptions): void {
    const alive = filter.provides === undefined ? [] : members.filter(({ status }) => status === 'alive');
    const pending = new Set(alive.length === 0 ? [] : services?.pending());
    this.#upToDate = new Set(alive.map(({ name }) => name).filter((name) => !pending.has(name)));
    const unfetched = alive.filter((member) => pending.has(member.name) && selects(filter, member, self));
    this.#catalogWait.observe(now, this.#baseline.entries === undefined ? unfetched.length : 0);
  }
}

function placeOf({ name, addr, port }: ViewEntry): readonly [string, string] {
  return [name, `${addr.join('.')}:${port}`];
}
