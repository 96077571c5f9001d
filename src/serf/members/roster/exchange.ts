import { hostPort } from '../../../base/address.ts';
import { laterOf } from '../../../base/lamport-time.ts';
import type { Millis } from '../../../base/machine.ts';
import { isAllowed } from '../../../swim/members/admission.ts';
import type { PushPullState, SharedAbsence, SharedRoster } from '../../messages.ts';
import { MAX_NAME_CHARS } from '../leave-kinds.ts';
import { type Absence, ageOf, combine, isCovered, readAbsence, timeOf } from './entries.ts';
import { type ExpectedBack, MAX_REMOVED, type RosterParts } from './expected-back.ts';

/** Bounds a push/pull, and the entries that peers can add. */
const MAX_SHARED_ABSENCES = 1024;

/** Sends and merges rosters in push/pulls, and tracks which absences the peers have confirmed. */
export class RosterExchange {
  readonly #parts: RosterParts;
  readonly #absent: ExpectedBack;
  /** When the previous run last saved its roster. */
  #previousSaveAt: Millis = Number.NEGATIVE_INFINITY;
  /** Since when this node, or a peer whose complete roster it has merged, has followed the cluster without a break. */
  #completeSince: Millis | undefined;
  /** The members that the peer of the latest push/pull saw leave or fail. Undefined before the first push/pull. */
  #witnessed: ReadonlyMap<string, 'left' | 'failed'> | undefined;
  /** The members from before a change of the key. They are not shared until a peer shows that the cluster is the same. */
  #unproven: readonly string[] = [];

  constructor(parts: RosterParts, absent: ExpectedBack) {
    this.#absent = absent;
    this.#parts = parts;
  }

  start(now: Millis): void {
    const { resume, peerStore } = this.#parts.context.config;
    if (resume !== undefined && resume.alive.length > 0) this.#witnessed = new Map();
    if (peerStore?.roster !== undefined) this.#previousSaveAt = now - (peerStore.roster.ageMs ?? 0);
  }

  /** Shares no roster until a push/pull shows whether the peer knows these members from before a change of the key. */
  withhold(names: readonly string[]): void {
    this.#unproven = names;
  }

  get isWithholding(): boolean {
    return this.#unproven.length > 0;
  }

  get witnessed(): ReadonlyMap<string, 'left' | 'failed'> | undefined {
    return this.#witnessed;
  }

