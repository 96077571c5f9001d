import type { HistoryEntry, HistoryType } from '../../api/history.ts';
import type { Millis } from '../../base/machine.ts';
import { keepNewest } from '../../base/newest.ts';
import { type BufferOptions, Subscription } from '../../events/subscription.ts';
import type { RecordStore } from '../../system/platform/record-file.ts';
import { type History, type HistoryFilter, passes } from './reader.ts';

export interface JournalLimits {
  readonly entries: number;
  readonly ageMs: number;
}

/** A history entry that has not yet been assigned an id and a time. */
export type Fact = Omit<HistoryEntry, 'id' | 'at'>;

/**
 * Each category of entry has its own share of the capacity, so that a flood of events or suspicions cannot evict joins
 * and failures.
 */
const PARTS = {
  own: 0.1,
  members: 0.4,
  suspicions: 0.15,
  runs: 0.12,
  traffic: 0.1,
  jobs: 0.1,
  settings: 0.03,
} as const;
type Part = keyof typeof PARTS;

const PART_OF = {
  start: 'own',
  stop: 'own',
  network: 'own',
  'network-ok': 'own',
  stalled: 'own',
  check: 'own',
  maint: 'own',
  duty: 'own',
  conflict: 'own',
  join: 'members',
  leave: 'members',
  failed: 'members',
  update: 'members',
  reap: 'members',
  suspect: 'suspicions',
  confirm: 'suspicions',
  refute: 'suspicions',
  accused: 'suspicions',
  speaks: 'suspicions',
  handler: 'runs',
  renderer: 'runs',
  hold: 'runs',
  release: 'runs',
  event: 'traffic',
  query: 'traffic',
  job: 'jobs',
  setting: 'settings',
} as const satisfies Record<HistoryType, Part>;

/**
 * Refused job requests count as `traffic`, because any member can send such requests. A flood of refusals must not
 * evict the entries of jobs that ran.
 */
const partOf = ({ type, state }: HistoryEntry): Part => (state === 'refused' ? 'traffic' : PART_OF[type]);

/** The entry types that set a member's status. */
const STATUS_TYPES: readonly HistoryType[] = ['join', 'leave', 'failed'];
/**
 * The journal keeps each member's last status change, however old the change is, for at most this many members. The
 * oldest status change is evicted first.
 */
const MAX_STATUSES = 10_000;

/**
 * An expired entry is hidden at once, but is deleted only after it has been expired for this long on the monotonic clock.
 * The entries therefore reappear when a wall clock that was in the future is corrected.
 */
const MIN_EXPIRED_MS = 24 * 60 * 60_000;

const byId = (a: HistoryEntry, b: HistoryEntry): number => a.id - b.id;

/** The history of one agent. The history is held in memory and, if there is a store, persisted across restarts. */
export class Journal implements History {
  readonly #store: RecordStore<HistoryEntry> | undefined;
  readonly #limits: JournalLimits;
  readonly #now: () => Date;
  /** The entries of each category, by id, oldest first. */
  readonly #parts = new Map<Part, Map<number, HistoryEntry>>();
  readonly #statuses = new Map<string, HistoryEntry>();
  readonly #readers = new Set<Subscription<HistoryEntry>>();
  readonly #monotonic: () => Millis;
  #last = 0;
  /** The earliest reading of the wall clock since the monotonic time `from`. */
  #earliest: { readonly wall: number; readonly from: Millis } | undefined;

