import type { EventOutcome, EventResult, HandlerResult } from '../../../api/event-results.ts';
import { moduleText } from '../../../api/handlers.ts';
import { bytesOfText, equalBytes, NO_BYTES } from '../../../base/bytes.ts';
import { compareTimes, type LamportTime, laterOf } from '../../../base/lamport-time.ts';
import type { Millis } from '../../../base/machine.ts';
import { exactTimeOf, type UserEvent } from '../../../events/event.ts';
import { digestOf, sha256Hex } from '../../../wire/digest.ts';
import type { Audiences } from './audiences.ts';

/** The limit on finished outcomes. The handlers' queues limit the others. */
export const MAX_OUTCOMES = 2_048;
/** A result names only this many handlers, the worst first. */
export const MAX_NAMED_HANDLERS = 16;
/** A name is evicted last if it has only a few outcomes, all younger than this, because their senders may be about to ask. */
const MAX_FRESH_MS: Millis = 15_000;
const MAX_FRESH_OUTCOMES = 16;
/** An eviction compares this many of the least recently used names with the busiest name. */
const MAX_COMPARED_NAMES = 32;
const ID_HASH_CHARS = 12;

const WORST_FIRST: readonly EventResult[] = ['failed', 'dropped', 'running', 'unknown', 'succeeded'];

/** Identifies a user event on every member. */
export interface EventId {
  readonly ltime: string;
  readonly name: string;
  readonly digest: string;
}

export function eventId(ltime: LamportTime, name: string, payload: Uint8Array | null): EventId {
  return { ltime: String(ltime), name, digest: digestOf(payload ?? NO_BYTES) };
}

export function idOf(event: UserEvent): EventId {
  return eventId(exactTimeOf(event), event.name, event.payload);
}

/** The form that `event -results -id` takes. */
export function idText({ ltime, digest, name }: EventId): string {
  return `${ltime}-${sha256Hex(bytesOfText(`${digest} ${name}`)).slice(0, ID_HASH_CHARS)}`;
}

export interface TrackedEvent {
  readonly event: UserEvent;
  /** The members whose results count for the event, as a version number for `Audiences.at`. */
  readonly audience: number;
  readonly receivedAt: Millis;
  changedAt: Millis;
  readonly handlers: HandlerResult[];
}

/** The outcomes of one event name. */
interface Named {
  readonly running: Set<TrackedEvent>;
  /** Oldest first. */
  readonly finished: TrackedEvent[];
  /** The newest Lamport time whose outcome may have been evicted. */
  evictedUntil: LamportTime;
}

/** Remembers what this member's handlers did with the recent user events. */
export class Outcomes {
  /** The time from which outcomes were recorded, which may precede a `reeve restart`. */
  readonly since: Millis;
  readonly audiences: Audiences | undefined;
  /** Ordered by the time of each name's newest event. */
  readonly #names = new Map<string, Named>();
  #finished = 0;
  /** The name that had the most outcomes when one was last added. It is cached so that an eviction need not scan all names. */
  #busiest: Named | undefined;
  /** The newest Lamport time whose outcome may have been evicted, for the names that are no longer in `#names`. */
  #evictedUntil: LamportTime;

  constructor(since: Millis = 0, audiences?: Audiences, evictedUntil: LamportTime = -1) {
    this.since = since;
    this.audiences = audiences;
    this.#evictedUntil = evictedUntil;
  }

  /** Starts to track an event. `handlers` has the initial result of each handler that matches the event. */
  add(now: Millis, event: UserEvent, handlers: HandlerResult[]): TrackedEvent {
    const audience = this.audiences?.version() ?? 0;
    return this.keep({ event, audience, receivedAt: now, changedAt: now, handlers });
  }

