import { hostPort, ipBytes, ipText } from '../../base/address.ts';
import { NO_BYTES } from '../../base/bytes.ts';
import type { Millis } from '../../base/machine.ts';
import { byName } from '../../base/text.ts';
import { isEphemeral } from '../../events/ephemeral.ts';
import type { ClusterEvent, MemberInfo } from '../../events/event.ts';
import type { MemberFacts } from '../../swim/delegate.ts';
import type { SerfContext } from '../context.ts';
import type { Departures } from './departures.ts';
import { infoOf, memberInfo, type SerfMemberView } from './table.ts';
import { decodeTags } from './tags.ts';

/** A save writes every member, so a larger cluster collects changes for longer. */
const SAVE_DELAY_PER_MEMBER_MS = 10;

/** Decides which absent members are expected back, also after this node has restarted (docs/protocol/departures.md). */
export class Roster {
  readonly #context: SerfContext;
  readonly #table: SerfMemberView;
  readonly #departures: () => Departures;
  /** The members from before this node's start that have not been seen since. */
  readonly #missing = new Map<string, { readonly facts: MemberFacts; readonly since: Millis }>();
  /** The names of the missing and left members, by address. */
  readonly #places = new Map<string, string>();
  /** The members whose kind of leave is saved. Ephemeral hosts are not among them. */
  readonly #leavers = new Set<string>();
  #savedLeaves = 0;
  #isSaveDue = false;

  constructor(context: SerfContext, table: SerfMemberView, departures: () => Departures) {
    this.#context = context;
    this.#table = table;
    this.#departures = departures;
  }

  start(now: Millis): void {
    const { config, clocks, self } = this.#context;
    const { members = [], departures = [] } = config.peerStore?.roster ?? {};
    for (const { node, ltime } of departures) {
      if (clocks.member.reaches(ltime)) clocks.member.witness(ltime);
      this.#leavers.add(node);
    }
    this.#departures().merge(now, departures);
    for (const { absentMs = 0, ...member } of members.slice(0, config.swim.membersLimit)) {
      const { name, address } = member;
      if (name === self || this.#table.get(name)?.status === 'alive') continue;
      const facts = { ...member, addr: ipBytes(address.ip) ?? NO_BYTES, port: address.port };
      this.#missing.set(name, { facts, since: now - absentMs });
      this.#places.set(hostPort(address), name);
    }
    this.#replace(hostPort({ ip: ipText(config.swim.addr) ?? '', port: config.swim.port }), self);
    // A stop that has expired meanwhile must not become a failure.
    this.review(now, [...this.#leavers]);
    if (members.length > 0 || this.#table.size > 1) this.#saveSoon(now);
  }

  /** The absent members that are expected back, sorted by name. A stopped member has the status `left`. */
  expected(): MemberInfo[] {
    const departures = this.#departures();
    const unlisted = [...this.#missing]
      .filter(([name]) => this.#table.get(name) === undefined)
      .map(([name, { facts }]) =>
        memberInfo(facts, decodeTags(facts.meta), departures.willReturn(name) ? 'left' : 'failed'),
      );
    return [...[...this.#table.failed, ...this.#table.left].map(infoOf), ...unlisted]
      .filter((member) => this.#isExpected(member))
      .sort(byName);
  }

  see(now: Millis, event: ClusterEvent): void {
    if (!('members' in event)) return;
    for (const member of event.members) {
      const { name, addr, port } = member;
      if (name === this.#context.self) continue;
      const place = hostPort({ ip: ipText(addr) ?? '', port });
      const wasMissing = this.#missing.delete(name);
      const hasReplaced = member.status === 'alive' && this.#replace(place, name);
      if (wasMissing || hasReplaced || !isEphemeral(member)) this.#saveSoon(now);
      if (event.type !== 'member-leave' || isEphemeral(member)) continue;
      this.#places.set(place, name);
      this.#leavers.add(name);
    }
  }

  /** Handles a leave intent that a member or an operator has sent. */
  leaveIntent(now: Millis, name: string): void {
    if (this.#missing.has(name) || this.#leavers.has(name)) this.#saveSoon(now);
    if (this.#missing.has(name) && !this.#departures().willReturn(name)) this.#forget(now, name);
  }

  /**
   * Forgets the members that are gone or have been absent for too long.
   *
   * @param left the members that a peer lists as left
   */
  review(now: Millis, left: readonly string[] = []): void {
    const departures = this.#departures();
    const leftNames = new Set(left);
    for (const [name, { since }] of this.#missing) {
      const hasLeft = leftNames.has(name) || this.#leavers.has(name) || departures.of(name) !== undefined;
      if (departures.willReturn(name)) this.#leavers.add(name);
      else if (hasLeft || now - since > this.#context.config.reconnectTimeoutMs) this.#forget(now, name);
    }
    for (const [place, name] of this.#places) if (!this.#isAbsentAt(name, place)) this.#places.delete(place);
    for (const name of this.#leavers)
      if (departures.of(name) === undefined && this.#table.get(name)?.status !== 'left')
        this.#leavers.delete(name);
    if (this.#leavers.size > 0 && this.#savedLeaves !== departures.version) this.#saveSoon(now);
  }

  #isExpected(member: Pick<MemberInfo, 'name' | 'status' | 'tags'>): boolean {
    const { name, status } = member;
    const departures = this.#departures();
    if (name === this.#context.self || isEphemeral(member)) return false;
    if (departures.willReturn(name)) return true;
    return status === 'alive' || (status === 'failed' && departures.of(name) === undefined);
  }

  #isAbsentAt(name: string, place: string): boolean {
    const listed = this.#table.get(name);
    const absent = listed?.status === 'left' ? listed : this.#missing.get(name);
    return absent !== undefined && hostPort(absent.facts.address) === place;
  }

  /** Stops expecting the member whose address has passed to `successor`. Returns true if there was such a member. */
  #replace(place: string, successor: string): boolean {
    const name = this.#places.get(place);
    if (name === undefined || name === successor || !this.#isAbsentAt(name, place)) return false;
    this.#places.delete(place);
    this.#missing.delete(name);
    this.#departures().replaced(name);
    return true;
  }

  #forget(now: Millis, name: string): void {
    this.#context.effects.memberChanged?.(name);
    this.#missing.delete(name);
    this.#leavers.add(name);
    this.#saveSoon(now);
  }

  #saveSoon(now: Millis): void {
    const { config, deadlines } = this.#context;
    if (this.#isSaveDue || config.peerStore?.saveRoster === undefined) return;
    this.#isSaveDue = true;
    deadlines.set('roster', now + this.#table.size * SAVE_DELAY_PER_MEMBER_MS, (due) => this.#save(due));
  }

  #save(now: Millis): void {
    this.#isSaveDue = false;
    this.#savedLeaves = this.#departures().version;
    const members = new Map<string, { facts: MemberFacts; since: Millis | undefined }>(this.#missing);
    for (const member of this.#table.values())
      if (this.#isExpected(member))
        members.set(member.name, { facts: member.facts, since: member.leaveTime });
    this.#context.config.peerStore?.saveRoster?.({
      members: [...members.values()].map(({ facts: { name, address, meta, vsn }, since }) => ({
        name,
        address,
        meta,
        vsn,
        absentMs: since === undefined ? undefined : now - since,
      })),
      departures: this.#departures()
        .shared(now)
        .filter(({ node }) => members.has(node) || this.#leavers.has(node)),
    });
  }
}
