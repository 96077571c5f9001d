import { hostPort, ipBytes, ipText } from '../../base/address.ts';
import { NO_BYTES } from '../../base/bytes.ts';
import { type LamportTime, laterOf } from '../../base/lamport-time.ts';
import type { Address, Millis } from '../../base/machine.ts';
import { keepNewest } from '../../base/newest.ts';
import { byName } from '../../base/text.ts';
import type { AbsenceEvidence } from '../../events/absence.ts';
import { isEphemeral } from '../../events/ephemeral.ts';
import type { ClusterEvent, MemberInfo } from '../../events/event.ts';
import type { MemberFacts } from '../../swim/delegate.ts';
import { isAllowed } from '../../swim/members/admission.ts';
import type { SerfContext } from '../context.ts';
import type { PushPullState, SharedAbsence, SharedRoster } from '../messages.ts';
import { type Absence, ageOf, combine, isCovered, readAbsence, timeOf } from './absences.ts';
import { type Departures, MAX_NAME_CHARS } from './departures.ts';
import { infoOf, memberInfo, type SerfMemberView } from './table.ts';
import { decodeTags } from './tags.ts';

/** A save writes every member, so a larger cluster collects changes for longer. */
const SAVE_DELAY_PER_MEMBER_MS = 10;
/** Tag changes also become more frequent with the size, so their delay grows with its square, up to this limit. */
const MAX_SAVE_DELAY_MS: Millis = 600_000;
/** Bounds a push/pull, and the entries that peers can add. */
const MAX_SHARED_ABSENCES = 1024;
const MAX_REMOVED = 2048;

interface Removal {
  readonly ltime: LamportTime;
  /** True if the member was reaped or replaced after a failure, and so has never left. */
  readonly isFailure: boolean;
}

/** Decides which absent members are expected back, also if this node is new or has restarted (docs/protocol/departures.md). */
export class Roster {
  readonly #context: SerfContext;
  readonly #table: SerfMemberView;
  readonly #departures: () => Departures;
  /** The members from the saved roster or a peer's roster that have not been seen since. */
  readonly #missing = new Map<string, Absence>();
  /** A removal outlasts the tombstone, because a partitioned peer may still list the member. */
  readonly #removed = new Map<string, Removal>();
  /** The members that the snapshot lists as failed, but that were removed while this node was down. */
  readonly #omitted = new Set<string>();
  /** The names of the missing and left members, by address. Several of them may have used one address in turn. */
  readonly #places = new Map<string, Set<string>>();
  /** The members whose kind of leave is saved. Ephemeral hosts are not among them. */
  readonly #leavers = new Set<string>();
  #savedLeaves = 0;
  #savedAddresses: ReadonlyMap<string, Address> = new Map();
  #saveAt: Millis = Number.POSITIVE_INFINITY;
  /** When the previous run last saved its roster. */
  #previousSaveAt: Millis = Number.NEGATIVE_INFINITY;
  /** Since when this node, or a peer whose complete roster it has merged, has followed the cluster without a break. */
  #completeSince: Millis | undefined;
  #startedAt: Millis = 0;
  /** The members that the peer of the latest push/pull saw leave or fail. Undefined before the first push/pull. */
  #witnessed: ReadonlyMap<string, 'left' | 'failed'> | undefined;
  /** The members from before a change of the key. They are not shared until a peer shows that the cluster is the same. */
  #unproven: readonly string[] = [];
  readonly #discard: (name: string) => void;

  constructor(
    context: SerfContext,
    table: SerfMemberView,
    departures: () => Departures,
    discard: (name: string) => void,
  ) {
    this.#discard = discard;
    this.#context = context;
    this.#table = table;
    this.#departures = departures;
  }

