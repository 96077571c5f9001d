import { entriesOf, type FaultName, type Log } from '../log.ts';

/** When each fault was in effect, and what a fault excuses. Times are in seconds. */

export interface Span {
  readonly fault: FaultName;
  readonly host: string;
  readonly from: number;
  readonly to: number;
}

/** The faults that end the agent's process without a handover. `reeve restart` must lose nothing, so it is not listed. */
export const EXITS: readonly FaultName[] = ['kill', 'stop', 'lost-state'];
const WRITE_DELAYS: readonly FaultName[] = ['slow-disk', 'full-disk', 'read-only-disk', 'stall'];

/** The time that a write takes on a working disk. */
const MAX_WRITE_S = 1;
/** The time until an agent has noticed that its disk works again. It tries an unusable state directory every 30 s. */
const MAX_RETRY_S = 35;

export class Spans {
  readonly #spans: Span[] = [];

  constructor(log: Log) {
    const entries = entriesOf(log, 'fault', 'fault-end');
    for (const [index, { type, fault, host, at }] of entries.entries()) {
      if (type !== 'fault') continue;
      const end = entries.find(
        (later, place) => place > index && later.fault === fault && later.host === host,
      );
      this.#spans.push({ fault, host, from: at, to: end?.at ?? Number.POSITIVE_INFINITY });
    }
  }

  /** The faults of these kinds that were in effect at some time in an interval, on one host or on any. */
  during(faults: readonly FaultName[], from: number, to: number, host?: string): Span[] {
    return this.#spans.filter(
      (span) =>
        faults.includes(span.fault) &&
        span.host === (host ?? span.host) &&
        span.from <= to &&
        span.to >= from,
    );
  }

  /** Whether the host's disk may have lagged behind the agent's memory at some time in an interval. */
  isDiskBehind(host: string, from: number, to: number): boolean {
    return this.during(WRITE_DELAYS, from - MAX_RETRY_S, to + MAX_WRITE_S, host).length > 0;
  }

  /** Whether the host may have lost, by the time `until`, a change that it made at the time `at`. */
  mayHaveLost(host: string, at: number, until: number): boolean {
    return this.during(EXITS, at, until, host).some(
      ({ fault, from, to }) =>
        fault === 'lost-state' ||
        from <= at + MAX_WRITE_S ||
        (this.isDiskBehind(host, at, at) && this.isDiskBehind(host, from, to)),
    );
  }
}