  /** True if a running peer's roster lists the member as absent, or would list it unless it is gone. */
  isKnownToPeer(name: string): boolean {
    const missing = this.#absent.missing.get(name);
    return missing === undefined
      ? isCovered({ validAt: this.#previousSaveAt }, this.#completeSince)
      : missing.validAt === undefined;
  }

  /** The roster for a push/pull. The live members are in the rest of the message. */
  shared(now: Millis): SharedRoster | undefined {
    if (this.isWithholding) return { absent: [], isComplete: false, completeMs: 0 };
    const { config, swim } = this.#parts.context;
    const expected = this.#absent.expected();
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
  merge(now: Millis, state: PushPullState, suspects: readonly string[]): void {
    const { roster, statusLTimes } = state;
    // A push/pull with this node itself confirms nothing.
    if (this.#parts.context.swim.members.size <= 1) return;
    if (this.isWithholding) this.#discardIfMoved(now, state);
    this.#witness(state, new Set(suspects));
    if (roster === undefined) return;
    const { absent, isComplete, completeMs } = roster;
    const peerSince = isComplete && completeMs > 0 ? timeOf(now, completeMs) : undefined;
    const hasAll = this.#learn(now, absent, peerSince);
    const listed = new Set(this.#absent.missing.size > 0 ? absent.map(({ node }) => node) : []);
    for (const [name, absence] of this.#absent.missing) {
      if (listed.has(name) || statusLTimes.has(name) || !isCovered(absence, peerSince)) continue;
      this.#absent.omit(now, name);
    }
    if (isComplete && hasAll) this.#completeSince = Math.min(this.#completeSince ?? now, peerSince ?? now);
  }

  #discardIfMoved(now: Millis, { roster, statusLTimes }: PushPullState): void {
    const absent = new Set(roster?.absent.map(({ node }) => node));
    const isKnown = (name: string): boolean =>
      statusLTimes.has(name) || absent.has(name) || this.#parts.context.swim.members.get(name) !== undefined;
    for (const name of this.#unproven.some(isKnown) ? [] : this.#unproven) {
      this.#absent.forget(now, name);
      this.#parts.discard(name);
    }
    this.#unproven = [];
    this.#parts.saveSoon(now);
  }

  /** Serf shares no roster, but it lists a failed member only if it has seen the failure. */
  #witness({ roster, statusLTimes, leftMembers }: PushPullState, suspects: ReadonlySet<string>): void {
    const { effects, self } = this.#parts.context;
    const witnessed = new Map<string, 'left' | 'failed'>();
    for (const name of roster === undefined ? this.#absent.missing.keys() : [])
      if (statusLTimes.has(name) && !suspects.has(name)) witnessed.set(name, 'failed');
    for (const name of leftMembers.slice(0, MAX_REMOVED))
      if (name.length <= MAX_NAME_CHARS && this.#parts.table.get(name) === undefined)
        witnessed.set(name, 'left');
    // The first push/pull is evidence even if it changes no member.
    if (this.#witnessed === undefined) effects.memberChanged?.(self);
    for (const name of witnessed.keys()) if (!this.#witnessed?.has(name)) effects.memberChanged?.(name);
    this.#witnessed = witnessed;
  }

  #sharedAbsence(now: Millis, node: string): SharedAbsence | undefined {
    const departures = this.#parts.departures();
    const listed = this.#parts.table.get(node);
    const absence: Absence | undefined =
      this.#absent.missing.get(node) ?? (listed && { facts: listed.facts, since: listed.leaveTime ?? now });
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
    const { config, counters } = this.#parts.context;
    let dropped = Math.max(0, absent.length - MAX_SHARED_ABSENCES);
    let taken: ReadonlySet<string> | undefined;
    for (const shared of absent.slice(0, MAX_SHARED_ABSENCES)) {
      const { node } = shared;
      const own = this.#absent.missing.get(node);
      const absence = this.#mergeEntry(now, shared, own, peerSince);
      if (absence === undefined) continue;
      const hasExpired =
        !this.#parts.departures().willReturn(node) && now - absence.since > config.reconnectTimeoutMs;
      taken ??= this.#livePlaces();
      if (own === undefined && (hasExpired || taken.has(hostPort(absence.facts.address)))) continue;
      if (own === undefined && this.#absent.missing.size >= MAX_SHARED_ABSENCES) {
        dropped += 1;
        continue;
      }
      this.#absent.add(absence);
      this.#parts.saveSoon(now);
    }
    if (dropped > 0) counters.add('drop:roster-limit', dropped);
    return dropped === 0;
  }

  /**
   * Combines a peer's entry with this node's own entry, and records the kind of the absence. Returns undefined if the
   * peer's entry is about a listed member, is invalid or stale, or adds nothing.
   */
  #mergeEntry(
    now: Millis,
    shared: SharedAbsence,
    own: Absence | undefined,
    peerSince: Millis | undefined,
  ): Absence | undefined {
    const { config, counters } = this.#parts.context;
    const { node } = shared;
    if (own === undefined && this.#parts.table.get(node) !== undefined && !this.#absent.omitted.has(node))
      return undefined;
    const read = readAbsence(now, shared);
    if (read === undefined || !isAllowed(read.facts.addr, config.swim.cidrsAllowed)) {
      counters.add('drop:roster-entry');
      return undefined;
    }
    const theirs = isCovered(read, peerSince) ? { ...read, validAt: undefined } : read;
    if (own === undefined && this.#isStale(now, theirs)) return undefined;
    if (!this.#absent.mergeKind(now, shared)) return undefined;
    const absence = own === undefined ? theirs : combine(own, theirs);
    return absence === own ? undefined : absence;
  }

  /** True if this node, which lacks the member, knows better than the saved roster from which the entry comes. */
  #isStale(now: Millis, absence: Absence): boolean {
    const { validAt = now } = absence;
    const mayBeUnrecorded = now - validAt > this.#parts.context.config.tombstoneTimeoutMs;
    return isCovered(absence, this.#completeSince) || (mayBeUnrecorded && validAt < this.#previousSaveAt);
  }

  #livePlaces(): ReadonlySet<string> {
    const alive = [...this.#parts.table.values()].filter(({ status }) => status === 'alive');
    return new Set(alive.map(({ facts }) => hostPort(facts.address)));
  }
}
