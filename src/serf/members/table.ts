import { hostPort } from '../../base/address.ts';
import { type LamportTime, movedBy } from '../../base/lamport-time.ts';
import type { Address, Millis } from '../../base/machine.ts';
import { NamedRows, widened } from '../../base/named-rows.ts';
import type { Random } from '../../base/random.ts';
import type { MemberEventType, MemberInfo, MemberStatus } from '../../events/event.ts';
import type { MemberFacts } from '../../swim/delegate.ts';
import { protocolInUse } from '../../swim/members/versions.ts';
import { decodeTags } from './tags.ts';

/** The Serf layer's record of a member (serf.md 6.1). */
export interface SerfMember {
  readonly name: string;
  readonly facts: MemberFacts;
  readonly tags: ReadonlyMap<string, string>;
  readonly status: MemberStatus;
  /** Lamport time of the last intent accepted. */
  readonly statusLTime: LamportTime;
  /** The time when the member failed or left. The reap timeout starts at this time. */
  readonly leaveTime: Millis | undefined;
}

/** A mutable member record, valid until the member is erased. */
export interface SerfMemberRow extends SerfMember {
  readonly row: number;
  facts: MemberFacts;
  /** The Lamport time of the last accepted intent. Setting this time clears `isSecondHand`. */
  statusLTime: LamportTime;
  /**
   * True if `statusLTime` came from a push/pull. A push/pull does not show whether the time belongs to a join or a
   * leave.
   */
  isSecondHand: boolean;
  leaveTime: Millis | undefined;
  /**
   * The member's SWIM incarnation at the time when the member failed or left. The value is 0 until the member fails or
   * leaves.
   */
  incarnation: number;
}

export interface SerfMemberView {
  /** The number of members, regardless of status. */
  readonly size: number;
  get(name: string): SerfMember | undefined;
  values(): Iterable<SerfMember>;
  /** Picks a random member. May return undefined if members have been erased. */
  any(random: Random): SerfMember | undefined;
  /**
   * Visits each member's Lamport time and name, to encode a push/pull. Peers treat each time as a join intent, and
   * would then ignore a leave intent with the same time. A leaving member's time is therefore reduced by one.
   *
   * A `LINGERING` member's time is not reduced, because that member may be alive. The member can refute the false leave
   * only after learning of that leave.
   */
  eachLTime(visit: (statusLTime: LamportTime, name: string) => void): void;
  /** Failed members, in the order they failed. */
  readonly failed: ReadonlySet<SerfMember>;
  /** Members that left, in the order they left. */
  readonly left: ReadonlySet<SerfMember>;
}

const STATUSES = ['none', 'alive', 'leaving', 'left', 'failed'] as const satisfies readonly MemberStatus[];

const LEAVING = STATUSES.indexOf('leaving');
/** The internal status of a member that has been leaving for longer than a leave takes. */
const LINGERING = STATUSES.length;

/** One array per member field, indexed by row. The arrays are replaced as the table grows. */
interface Columns {
  readonly rows: NamedRows<MemberFacts>;
  /** Each member's status, as an index into `STATUSES`, or `LINGERING`. */
  status: Uint8Array;
  /**
   * Each member's Lamport time. The value is negated if `isSecondHand` is true. The value is infinite if the real time
   * is stored in `largeTimes`.
   */
  statusLTime: Float64Array;
  /** Times too large for a double to hold exactly, keyed by row. */
  readonly largeTimes: Map<number, bigint>;
  readonly changed: (name: string) => void;
}

function timeAt({ statusLTime, largeTimes }: Columns, row: number): LamportTime {
  const time = Math.abs(statusLTime[row] as number);
  return Number.isFinite(time) ? time : (largeTimes.get(row) ?? 0);
}

/**
 * An accessor for one row, created on demand. The accessor also stores the fields that only failed and left members
 * have. The table therefore keeps one accessor for each failed or left member.
 */
class Row implements SerfMemberRow {
  readonly row: number;
  leaveTime: Millis | undefined;
  incarnation = 0;
  readonly #columns: Columns;
  #facts: MemberFacts;

  constructor(columns: Columns, row: number) {
    this.row = row;
    this.#columns = columns;
    this.#facts = columns.rows.at(row) as MemberFacts;
  }