  start(now: Millis): void {
    const { config, clocks, self } = this.#context;
    this.#startedAt = now;
    if (config.resume !== undefined && config.resume.alive.length > 0) this.#witnessed = new Map();
    const { members = [], departures = [], ageMs = 0 } = config.peerStore?.roster ?? {};
    if (config.peerStore?.roster !== undefined) this.#previousSaveAt = now - ageMs;
    const restore = (facts: MemberFacts, since: Millis): void => {
      // While a removal would still be on record, only a peer that has seen the member alive may overrule the entry.
      const validAt = ageMs > config.tombstoneTimeoutMs ? now - ageMs : Math.min(since, now - ageMs);
      this.#add({ facts, since, validAt });
    };
    for (const { facts, tags, leaveTime = now } of config.peerStore === undefined ? [] : this.#table.failed)
      if (!isEphemeral({ tags })) restore(facts, leaveTime);
    for (const { node, ltime } of departures) {
      if (clocks.member.reaches(ltime)) clocks.member.witness(ltime);
      this.#leavers.add(node);
    }
    this.#departures().merge(now, departures);
    for (const { absentMs = 0, ...member } of members.slice(0, config.swim.membersLimit)) {
      const { name, address } = member;
      if (name === self || this.#table.get(name)?.status === 'alive') continue;
      const facts = { ...member, addr: ipBytes(address.ip) ?? NO_BYTES, port: address.port };
      restore(facts, now - absentMs);
    }
    this.#replace(hostPort({ ip: ipText(config.swim.addr) ?? '', port: config.swim.port }), self);
    // A stop that has expired meanwhile must not become a failure.
    this.review(now);
    if (config.peerStore?.roster?.isRekeyed) {
      // A planned restart keeps the members alive, although they may not have the new key.
      const resumed = members.filter(
        ({ name }) => name !== self && this.#table.get(name)?.status === 'alive',
      );
      this.#unproven = [...this.#missing.keys(), ...resumed.map(({ name }) => name)];
    }
    if (members.length > 0 || this.#table.size > 1) this.#saveSoon(now);
  }

  /** The absent members that are expected back, sorted by name. A stopped member has the status `left`. */
  expected(): MemberInfo[] {
    const unlisted = [...this.#missing.keys()].flatMap((name) => this.unlisted(name) ?? []);
    return [...[...this.#table.failed, ...this.#table.left].map(infoOf), ...unlisted]
      .filter((member) => this.#isExpected(member))
      .sort(byName);
  }

  /** Returns a member that is known only from a roster. */
  unlisted(name: string): MemberInfo | undefined {
    const facts = this.#missing.get(name)?.facts;
    if (facts === undefined || this.#table.get(name) !== undefined) return undefined;
    return memberInfo(facts, decodeTags(facts.meta), this.#departures().willReturn(name) ? 'left' : 'failed');
  }

  absentSince(name: string): Millis | undefined {
    return this.#missing.get(name)?.since;
  }

  get isSynced(): boolean {
    return this.#witnessed !== undefined;
  }

  /** True while a node that kept running would list the member as left. */
  hasTombstone(name: string): boolean {
    return this.#departures().hasTombstone(name);
  }

  evidenceOf(name: string): AbsenceEvidence {
    const departures = this.#departures();
    const missing = this.#missing.get(name);
    const witnessed = this.#witnessed?.get(name);
    const hasDeparture = departures.of(name) !== undefined;
    // The member may have returned from a leave that this node saved before its start.
    const isCurrent = this.isSynced || (departures.leftAt(name) ?? 0) > this.#startedAt;
    const isRemoved = this.#removed.has(name) || (hasDeparture && isCurrent && !departures.willReturn(name));
    const isKnownToPeer =
      missing === undefined
        ? isCovered({ validAt: this.#previousSaveAt }, this.#completeSince)
        : missing.validAt === undefined;
    return {
      hasLeft: !this.#removed.get(name)?.isFailure && (hasDeparture || isRemoved || witnessed === 'left'),
      isConfirmed: isRemoved || isKnownToPeer || witnessed !== undefined,
      isExpected: missing !== undefined,
    };
  }

  /** The roster for a push/pull. The live members are in the rest of the message. */
  shared(now: Millis): SharedRoster | undefined {
    if (this.#unproven.length > 0) return { absent: [], isComplete: false, completeMs: 0 };
    const { config, swim } = this.#context;
    const expected = this.expected();
    const since = this.#completeSince;
    // Completeness matters only in a cluster in which some member saves its roster.
    const isNeeded = config.peerStore !== undefined || since !== undefined;
    if (expected.length === 0 && !isNeeded) return undefined;
    const absent = expected
      .filter(({ name }) => name.length <= MAX_NAME_CHARS)
      .slice(0, MAX_SHARED_ABSENCES)
      .flatMap(({ name }) => this.#sharedAbsence(now, name) ?? []);
    // A peer does not add a suspected member that it does not know.
    const isComplete = isNeeded && absent.length === expected.length && swim.members.counts.suspect === 0;
    return { absent, isComplete, completeMs: since === undefined ? 0 : ageOf(now, since) };
  }

  /** Merges a peer's roster. Call this method after merging the peer's members and departures. */
  merge(now: Millis, state: PushPullState, suspects: readonly string[] = []): void {
    const { roster, statusLTimes } = state;
    // A push/pull with this node itself confirms nothing.
    if (this.#context.swim.members.size <= 1) return;
    if (this.#unproven.length > 0) this.#discardIfMoved(now, state);
    this.#witness(state, new Set(suspects));
    if (roster === undefined) return;
    const { absent, isComplete, completeMs } = roster;
    const peerSince = isComplete && completeMs > 0 ? timeOf(now, completeMs) : undefined;
    const hasAll = this.#learn(now, absent, peerSince);
    const listed = new Set(this.#missing.size > 0 ? absent.map(({ node }) => node) : []);
    for (const [name, absence] of this.#missing) {
      if (listed.has(name) || statusLTimes.has(name) || !isCovered(absence, peerSince)) continue;
      if (this.#table.get(name) !== undefined) this.#omitted.add(name);
      this.#forget(now, name);
    }
    if (isComplete && hasAll) this.#completeSince = Math.min(this.#completeSince ?? now, peerSince ?? now);
  }

  /** Saves the changes that are still being collected. */
  flush(now: Millis): void {
    if (Number.isFinite(this.#saveAt)) this.#save(now);
  }

  see(now: Millis, event: ClusterEvent): void {
    if (!('members' in event)) return;
    for (const member of event.members) {
      const { name, addr, port } = member;
      if (name === this.#context.self) continue;
      const place = hostPort({ ip: ipText(addr) ?? '', port });
      const wasMissing = this.#missing.delete(name);
      const hasReplaced = member.status === 'alive' && this.#replace(place, name);
      const saved = this.#savedAddresses.get(name);
      const isTagChange = event.type === 'member-update' && saved !== undefined && hostPort(saved) === place;
      if (wasMissing || hasReplaced || (saved !== undefined && isEphemeral(member))) this.#saveSoon(now);
      else if (!isEphemeral(member)) this.#saveSoon(now, isTagChange);
      this.#omitted.delete(name);
      if (member.status === 'alive') this.#removed.delete(name);
      else if (event.type === 'member-reap' && !isEphemeral(member))
        this.#recordRemoval(name, member.status === 'failed');
      if (event.type !== 'member-leave' || isEphemeral(member)) continue;
      this.#addPlace(place, name);
      this.#leavers.add(name);
    }
  }

  /** Handles a leave intent that a member or an operator has sent. */
  leaveIntent(now: Millis, name: string): void {
    const removal = this.#removed.get(name);
    if (removal?.isFailure) this.#removed.set(name, { ...removal, isFailure: false });
    if (this.#missing.has(name) || this.#leavers.has(name)) this.#saveSoon(now);
    if (this.#missing.has(name) && !this.#departures().willReturn(name)) this.#remove(now, name);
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
      else if (hasLeft) this.#remove(now, name);
      else if (now - since > this.#context.config.reconnectTimeoutMs) this.#forget(now, name);
    }
    for (const [place, names] of this.#places) {
      for (const name of names) if (!this.#isAbsentAt(name, place)) names.delete(name);
      if (names.size === 0) this.#places.delete(place);
    }
    for (const name of this.#leavers)
      if (departures.of(name) === undefined && this.#table.get(name)?.status !== 'left')
        this.#leavers.delete(name);
    if (this.#leavers.size > 0 && this.#savedLeaves !== departures.version) this.#saveSoon(now);
  }

  #discardIfMoved(now: Millis, { roster, statusLTimes }: PushPullState): void {
    const absent = new Set(roster?.absent.map(({ node }) => node));
    const isKnown = (name: string): boolean =>
      statusLTimes.has(name) || absent.has(name) || this.#context.swim.members.get(name) !== undefined;
    for (const name of this.#unproven.some(isKnown) ? [] : this.#unproven) {
      this.#forget(now, name);
      this.#discard(name);
    }
    this.#unproven = [];
    this.#saveSoon(now);
  }

  /** Serf shares no roster, but it lists a failed member only if it has seen the failure. */
  #witness({ roster, statusLTimes, leftMembers }: PushPullState, suspects: ReadonlySet<string>): void {
    const { effects, self } = this.#context;
    const witnessed = new Map<string, 'left' | 'failed'>();
    for (const name of roster === undefined ? this.#missing.keys() : [])
      if (statusLTimes.has(name) && !suspects.has(name)) witnessed.set(name, 'failed');
    for (const name of leftMembers.slice(0, MAX_REMOVED))
      if (name.length <= MAX_NAME_CHARS && this.#table.get(name) === undefined) witnessed.set(name, 'left');
    // The first push/pull is evidence even if it changes no member.
    if (this.#witnessed === undefined) effects.memberChanged?.(self);
    for (const name of witnessed.keys()) if (!this.#witnessed?.has(name)) effects.memberChanged?.(name);
    this.#witnessed = witnessed;
  }

  #sharedAbsence(now: Millis, node: string): SharedAbsence | undefined {
    const departures = this.#departures();
    const listed = this.#table.get(node);
    const absence: Absence | undefined =
      this.#missing.get(node) ?? (listed && { facts: listed.facts, since: listed.leaveTime ?? now });
    if (absence === undefined) return undefined;
    const { addr, port, meta, vsn } = absence.facts;
    const isStopped = departures.willReturn(node);
    return {
      node,
      addr,
      port,
      meta,
      vsn,
      isStopped,
      ltime: isStopped ? 0 : laterOf(departures.returnLTime(node), listed?.statusLTime ?? 0),
      absentMs: ageOf(now, absence.since),
      unconfirmedMs: absence.validAt === undefined ? 0 : ageOf(now, absence.validAt),
    };
  }

  /** Adds or updates the entries that a peer lists. Returns false if some did not fit. */
  #learn(now: Millis, absent: readonly SharedAbsence[], peerSince: Millis | undefined): boolean {
    const { config, counters } = this.#context;
    let dropped = Math.max(0, absent.length - MAX_SHARED_ABSENCES);
    let taken: ReadonlySet<string> | undefined;
    for (const shared of absent.slice(0, MAX_SHARED_ABSENCES)) {
      const { node } = shared;
      const own = this.#missing.get(node);
      if (own === undefined && this.#table.get(node) !== undefined && !this.#omitted.has(node)) continue;
      const read = readAbsence(now, shared);
      if (read === undefined || !isAllowed(read.facts.addr, config.swim.cidrsAllowed)) {
        counters.add('drop:roster-entry');
        continue;
      }
      const theirs = isCovered(read, peerSince) ? { ...read, validAt: undefined } : read;
      if ((own === undefined && this.#isStale(now, theirs)) || !this.#mergeKind(now, shared)) continue;
      const absence = own === undefined ? theirs : combine(own, theirs);
      if (absence === own) continue;
      const hasExpired =
        !this.#departures().willReturn(node) && now - absence.since > config.reconnectTimeoutMs;
      taken ??= this.#livePlaces();
      if (own === undefined && (hasExpired || taken.has(hostPort(absence.facts.address)))) continue;
      if (own === undefined && this.#missing.size >= MAX_SHARED_ABSENCES) {
        dropped += 1;
        continue;
      }
      this.#add(absence);
      this.#saveSoon(now);
    }
    if (dropped > 0) counters.add('drop:roster-limit', dropped);
    return dropped === 0;
  }

  /** True if this node, which lacks the member, knows better than the saved roster from which the entry comes. */
  #isStale(now: Millis, absence: Absence): boolean {
    const { validAt = now } = absence;
    const mayBeUnrecorded = now - validAt > this.#context.config.tombstoneTimeoutMs;
    return isCovered(absence, this.#completeSince) || (mayBeUnrecorded && validAt < this.#previousSaveAt);
  }

  /** Discards the leaves from which a failed member had returned. Returns false if the member is gone. */
  #mergeKind(now: Millis, { node, isStopped, ltime }: SharedAbsence): boolean {
    const departures = this.#departures();
    if (isStopped || ltime <= (this.#removed.get(node)?.ltime ?? -1)) return departures.willReturn(node);
    departures.returned(now, node, ltime);
    if (departures.of(node) !== undefined) return departures.willReturn(node);
    if (this.#leavers.delete(node)) this.#saveSoon(now);
    return true;
  }

  #livePlaces(): ReadonlySet<string> {
    const alive = [...this.#table.values()].filter(({ status }) => status === 'alive');
    return new Set(alive.map(({ facts }) => hostPort(facts.address)));
  }

  #add(absence: Absence): void {
    const { name, address } = absence.facts;
    this.#missing.set(name, absence);
    this.#context.effects.memberChanged?.(name);
    this.#addPlace(hostPort(address), name);
    this.#omitted.delete(name);
    this.#removed.delete(name);
  }

  #isExpected(member: Pick<MemberInfo, 'name' | 'status' | 'tags'>): boolean {
    const { name, status } = member;
    const departures = this.#departures();
    if (name === this.#context.self || isEphemeral(member) || this.#omitted.has(name)) return false;
    if (departures.willReturn(name)) return true;
    return status === 'alive' || (status === 'failed' && departures.of(name) === undefined);
  }

  #isAbsentAt(name: string, place: string): boolean {
    const listed = this.#table.get(name);
    const absent = listed?.status === 'left' ? listed : this.#missing.get(name);
    return absent !== undefined && hostPort(absent.facts.address) === place;
  }

  #addPlace(place: string, name: string): void {
    this.#places.set(place, (this.#places.get(place) ?? new Set<string>()).add(name));
  }

  /** Stops expecting the members whose address has passed to `successor`. Returns true if there was such a member. */
  #replace(place: string, successor: string): boolean {
    const names = [...(this.#places.get(place) ?? [])].filter(
      (name) => name !== successor && this.#isAbsentAt(name, place),
    );
    this.#places.delete(place);
    for (const name of names) {
      this.#missing.delete(name);
      const isFailure = this.#departures().of(name) === undefined && this.#table.get(name)?.status !== 'left';
      this.#departures().replaced(name);
      this.#context.effects.memberChanged?.(name);
      // Peers cannot learn that a failed member was replaced, so a record of that would make this node disagree indefinitely.
      if (this.#departures().of(name) !== undefined) this.#recordRemoval(name, isFailure);
    }
    return names.length > 0;
  }

  #recordRemoval(name: string, isFailure = false): void {
    const ltime = this.#departures().leaveLTime(name) ?? this.#context.clocks.member.time;
    keepNewest(this.#removed, name, { ltime, isFailure }, MAX_REMOVED);
  }

  #remove(now: Millis, name: string): void {
    this.#recordRemoval(name);
    this.#forget(now, name);
  }

  #forget(now: Millis, name: string): void {
    this.#context.effects.memberChanged?.(name);
    this.#missing.delete(name);
    this.#leavers.add(name);
    this.#saveSoon(now);
  }

  #saveSoon(now: Millis, isTagChange = false): void {
    const { config, deadlines } = this.#context;
    const { size } = this.#table;
    const at = now + Math.min(size * (isTagChange ? size : 1) * SAVE_DELAY_PER_MEMBER_MS, MAX_SAVE_DELAY_MS);
    if (at >= this.#saveAt || config.peerStore?.saveRoster === undefined) return;
    this.#saveAt = at;
    deadlines.set('roster', at, (due) => this.flush(due));
  }

  #save(now: Millis): void {
    this.#saveAt = Number.POSITIVE_INFINITY;
    this.#savedLeaves = this.#departures().version;
    const members = new Map<string, { facts: MemberFacts; since: Millis | undefined }>(this.#missing);
    for (const member of this.#table.values())
      if (this.#isExpected(member))
        members.set(member.name, { facts: member.facts, since: member.leaveTime });
    this.#savedAddresses = new Map([...members].map(([name, { facts }]) => [name, facts.address]));
    this.#context.config.peerStore?.saveRoster?.({
      ...(this.#unproven.length > 0 && { isRekeyed: true }),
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
