// The age of a user event tells a node whether the event is from before its start (docs/protocol/event-repair.md).

import type { Millis } from '../../base/machine.ts';
import type { SerfContext } from '../context.ts';

const MAX_AGE_SECONDS = 0xffff_ffff;
/** The events that are skipped within this time share one log line. */
const REPORT_DELAY_MS: Millis = 1_000;

/** Rounds down, so that a doubt leads to delivery. */
export function ageSecondsOf(now: Millis, sentAt: Millis): number {
  return Math.min(Math.floor(Math.max(0, now - sentAt) / 1_000), MAX_AGE_SECONDS);
}

/**
 * Recognizes the events that were sent before this node started. The first peer's Lamport time is not enough for that,
 * because that peer may have just started too.
 */
export class StartCutoff {
  readonly #context: SerfContext;
  #start: { readonly at: Millis; readonly wall: number } | undefined;
  #unreported = 0;

  constructor(context: SerfContext) {
    this.#context = context;
  }

  start(now: Millis): void {
    const { isReturning, replaysOnJoin } = this.#context.config;
    if (!isReturning && replaysOnJoin !== true) this.#start = { at: now, wall: this.#wall };
  }

  /** Accepts events of any age from now on, for a join with replay. */
  lift(): void {
    this.#start = undefined;
  }

  /** Both clocks must agree, because the monotonic clock stops during a suspend and the wall clock can be set back. */
  excludes(now: Millis, sentAt: Millis): boolean {
    const start = this.#start;
    return start !== undefined && sentAt < start.at && now - sentAt > this.#wall - start.wall;
  }

  countSkipped(now: Millis): void {
    this.#context.counters.add('drop:event-before-minimum');
    this.#unreported += 1;
    if (this.#unreported > 1) return;
    this.#context.deadlines.set('skipped-events', now + REPORT_DELAY_MS, () => {
      const count = this.#unreported;
      this.#unreported = 0;
      const text = `Skipped ${count} user event${count === 1 ? '' : 's'} from before this agent started`;
      this.#context.log('INFO', 'Skipped old user events', text, { count });
    });
  }

  get #wall(): number {
    return this.#context.effects.wallClock?.() ?? 0;
  }
}
