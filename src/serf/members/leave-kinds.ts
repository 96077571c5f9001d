import { type LamportTime, movedBy } from '../../base/lamport-time.ts';
import type { Millis } from '../../base/machine.ts';
import type { SerfContext } from '../context.ts';
import type { LeaveIntent, SharedDeparture } from '../messages.ts';
import type { SerfMemberView } from './table.ts';

/** The limit on remembered leaves. The oldest are evicted. */
export const MAX_DEPARTURES = 2048;
/** Eviction sorts the entries, so it makes room for many at once. */
const EVICTED_AT_ONCE = 256;
/** Bounds the size of a push/pull. The kind of leave of a member with a longer name stays unknown. */
export const MAX_NAME_CHARS = 512;

/** The kind of a leave: a `stopped` member may still serve, and a `gone` member was removed or drained. */
export type Departure = 'stopped' | 'gone';

interface Entry {
  /** Undefined if the kind is unknown or the member has returned. The entry then only rejects older reports. */
  kind: Departure | undefined;
  hasReturned?: boolean;
  /** Known only from the intent itself. */
  readonly isPruned?: boolean;
  /** Also true for a member that is `gone` only because it was drained before it stopped. */
  willReturn: boolean;
  /** The time of the leave intent. Unlike the status time of a left member, it does not grow with every push/pull. */
  readonly ltime: LamportTime;
  readonly at: Millis;
}

/**
 * Remembers the kind of each member's last leave until the tombstone timeout (docs/protocol/departures.md). The entries
 * are separate from the member table, which lacks pruned members and those that left before this node started.
 */
export class LeaveKinds {
  readonly #context: SerfContext;
  readonly #members: SerfMemberView;
  readonly #entries = new Map<string, Entry>();
  #version = 0;

  constructor(context: SerfContext, members: SerfMemberView) {
    this.#context = context;
    this.#members = members;
  }

  of(name: string): Departure | undefined {
    const kind = this.#entries.get(name)?.kind;
    return kind === undefined || this.#members.get(name)?.status === 'alive' ? undefined : kind;
  }

  hasTombstone(name: string): boolean {
    return this.of(name) !== undefined && this.#entries.get(name)?.isPruned !== true;
  }

  leftAt(name: string): Millis | undefined {
    return this.#entries.get(name)?.at;
  }

  /** Increases with every recorded leave. */
  get version(): number {
    return this.#version;
  }

  willReturn(name: string): boolean {
    return this.of(name) !== undefined && this.#entries.get(name)?.willReturn === true;
  }

  /**
   * Records that the address of an absent member now belongs to another member. This also overrules a leave from which the
   * member had returned, because a peer that has missed the return still expects the member.
   */
  replaced(name: string): void {
    const entry = this.#entries.get(name);
    if (entry?.hasReturned === true) this.#entries.delete(name);
    else if (entry?.kind === undefined) return;
    this.#put(name, { ...entry, kind: 'gone', willReturn: false, hasReturned: false });
  }

  /** Records a leave intent. Returns true if the intent has a kind and is newer than the member's recorded leave. */
  record(now: Millis, { node, ltime, prune, isGone, willReturn }: LeaveIntent): boolean {
    let kind: Departure | undefined;
    if (prune || isGone) kind = 'gone';
    else if (willReturn) kind = 'stopped';
    return (
      this.#put(node, { kind, willReturn: willReturn === true && !prune, isPruned: prune, ltime, at: now }) &&
      kind !== undefined
    );
  }

  /** Records that the member has been alive since its last leave. */
  back(name: string): void {
    const entry = this.#entries.get(name);
    if (entry !== undefined) Object.assign(entry, { kind: undefined, hasReturned: true });
  }

  /** The time of the leave that applies to the member. */
  leaveLTime(name: string): LamportTime | undefined {
    return this.of(name) === undefined ? undefined : this.#entries.get(name)?.ltime;
  }

