import { MAINT_TAG } from '../api/service.ts';
import type { MemberInfo } from '../events/event.ts';
import { nodeOf, type ViewEntry } from './entries.ts';
import { isBlocking } from './guards.ts';
import type { EndedHold, Keeping } from './kept-entries.ts';
import type { ClusterFacts, SchedulerStatus } from './types.ts';
import { select, type ViewFilter } from './view.ts';

/** A renderer or state handler whose result depends on maintenance mode. A drain waits for every balancer. */
export interface Balancer {
  /** The kind and the name, such as `renderer 'haproxy'`. */
  readonly label: string;
  readonly filter: ViewFilter;
  /** True for a renderer. A state handler's script may or may not react to maintenance mode. */
  readonly isRenderer?: boolean;
  /** True for a handler with the key `balancer`. */
  readonly isDeclared?: boolean;
  /**
   * Returns the reason why the member's current maintenance state has not been applied yet. The reason is a phrase that
   * is printed after `label`. Returns undefined if the state has been applied, or if the member is irrelevant to this
   * balancer.
   */
  unapplied(member: MemberInfo): string | undefined;
  /** Whether the output has the member in service, or is about to. Undefined if the output is unknown. */
  lists?(node: string): boolean | undefined;
  /** Whether a guard keeps a member, or its instances of a service, listed although they have entered maintenance. */
  keeps?(node: string, service: string): Keeping;
  /** The last hold that has ended with the removal of entries. */
  readonly endedHold?: EndedHold | undefined;
}

export const isInMaintenance = ({ tags }: MemberInfo): boolean => (tags.get(MAINT_TAG) ?? '') !== '';

/** True if the filter removes members in maintenance mode from the view, or selects members by their maintenance tag. */
export function filtersMaintenance({ inService, tags }: ViewFilter): boolean {
  return inService === true || tags.has(MAINT_TAG);
}

/**
 * True if the output probably directs requests, so that drains are refused while its agent is down. A list that keeps
 * failed members is for monitoring, and a script that receives all members usually keeps an inventory.
 */
export function routesRequests({ filter, isRenderer = false, isDeclared }: Balancer): boolean {
  if (isDeclared || filtersMaintenance(filter)) return true;
  const selectsPool = filter.tags.size > 0 || filter.name !== undefined || filter.provides !== undefined;
  return !filter.statuses.has('failed') && (isRenderer || selectsPool);
}

/** True if the filter would select the member or one of its service instances while the member is in service. */
export function mayList(
  filter: ViewFilter,
  member: MemberInfo,
  self: string,
  services: ClusterFacts['services'],
): boolean {
  if (filter.provides !== undefined && services?.pending().includes(member.name)) return true;
  const tags = new Map([...member.tags].filter(([name]) => name !== MAINT_TAG));
  const candidate = { ...member, tags, status: 'alive' } as const;
  return select([candidate], { ...filter, inService: false }, self, services).members.length > 0;
}

/**
 * Records which members a renderer or state handler may have put into service. An action that is running or has failed
 * may have been applied in part. The members of that action's view therefore count as possibly in service
 * until a later action succeeds.
 */
export class AppliedViews {
  /** The entries of the last successful action. Undefined until an action has succeeded since the agent started. */
  #applied: readonly ViewEntry[] | undefined;
  #running: readonly ViewEntry[] | undefined;
  /**
   * The members that were listed as in service by actions that failed. Undefined if the last action
   * succeeded.
   */
  #attempted: Set<string> | undefined;

  get isKnown(): boolean {
    return this.#applied !== undefined;
  }

  /** See `Balancer.lists`. */
  lists(node: string, { view }: SchedulerStatus): boolean | undefined {
    if (this.#applied === undefined) return undefined;
    const isListed = (entry: ViewEntry): boolean => nodeOf(entry) === node && !isInMaintenance(entry);
    const views = [view.members, this.#applied, this.#running];
    return this.#attempted?.has(node) || views.some((entries) => entries?.some(isListed));
  }

  began(entries: readonly ViewEntry[]): void {
    this.#running = entries;
  }

  settled(ok: boolean): void {
    const entries = this.#running ?? [];
    this.#running = undefined;
    if (ok) {
      this.#applied = entries;
      this.#attempted = undefined;
      return;
    }
    this.#attempted ??= new Set();
    for (const entry of entries) if (!isInMaintenance(entry)) this.#attempted.add(nodeOf(entry));
  }

  /**
   * True if the renderer or handler has applied the member's maintenance state, as the scheduler's current view shows
   * that state.
   */
  hasApplied(member: MemberInfo, { view, damped }: SchedulerStatus): boolean {
    const inService = (entries: readonly ViewEntry[]): number =>
      entries.filter((entry) => nodeOf(entry) === member.name && !isInMaintenance(entry)).length;
    const isDraining = isInMaintenance(member);
    if (isDraining ? this.#attempted?.has(member.name) : isAmong(member, damped)) return false;
    const wanted = isDraining ? 0 : inService(view.members);
    return [view.members, this.#applied, this.#running].every(
      (entries) => entries === undefined || inService(entries) === wanted,
    );
  }

  /**
   * Explains what delays the next successful action. The result is a phrase that is printed after the name of the
   * renderer or handler.
   */
  obstacle(name: string, member: MemberInfo, { state, holds, damped, kept }: SchedulerStatus): string {
    if (holds[0] !== undefined && (isBlocking(holds) || isAmong(member, kept)))
      return `is on hold (${holds[0].guard}: ${holds[0].text})`;
    // Omit the error text. That text may contain command output, which only privileged users may read.
    if (this.#attempted !== undefined)
      return `has failed and will retry ('reeve handlers log ${name}' on that member shows the error)`;
    if (isAmong(member, damped)) return 'excludes this host because the host is flapping';
    return state === 'running' ? 'is applying the change' : 'has not applied the change yet';
  }
}

/** `names` contains the names of members, or the names of instances such as `web1/api`. */
export function isAmong({ name }: MemberInfo, names: readonly string[]): boolean {
  return names.some((entry) => entry === name || entry.startsWith(`${name}/`));
}
