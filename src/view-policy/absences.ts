import { isAbsentEphemeral } from '../events/ephemeral.ts';
import { filtersMaintenance, isInMaintenance } from './balancer.ts';
import { memberOf, nodeOf, placeOf, type ViewEntry } from './entries.ts';
import { MemberIndex } from './member-index.ts';
import type { Span } from './presence.ts';
import type { ClusterFacts, SchedulerOptions } from './types.ts';
import { provided, type Selection, selects } from './view.ts';

type Host = Pick<Span, 'node' | 'place'>;

/**
 * Decides why an entry is no longer selected. A *withdrawn* entry is known not to serve any more. Any other entry is
 * *lost*: its server may still work, although its member failed, its agent stopped or its tags no longer match.
 */
export class Absences {
  readonly #facts: ClusterFacts;
  readonly #options: SchedulerOptions;
  readonly #removed: ReadonlySet<string>;
  readonly #index: MemberIndex;

  /**
   * @param removed the ephemeral hosts that were removed from the member list
   * @param index the index of the previous decision
   */
  constructor(
    facts: ClusterFacts,
    options: SchedulerOptions,
    removed: ReadonlySet<string>,
    index = new MemberIndex(),
  ) {
    this.#index = index;
    this.#removed = removed;
    this.#facts = facts;
    this.#options = options;
  }

  /** Updated on use, because no member is looked up while none is absent. */
  get #members(): MemberIndex {
    return this.#index.update(this.#facts.members);
  }

  /** True if the member no longer counts for `require_quorum`. */
  hasLeft(host: Host): boolean {
    const status = this.#members.get(host.node)?.status;
    const hasStopped = this.#facts.departureOf?.(host.node) === 'stopped';
    return status === 'left' || status === 'leaving' || hasStopped || this.#isGone(host);
  }

  /** True if all entries of the member are withdrawn. */
  hasWithdrawn(host: Host): boolean {
    const member = this.#members.get(host.node);
    const isDrained =
      member !== undefined &&
      isInMaintenance(member) &&
      (member.status !== 'failed' || filtersMaintenance(this.#options.filter));
    return isDrained || this.#isGone(host);
  }

  /** True for an ephemeral host that was removed, or that was drained before it stopped or failed. */
  isTerminated(node: string): boolean {
    const member = this.#members.get(node);
    if (member === undefined) return this.#removed.has(node);
    return isAbsentEphemeral(member) && this.hasWithdrawn({ node, place: placeOf(member) });
  }

  isWithdrawn(entry: ViewEntry, { excused }: Selection): boolean {
    const { filter, self } = this.#options;
    const { name, instance } = entry;
    if (excused.has(name) || this.hasWithdrawn({ node: nodeOf(entry), place: placeOf(entry) })) return true;
    if (entry.isNameOnly === true) return false;
    // The entry's old values matched once, so the operator has changed the filter.
    if (!filter.statuses.has(entry.status) || !selects(filter, memberOf(entry), self)) return true;
    if (instance === undefined) return false;
    if (!provided(filter, instance)) return true;
    // The remaining case is a deregistration, which only an alive member with known service definitions can report.
    const { services } = this.#facts;
    const member = this.#members.get(instance.node);
    if (member?.status !== 'alive' || services === undefined) return false;
    if (instance.source === 'role' && member.tags.get('role') !== entry.tags.get('role')) return false;
    const isOffered = services
      .instancesOf(member)
      .some((offered) => offered.id === instance.id && offered.name === instance.name);
    return !isOffered && !services.pending().includes(member.name);
  }

  #isGone({ node, place }: Host): boolean {
    if (this.#removed.has(node)) return true;
    return this.#facts.departureOf?.(node) === 'gone' || (this.#members.ownerOf(place) ?? node) !== node;
  }
}