  get name(): string {
    return this.#facts.name;
  }

  get facts(): MemberFacts {
    return this.#facts;
  }

  set facts(facts: MemberFacts) {
    this.#facts = facts;
    this.#columns.rows.replace(this.row, facts);
    this.#columns.changed(facts.name);
  }

  get tags(): ReadonlyMap<string, string> {
    return decodeTags(this.#facts.meta);
  }

  get status(): MemberStatus {
    return STATUSES[this.#columns.status[this.row] as number] ?? 'leaving';
  }

  get statusLTime(): LamportTime {
    return timeAt(this.#columns, this.row);
  }

  set statusLTime(ltime: LamportTime) {
    const { statusLTime, largeTimes } = this.#columns;
    const isLarge = typeof ltime === 'bigint';
    statusLTime[this.row] = isLarge ? Number.POSITIVE_INFINITY : ltime;
    if (isLarge) largeTimes.set(this.row, ltime);
  }

  get isSecondHand(): boolean {
    return (this.#columns.statusLTime[this.row] as number) < 0;
  }

  set isSecondHand(isSecondHand: boolean) {
    const time = Math.abs(this.#columns.statusLTime[this.row] as number);
    this.#columns.statusLTime[this.row] = isSecondHand ? -time : time;
  }
}

/**
 * Serf's member table, stored as one array per field. The table also maintains the lists of failed and left members.
 */
export class SerfMembers implements SerfMemberView {
  readonly #columns: Columns;
  /** The records of failed and left members, by row. */
  readonly #gone = new Map<number, SerfMemberRow>();
  readonly #lists = new GoneMembers<SerfMemberRow>();

  /**
   * @param seed any integer, preferably random; see `NamedRows`
   * @param changed called when a member is added or erased, and when the member's status or facts change
   */
  constructor(seed: number, changed: (name: string) => void = () => {}) {
    this.#columns = {
      rows: new NamedRows(seed),
      status: new Uint8Array(0),
      statusLTime: new Float64Array(0),
      largeTimes: new Map(),
      changed,
    };
    this.#widen();
  }

  get size(): number {
    return this.#columns.rows.size;
  }

  get failed(): ReadonlySet<SerfMember> {
    return this.#lists.failed;
  }

  get left(): ReadonlySet<SerfMember> {
    return this.#lists.left;
  }

  get gone(): Pick<GoneMembers<SerfMemberRow>, 'oldest' | 'failedAt'> {
    return this.#lists;
  }

  get(name: string): SerfMemberRow | undefined {
    const row = this.#columns.rows.find(name);
    return row < 0 ? undefined : this.#at(row);
  }

  eachLTime(visit: (statusLTime: LamportTime, name: string) => void): void {
    const { rows, status } = this.#columns;
    for (let row = 0; row < rows.top; row += 1) {
      const facts = rows.at(row);
      if (facts === undefined) continue;
      const ltime = timeAt(this.#columns, row);
      visit(status[row] === LEAVING ? movedBy(ltime, -1) : ltime, facts.name);
    }
  }

  *values(): Iterable<SerfMemberRow> {
    const { rows } = this.#columns;
    for (let row = 0; row < rows.top; row += 1) if (rows.at(row) !== undefined) yield this.#at(row);
  }

  any(random: Random): SerfMember | undefined {
    const row = random.below(this.#columns.rows.top);
    return this.#columns.rows.at(row) === undefined ? undefined : this.#at(row);
  }

  /**
   * Adds the members that are not in the table yet, with the status alive. Reserves exactly the memory that these
   * members need.
   */
  load(members: readonly MemberFacts[]): void {
    const { rows } = this.#columns;
    rows.reserve(members.length);
    for (const facts of members) if (rows.find(facts.name) < 0) this.add(facts, 'alive');
  }

  add(facts: MemberFacts, status: MemberStatus): SerfMemberRow {
    const columns = this.#columns;
    const row = columns.rows.add(facts);
    this.#widen();
    columns.statusLTime[row] = 0;
    const record = new Row(columns, row);
    this.setStatus(record, status);
    return record;
  }

  /** Changes a member's status and updates the lists of failed and left members. */
  setStatus(record: SerfMemberRow, status: MemberStatus): void {
    this.#columns.status[record.row] = STATUSES.indexOf(status);
    this.#lists.put(record, status);
    if (status === 'failed' || status === 'left') this.#gone.set(record.row, record);
    else this.#gone.delete(record.row);
    this.#columns.changed(record.name);
  }

  /**
   * Changes the status of a member that is stuck in `leaving` to `LINGERING`, and returns true. A second call for the
   * same member changes the status to `alive`.
   */
  overdue(name: string): boolean {
    const record = this.get(name);
    if (record?.status !== 'leaving') return false;
    const { status } = this.#columns;
    const lingers = status[record.row] === LEAVING;
    if (lingers) status[record.row] = LINGERING;
    else this.setStatus(record, 'alive');
    return lingers;
  }

  erase(record: SerfMemberRow): void {
    this.#columns.rows.remove(record.row);
    this.#columns.largeTimes.delete(record.row);
    this.#gone.delete(record.row);
    this.#lists.put(record, 'none');
    this.#columns.changed(record.name);
  }

  #at(row: number): SerfMemberRow {
    return this.#gone.get(row) ?? new Row(this.#columns, row);
  }

  #widen(): void {
    const columns = this.#columns;
    const { capacity } = columns.rows;
    if (columns.status.length >= capacity) return;
    columns.status = widened(columns.status, new Uint8Array(capacity));
    columns.statusLTime = widened(columns.statusLTime, new Float64Array(capacity));
  }
}

/** Returns a copy of a member's state, for events, listings and query responses. */
export function memberInfo(
  facts: MemberFacts,
  tags: ReadonlyMap<string, string>,
  status: MemberStatus,
): MemberInfo {
  const { vsn } = facts;
  return {
    name: facts.name,
    addr: facts.addr,
    port: facts.port,
    tags,
    status,
    protocolMin: vsn[0] ?? 0,
    protocolMax: vsn[1] ?? 0,
    protocolCur: protocolInUse(vsn),
    delegateMin: vsn[3] ?? 0,
    delegateMax: vsn[4] ?? 0,
    delegateCur: vsn[5] ?? 0,
  };
}

export function hasAlivePeer(members: SerfMemberView, self: string): boolean {
  for (const { name, status } of members.values()) if (status === 'alive' && name !== self) return true;
  return false;
}

/** The counter name for each event. As in Serf, a leave is counted as `left` (serf.md 21). */
export const EVENT_COUNTERS = {
  'member-join': 'serf.member.join',
  'member-leave': 'serf.member.left',
  'member-failed': 'serf.member.failed',
  'member-update': 'serf.member.update',
} as const satisfies Partial<Record<MemberEventType, string>>;

export function infoOf(member: SerfMember): MemberInfo {
  return memberInfo(member.facts, member.tags, member.status);
}

/** The list of failed members and the list of members that left. Each list is ordered by time of departure. */
class GoneMembers<T extends { readonly facts: MemberFacts }> {
  readonly failed = new Set<T>();
  readonly left = new Set<T>();
  /** Failed members indexed by address, because every join looks up the joining member's address here. */
  readonly #failedAt = new Map<string, Set<T>>();
  /** Each member's address at the time of its failure. */
  readonly #addresses = new Map<T, string>();

  /** The member that left earliest. If no member has left, the result is the member that failed earliest. */
  get oldest(): T | undefined {
    const [oldest] = this.left.size > 0 ? this.left : this.failed;
    return oldest;
  }

  failedAt(address: Address): readonly T[] {
    return [...(this.#failedAt.get(hostPort(address)) ?? [])];
  }

  put(member: T, status: MemberStatus): void {
    if (status === 'left') this.left.add(member);
    else this.left.delete(member);
    if (status !== 'failed') this.#noLongerFailed(member);
    else if (!this.failed.has(member)) this.#fail(member);
  }

  #fail(member: T): void {
    const address = hostPort(member.facts.address);
    this.failed.add(member);
    this.#addresses.set(member, address);
    this.#failedAt.getOrInsert(address, new Set()).add(member);
  }

  #noLongerFailed(member: T): void {
    if (!this.failed.delete(member)) return;
    const address = this.#addresses.get(member) ?? '';
    const there = this.#failedAt.get(address);
    this.#addresses.delete(member);
    there?.delete(member);
    if (there?.size === 0) this.#failedAt.delete(address);
  }
}
