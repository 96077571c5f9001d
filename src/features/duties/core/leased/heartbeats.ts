import type { Millis } from '../../../../base/machine.ts';
import type { Duty } from '../duty.ts';
import type { OwnLease } from './own-lease.ts';
import { BEATS_PER_LEASE, MAX_VALID_MS, type Signal } from './signals.ts';

/**
 * The number of candidates that receive heartbeats at the full rate. These candidates are the first in the takeover
 * order. The remaining candidates receive heartbeats less often, so that together those heartbeats cause no more
 * traffic than the heartbeats to the first group.
 */
export const MAX_NEAR_CANDIDATES = 4;
/**
 * An important signal is sent several times, because a datagram may be lost. These constants set the number of copies
 * and the interval between the copies.
 */
const REPEATS = 3;
const REPEAT_MS: Millis = 25;
/** A timer may fire this much too early. A heartbeat is sent anyway, which saves a second wake-up. */
const TIMER_SLACK_MS: Millis = 1;

/** Schedules the heartbeats and release messages that this node sends to each of the other candidates. */
export class Heartbeats {
  readonly #send: (to: string, signal: Signal) => void;
  #receivers: readonly string[] = [];
  #dueAt = new Map<string, Millis>();
  /** The signal that is being sent. Undefined once a release has been announced. */
  #signal: Signal | undefined;
  #repeatsLeft = 0;
  #repeatAt: Millis = 0;

  constructor(send: (to: string, signal: Signal) => void) {
    this.#send = send;
  }

  /** Sets the other candidates, in the order in which they would take over. */
  setReceivers(names: readonly string[]): void {
    this.#receivers = names;
    this.#dueAt = new Map(names.map((name) => [name, this.#dueAt.get(name) ?? 0]));
  }

  /** True while the latest announcement still has to be repeated. */
  get isAnnouncing(): boolean {
    return this.#repeatsLeft > 0;
  }

  /** Schedules the next signal for all candidates immediately. The signal is repeated for the first few candidates. */
  announce(now: Millis): void {
    for (const name of this.#receivers) this.#dueAt.set(name, 0);
    this.#repeatsLeft = REPEATS;
    this.#repeatAt = now;
  }

  /** Schedules an immediate heartbeat to one candidate. */
  answer(name: string): void {
    if (this.#dueAt.has(name)) this.#dueAt.set(name, 0);
  }

  get isQuiet(): boolean {
    return this.#signal === undefined;
  }

  /** Stops sending without announcing a release. */
  stop(): void {
    this.#signal = undefined;
  }

  /** Sends any heartbeat or release message that is due. Returns when to call this method again. */
  tick(now: Millis, { rule, phase, epoch, loss: { successor } }: Duty, lease: OwnLease): Millis {
    const before = this.#signal;
    let signal = before;
    if (lease.basis !== undefined) signal = { duty: rule.name, kind: phase, epoch };
    else if (before !== undefined && before.kind !== 'free')
      signal = { ...before, kind: 'free', ...(successor !== undefined && { successor }) };
    if (signal === undefined) return Number.POSITIVE_INFINITY;
    if (signal.kind !== before?.kind || signal.epoch !== before.epoch) this.announce(now);
    const next = this.#sendDue(now, { ...signal, validMs: lease.lengthMs(now) }, lease.terms.leaseMs);
    this.#signal = signal.kind === 'free' && !this.isAnnouncing ? undefined : signal;
    return Math.min(next, lease.recordHeartbeat(now));
  }

  #sendDue(now: Millis, signal: Signal, leaseMs: Millis): Millis {
    const isRepeat = this.isAnnouncing && now >= this.#repeatAt;
    if (isRepeat) {
      this.#repeatsLeft -= 1;
      this.#repeatAt = now + REPEAT_MS;
    }
    const farMs = leaseMs * Math.ceil(this.#receivers.length / MAX_NEAR_CANDIDATES - 1);
    let next = this.isAnnouncing ? this.#repeatAt : Number.POSITIVE_INFINITY;
    for (const [place, name] of this.#receivers.entries()) {
      const isNear = place < MAX_NEAR_CANDIDATES;
      const spanMs = isNear ? leaseMs : Math.min(farMs, MAX_VALID_MS);
      const intervalMs = spanMs / BEATS_PER_LEASE;
      let dueAt = Math.min(this.#dueAt.get(name) ?? 0, now + intervalMs);
      if (dueAt <= now + TIMER_SLACK_MS || (isRepeat && isNear)) {
        this.#send(name, { ...signal, validMs: Math.ceil(Math.max(spanMs, signal.validMs ?? 0)) });
        dueAt = now + intervalMs;
      }
      this.#dueAt.set(name, dueAt);
      next = Math.min(next, dueAt);
    }
    return next;
  }
}