  keep(tracked: TrackedEvent): TrackedEvent {
    const { name } = tracked.event;
    const named = this.#names.get(name) ?? {
      running: new Set(),
      finished: [],
      evictedUntil: this.#evictedUntil,
    };
    this.#names.delete(name);
    this.#names.set(name, named);
    named.running.add(tracked);
    this.#settle(tracked);
    return tracked;
  }

  /** Sets the last result of the handler at this index. */
  report(
    now: Millis,
    tracked: TrackedEvent,
    at: number,
    { result, reason }: Pick<HandlerResult, 'result' | 'reason'>,
  ): void {
    const { reason: _earlier, ...handler } = tracked.handlers[at] as HandlerResult;
    tracked.handlers[at] = reason === undefined ? { ...handler, result } : { ...handler, result, reason };
    tracked.changedAt = now;
    this.#settle(tracked);
  }

  all(name?: string): TrackedEvent[] {
    const names = name === undefined ? [...this.#names.values()] : [this.#names.get(name)];
    return names.flatMap((named) => [...(named?.finished ?? []), ...(named?.running ?? [])]);
  }

  get({ ltime, name, digest }: EventId): TrackedEvent | undefined {
    const time = Number(ltime);
    return this.all(name).find(
      ({ event }) =>
        event.ltime === time && String(exactTimeOf(event)) === ltime && idOf(event).digest === digest,
    );
  }

  /** The event with the highest Lamport time that matches all given fields. */
  newest(wanted: WantedEvent): TrackedEvent | undefined {
    return this.all(wanted.name)
      .filter(({ event }) => isWanted(event, wanted))
      .sort((a, b) => compareTimes(exactTimeOf(a.event), exactTimeOf(b.event)) || a.receivedAt - b.receivedAt)
      .at(-1);
  }

  /** The newest Lamport time whose outcome may have been evicted, for one name or for any. */
  evictedUntil(name?: string): LamportTime {
    if (name !== undefined) return this.#names.get(name)?.evictedUntil ?? this.#evictedUntil;
    return [...this.#names.values()].reduce(
      (time, named) => laterOf(time, named.evictedUntil),
      this.#evictedUntil,
    );
  }

  #settle(tracked: TrackedEvent): void {
    const own = this.#names.get(tracked.event.name);
    if (tracked.handlers.some(isRunning) || !own?.running.delete(tracked)) return;
    own.finished.push(tracked);
    this.#finished += 1;
    if (own.finished.length > (this.#busiest?.finished.length ?? 0)) this.#busiest = own;
    if (this.#finished > MAX_OUTCOMES) this.#evict(tracked.changedAt);
  }

  /** Evicts from the name that has the most outcomes, so that a frequent event evicts only its own. */
  #evict(now: Millis): void {
    const weightOf = ({ finished: { length, 0: oldest } }: Named): number =>
      oldest && length <= MAX_FRESH_OUTCOMES && now - oldest.changedAt < MAX_FRESH_MS ? 0.5 : length;
    let largest = this.#busiest && weightOf(this.#busiest) > 1 ? this.#busiest : undefined;
    let compared = 0;
    for (const named of this.#names.values()) {
      if (weightOf(named) > (largest ? weightOf(largest) : 0)) largest = named;
      if (named.finished.length > 0) compared += 1;
      if (compared === MAX_COMPARED_NAMES) break;
    }
    const { event } = largest?.finished.shift() ?? {};
    if (largest === undefined || event === undefined) return;
    this.#finished -= 1;
    largest.evictedUntil = laterOf(largest.evictedUntil, exactTimeOf(event));
    if (largest.finished.length + largest.running.size > 0) return;
    this.#evictedUntil = laterOf(this.#evictedUntil, largest.evictedUntil);
    this.#names.delete(event.name);
  }
}

export interface WantedEvent {
  readonly name?: string | undefined;
  readonly payload?: Uint8Array | undefined;
  /** In the form of `idText`. */
  readonly id?: string | undefined;
}

export function isWanted(event: UserEvent, { name = event.name, payload, id }: WantedEvent): boolean {
  if (name !== event.name || (payload && !equalBytes(payload, event.payload ?? NO_BYTES))) return false;
  return id === undefined || (id.startsWith(`${exactTimeOf(event)}-`) && id === idText(idOf(event)));
}

export function isRunning({ result }: HandlerResult): boolean {
  return result === 'running';
}

export function outcomeOf(tracked: TrackedEvent): EventOutcome {
  const rank = ({ result }: HandlerResult): number => WORST_FIRST.indexOf(result);
  const handlers = [...tracked.handlers].sort(
    (a, b) => rank(a) - rank(b) || Number(a.unfiltered) - Number(b.unfiltered),
  );
  const [worst] = handlers;
  if (worst === undefined) return { result: 'no handler', final: true, handlers };
  const final = !handlers.some(isRunning);
  return {
    result: worst.result,
    final,
    ...(worst.reason !== undefined && {
      reason: `handler '${worst.name}'${moduleText(worst)}: ${worst.reason}`,
    }),
    ...(final && { duration_ms: Math.round(tracked.changedAt - tracked.receivedAt) }),
    handlers: handlers.slice(0, MAX_NAMED_HANDLERS),
  };
}