  /** @param store persists entries across restarts. Without a store, entries are kept in memory only. */
  constructor(
    limits: JournalLimits,
    store?: RecordStore<HistoryEntry>,
    now: () => Date = () => new Date(),
    monotonic: () => Millis = () => performance.now(),
  ) {
    this.#monotonic = monotonic;
    this.#limits = limits;
    this.#store = store;
    this.#now = now;
    for (const part of Object.keys(PARTS) as Part[]) this.#parts.set(part, new Map());
    for (const entry of store?.load(() => this.#all()) ?? []) this.#keep(entry);
  }

  get last(): number {
    return this.#last;
  }

  get first(): number {
    const full: number[] = [];
    const oldest: number[] = [];
    const limit = this.#ageLimit(this.#now().getTime());
    for (const [part, entries] of this.#parts) {
      const current = [...entries.values()].filter(({ at }) => at >= limit);
      const [first] = current;
      if (first === undefined) continue;
      oldest.push(first.id);
      if (current.length >= this.#capacity(part)) full.push(first.id);
    }
    if (full.length > 0) return Math.max(...full);
    return oldest.length === 0 ? 0 : Math.min(...oldest);
  }

  /** Adds an entry and delivers it to subscribers. Never throws. */
  add(fact: Fact): HistoryEntry {
    const now = this.#now();
    // Ids are derived from the clock, so that they keep increasing across restarts even if nothing was persisted.
    const id = Math.max(this.#last + 1, now.getTime());
    const entry = { id, at: now.toISOString(), ...fact };
    this.#keep(entry);
    this.#deleteExpired(now.getTime());
    void this.#store?.save(entry);
    for (const reader of this.#readers) reader.offer(entry);
    return entry;
  }

  entries(filter: HistoryFilter = {}): readonly HistoryEntry[] {
    const { limit } = filter;
    const oldest = this.#ageLimit(this.#now().getTime());
    const isCurrent = (entry: HistoryEntry): boolean =>
      entry.at >= oldest || this.#statuses.get(entry.node ?? '') === entry;
    const found = this.#all().filter((entry) => isCurrent(entry) && passes(entry, filter));
    return limit === undefined ? found : found.slice(Math.max(0, found.length - limit));
  }

  statusOf(node: string): HistoryEntry | undefined {
    return this.#statuses.get(node);
  }

  /** The names of the members that have a status. */
  memberNames(): string[] {
    return [...this.#statuses.keys()];
  }

  follow(options: BufferOptions<HistoryEntry>): Subscription<HistoryEntry> {
    const reader = new Subscription<HistoryEntry>(options, () => {
      this.#readers.delete(reader);
    });
    if (!reader.ended) this.#readers.add(reader);
    return reader;
  }

  /** Closes all subscriptions and resolves once all entries are stored. */
  async close(): Promise<void> {
    for (const reader of [...this.#readers]) reader.close();
    await this.#store?.close();
  }

  #keep(entry: HistoryEntry): void {
    this.#last = Math.max(this.#last, entry.id);
    const part = partOf(entry);
    const entries = this.#part(part);
    keepNewest(entries, entry.id, entry, this.#capacity(part));
    const { node, type } = entry;
    if (node === undefined) return;
    if (type === 'reap') this.#statuses.delete(node);
    if (STATUS_TYPES.includes(type)) keepNewest(this.#statuses, node, entry, MAX_STATUSES);
  }

  /** The time of the oldest entry that has not expired at `wall`. */
  #ageLimit(wall: number): string {
    return new Date(Math.max(0, wall - this.#limits.ageMs)).toISOString();
  }

  #deleteExpired(wall: number): void {
    const now = this.#monotonic();
    const earliest = {
      wall: Math.min(wall, this.#earliest?.wall ?? wall),
      from: this.#earliest?.from ?? now,
    };
    this.#earliest = earliest;
    if (now - earliest.from < MIN_EXPIRED_MS) return;
    this.#earliest = { wall, from: now };
    const oldest = this.#ageLimit(earliest.wall);
    for (const entries of this.#parts.values()) {
      for (const [id, { at }] of entries) if (at < oldest) entries.delete(id);
    }
  }

  #all(): HistoryEntry[] {
    const members = this.#part('members');
    const statuses = [...this.#statuses.values()].filter(({ id }) => !members.has(id));
    return [...statuses, ...[...this.#parts.values()].flatMap((part) => [...part.values()])].sort(byId);
  }

  #part(part: Part): Map<number, HistoryEntry> {
    return this.#parts.get(part) as Map<number, HistoryEntry>;
  }

  #capacity(part: Part): number {
    return Math.max(1, Math.floor(PARTS[part] * this.#limits.entries));
  }
}
