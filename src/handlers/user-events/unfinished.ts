import type { UserEvent } from '../../events/event.ts';
import {
  addCount,
  type Counts,
  MAX_LISTED_BYTES,
  MAX_LISTED_EVENTS,
  MAX_LOST_NAMES,
  sizeOf,
} from './lost.ts';
import type { OnChange } from './lost-list.ts';

/**
 * The user events that one handler would lose in a crash. The journal gets the oldest ones and the newest of each name, and
 * only the number of the others. The handler's queue limits the events.
 */
export class UnfinishedEvents {
  /** The numbers of the events that are not listed. */
  readonly overflow: Counts = new Map();
  readonly #onChange: OnChange;
  /** How often each event has been added, by name and in the order of arrival. Identical entries share one instance. */
  readonly #byName = new Map<string, Map<UserEvent, number>>();
  readonly #oldest = new Set<UserEvent>();
  /** The newest event of each name among those that do not fit in `#oldest`. */
  readonly #newest = new Map<string, UserEvent>();
  readonly #counted = new Set<UserEvent>();
  #bytes = 0;

  constructor(onChange: OnChange) {
    this.#onChange = onChange;
  }

  get listed(): UserEvent[] {
    return [...this.#oldest, ...this.#newest.values()];
  }

  isListed(event: UserEvent): boolean {
    return this.#oldest.has(event) || this.#newest.get(event.name) === event;
  }

  hasName(name: string): boolean {
    return this.#byName.has(name);
  }

  add(event: UserEvent): void {
    const events = this.#byName.getOrInsert(event.name, new Map());
    const copies = events.get(event) ?? 0;
    events.set(event, copies + 1);
    if (copies > 0) return;
    if (this.#counted.size + this.#newest.size === 0 && this.#hasRoom(event)) this.#list(event);
    else this.#addBeyondLimits(event);
  }

  delete(event: UserEvent): void {
    const events = this.#byName.get(event.name);
    const copies = events?.get(event);
    if (events === undefined || copies === undefined) return;
    if (copies > 1) {
      events.set(event, copies - 1);
      return;
    }
    events.delete(event);
    if (events.size === 0) this.#byName.delete(event.name);
    if (this.#oldest.delete(event)) this.#bytes -= sizeOf(event);
    else if (this.#newest.get(event.name) === event) this.#newest.delete(event.name);
    else this.#uncount(event);
    this.#onChange(event);
    this.#refill();
  }

  /** Reports the events that this one has overtaken with its success, as a retry or concurrent runs allow. */
  overtakenBy({ name, ltime }: UserEvent): void {
    for (const event of this.#byName.get(name)?.keys() ?? []) {
      if (event.ltime >= ltime) return;
      this.#onChange(event);
    }
  }

  #addBeyondLimits(event: UserEvent): void {
    const known = this.#newest.get(event.name);
    const isNewest = known === undefined ? this.#newest.size < MAX_LOST_NAMES : known.ltime <= event.ltime;
    if (isNewest) this.#newest.set(event.name, event);
    this.#onChange(event);
    const counted = isNewest ? known : event;
    if (counted === undefined) return;
    this.#counted.add(counted);
    addCount(this.overflow, counted.name, 1);
    this.#onChange(counted);
  }

  #refill(): void {
    for (const event of this.#counted) {
      if (!this.#hasRoom(event)) return;
      this.#uncount(event);
      this.#list(event);
    }
    for (const event of this.#newest.values()) {
      if (!this.#hasRoom(event)) return;
      this.#newest.delete(event.name);
      this.#list(event);
    }
  }

  #hasRoom(event: UserEvent): boolean {
    return this.#oldest.size < MAX_LISTED_EVENTS && this.#bytes + sizeOf(event) <= MAX_LISTED_BYTES;
  }

  #list(event: UserEvent): void {
    this.#oldest.add(event);
    this.#bytes += sizeOf(event);
    this.#onChange(event);
  }

  #uncount(event: UserEvent): void {
    this.#counted.delete(event);
    // Beyond the limit on names, an event can have been counted under another key than its name has now.
    if (this.#counted.size === 0) this.overflow.clear();
    else addCount(this.overflow, event.name, -1);
  }
}
