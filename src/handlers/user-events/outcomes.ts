import type { EventOutcome, EventResult, HandlerResult } from '../../api/event-results.ts';
import { NO_BYTES } from '../../base/bytes.ts';
import type { LamportTime } from '../../base/lamport-time.ts';
import type { Millis } from '../../base/machine.ts';
import { keepNewest } from '../../base/newest.ts';
import { digestOf } from '../../wire/digest.ts';

/** Beyond this number of events, the one that was least recently received or asked for is forgotten. */
export const MAX_OUTCOMES = 2_048;
/** A result names only this many handlers, the worst first. */
export const MAX_NAMED_HANDLERS = 16;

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

export interface Progress {
  readonly receivedAt: Millis;
  changedAt: Millis;
  readonly handlers: HandlerResult[];
}

/** Remembers what this member's handlers did with the recent user events. */
export class Outcomes {
  readonly #events = new Map<string, Progress>();

  add(now: Millis, id: EventId): Progress {
    const progress = { receivedAt: now, changedAt: now, handlers: [] };
    keepNewest(this.#events, keyOf(id), progress, MAX_OUTCOMES);
    return progress;
  }

  receivedAt(id: EventId): Millis | undefined {
    return this.#events.get(keyOf(id))?.receivedAt;
  }

  of(id: EventId): EventOutcome | undefined {
    const progress = this.#events.get(keyOf(id));
    if (progress === undefined) return undefined;
    keepNewest(this.#events, keyOf(id), progress, MAX_OUTCOMES);
    const rank = ({ result }: HandlerResult): number => WORST_FIRST.indexOf(result);
    const handlers = [...progress.handlers].sort(
      (a, b) => rank(a) - rank(b) || Number(a.unfiltered) - Number(b.unfiltered),
    );
    const [worst] = handlers;
    if (worst === undefined) return { result: 'no handler', final: true, handlers };
    const final = handlers.every(({ result }) => result !== 'running');
    return {
      result: worst.result,
      final,
      ...(worst.reason !== undefined && { reason: `handler '${worst.name}': ${worst.reason}` }),
      ...(final && { duration_ms: Math.round(progress.changedAt - progress.receivedAt) }),
      handlers: handlers.slice(0, MAX_NAMED_HANDLERS),
    };
  }
}

function keyOf({ ltime, digest, name }: EventId): string {
  return `${ltime} ${digest} ${name}`;
}
