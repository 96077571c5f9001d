import type { Millis } from '../base/machine.ts';
import { nodeOf, placeOf, serviceOf, type ViewEntry } from './entries.ts';

/** Beyond this number of ended spans, the oldest are forgotten, and the peak can be too low. */
const MAX_ENDED_SPANS = 20_000;

/** A period during which an entry was present. */
export interface Span {
  readonly name: string;
  readonly node: string;
  readonly service: string;
  readonly place: string;
  /** The first observation with the entry, and the first without it. These are not times, because the clock can stop. */
  readonly from: number;
  readonly until: number;
  /** In a saved span, this time is relative to the moment of saving. */
  readonly endedAt: Millis;
}

interface Present {
  readonly entry: ViewEntry;
  readonly from: number;
}

/** Records when entries were present, to find the most that were present together. Its clock starts at 0. */
export class Presence {
  #present = new Map<string, Present>();
  /** Oldest first. */
  #ended: readonly Span[];
  #observation: number;

  constructor(saved: readonly Span[] = []) {
    this.#ended = [...saved].sort((a, b) => a.endedAt - b.endedAt);
    this.#observation = saved.reduce((last, { until }) => Math.max(last, until), 0);
  }

  /** Returns the entries that have disappeared since the last call. */
  observe(now: Millis, entries: readonly ViewEntry[]): readonly ViewEntry[] {
    const before = this.#present;
    const from = ++this.#observation;
    this.#present = new Map();
    for (const entry of entries) {
      const known = before.get(entry.name);
      this.#present.set(entry.name, known?.entry === entry ? known : { entry, from: known?.from ?? from });
    }
    const ended = [...before.values()].filter(({ entry }) => !this.#present.has(entry.name));
    this.#ended = [...this.#ended, ...ended.map((present) => spanOf(present, from, now))].slice(
      -MAX_ENDED_SPANS,
    );
    return ended.map(({ entry }) => entry);
  }

  /** Forgets the spans that ended before `since`, and those of absent entries that no longer count. */
  forget(since: Millis, isDiscounted: (span: Span) => boolean): void {
    this.#ended = this.#ended.filter(
      (span) => span.endedAt >= since && (this.#present.has(span.name) || !isDiscounted(span)),
    );
  }

  /** The time when each entry last disappeared. */
  endTimes(): ReadonlyMap<string, Millis> {
    return new Map(this.#ended.map(({ name, endedAt }) => [name, endedAt]));
  }

  /** The most entries of a service that were present together at or after `since`. Members have the service ''. */
  peak(since: Millis, service = ''): number {
    const steps = new Map<number, number>();
    const step = (at: number, by: number): unknown => steps.set(at, (steps.get(at) ?? 0) + by);
    for (const { entry, from } of this.#present.values()) if (serviceOf(entry) === service) step(from, 1);
    for (const span of this.#ended) {
      if (span.service !== service || span.endedAt < since) continue;
      step(span.from, 1);
      step(span.until, -1);
    }
    let count = 0;
    let peak = 0;
    for (const [, by] of [...steps].sort(([a], [b]) => a - b)) {
      count += by;
      peak = Math.max(peak, count);
    }
    return peak;
  }

  /** Returns all spans as if every entry disappeared now, which is what a restarted agent sees. */
  saved(now: Millis): readonly Span[] {
    return [
      ...this.#ended.map((span) => ({ ...span, endedAt: span.endedAt - now })),
      ...[...this.#present.values()].map((present) => spanOf(present, this.#observation + 1, 0)),
    ];
  }
}

export function spanOf({ entry, from }: Present, until: number, endedAt: Millis): Span {
  const { name } = entry;
  return {
    name,
    node: nodeOf(entry),
    service: serviceOf(entry),
    place: placeOf(entry),
    from,
    until,
    endedAt,
  };
}