  /** The time before which no leave applies to the member. */
  returnLTime(name: string): LamportTime {
    const entry = this.#entries.get(name);
    return entry === undefined || entry.kind !== undefined ? 0 : movedBy(entry.ltime, 1);
  }

  /** Records a peer's report that the member has returned from every leave before `ltime`. */
  returned(now: Millis, name: string, ltime: LamportTime): void {
    if (ltime <= this.returnLTime(name) || ltime > this.#context.clocks.member.time) return;
    if (ltime <= (this.leaveLTime(name) ?? 0)) return;
    this.#entries.delete(name);
    this.#put(name, { kind: undefined, willReturn: false, ltime: movedBy(ltime, -1), at: now });
    this.back(name);
  }

  /** The entries for a push/pull. Each has its age, so that passing it on does not extend its life. */
  shared(now: Millis): SharedDeparture[] {
    return [...this.#entries]
      .filter(([node]) => this.of(node) !== undefined)
      .map(([node, { kind, willReturn, ltime, at }]) => ({
        node,
        ltime,
        isGone: kind === 'gone',
        willReturn: (kind === 'gone' && willReturn) || undefined,
        ageSeconds: Math.max(0, Math.ceil((now - at) / 1000)),
      }));
  }

  /**
   * Merges the entries of a peer, or of this node before a restart. Call this method after merging the members.
   * @param left the members that the peer lists as left
   */
  merge(now: Millis, shared: readonly SharedDeparture[] = [], left: readonly string[] = []): void {
    const { clocks, config, self } = this.#context;
    for (const { node, ltime, isGone, willReturn = false, ageSeconds } of shared.slice(0, MAX_DEPARTURES)) {
      const ageMs = ageSeconds * 1000;
      if (node === self || ageMs > config.tombstoneTimeoutMs || ltime >= clocks.member.time) continue;
      const member = this.#members.get(node);
      const hasNewerIntent = member !== undefined && member.status !== 'left' && member.statusLTime > ltime;
      if (member?.status === 'alive' || hasNewerIntent) continue;
      // A delayed alive message looks like a return. If the member has left all the same, its last leave applies again.
      const known = this.#entries.get(node);
      const hasReturned = known?.ltime === ltime && known.hasReturned === true;
      if (hasReturned && (member === undefined ? left.includes(node) : member.status === 'left'))
        this.#entries.delete(node);
      this.#put(node, {
        kind: isGone ? 'gone' : 'stopped',
        willReturn: willReturn || !isGone,
        ltime,
        at: now - ageMs,
      });
    }
  }

  expire(now: Millis, timeoutMs: Millis): void {
    for (const [name, { at }] of this.#entries) {
      if (now - at <= timeoutMs) continue;
      this.#entries.delete(name);
      this.#context.effects.memberChanged?.(name);
    }
  }

  #put(name: string, entry: Entry): boolean {
    const known = this.#entries.get(name);
    if (name.length > MAX_NAME_CHARS || (known !== undefined && !supersedes(entry, known))) return false;
    this.#entries.set(name, entry);
    this.#version += 1;
    this.#context.effects.memberChanged?.(name);
    if (this.#entries.size > MAX_DEPARTURES) this.#evict();
    return true;
  }

  #evict(): void {
    const oldestFirst = [...this.#entries].sort(([, a], [, b]) => a.at - b.at);
    for (const [name] of oldestFirst.slice(0, EVICTED_AT_ONCE)) this.#entries.delete(name);
    this.#context.counters.add('drop:departure-evicted', EVICTED_AT_ONCE);
  }
}

/** A force-leave wins over a concurrent stop, so that all nodes agree. */
function supersedes(entry: Entry, known: Entry): boolean {
  if (entry.ltime !== known.ltime) return entry.ltime > known.ltime;
  return entry.kind === 'gone' && !entry.willReturn && known.kind !== undefined && known.willReturn;
}
