import type { Millis } from '../../../../src/base/machine.ts';
import type { AgentEnd } from '../agent.ts';
import type { Host } from '../host.ts';

/** A join discards earlier events until it ends, and each silent address can keep it running for 10 s. */
const JOIN_MS: Millis = 12_000;
/** Each host that passes an event on rounds its age down. */
const ROUNDING_MS: Millis = 5_000;
/** The largest difference between the rates of two simulated clocks. */
const DRIFT = 0.02;
/** An event whose sender has no peer for this long keeps its real age. */
const LONE_MS: Millis = 600_000;

export type Verdict = 'must run' | 'must not run' | 'may run';

interface SentEvent {
  readonly ltime: number;
  readonly sentAt: Millis;
  /** The last time at which the sender still had no peer. The event counts as sent then, within `LONE_MS`. */
  aloneUntil?: Millis | undefined;
  /** When gossip last carried the event, plus the time since then that some host could not add to its age. */
  oldFrom: Millis | undefined;
}

/** The time from an agent's start to its end. `reeve restart` continues a run. */
interface Run {
  readonly startedAt: Millis;
  /** True if the agent is new or back from a graceful stop, and knows how long ago it started. */
  skipsEarlier: boolean;
  /** Since when the agent has had a peer. */
  metAt: Millis | undefined;
  /** The events that the current process has sent, while it still waits for its first peer. */
  readonly unshared: SentEvent[];
}

/** Decides from the times at which events were sent and hosts ran whether a host has to run an event. */
export class EventTruth {
  readonly events = new Map<string, SentEvent>();
  readonly #runs = new Map<Host, Run>();
  /** The hosts whose state directory shows that their last agent did not stop gracefully. */
  readonly #returning = new Set<Host>();

  sent(now: Millis, host: Host, name: string, ltime: number): void {
    const event = { ltime, sentAt: now, oldFrom: undefined };
    this.events.set(name, event);
    const run = this.#runs.get(host);
    if (run?.metAt === undefined) run?.unshared.push(event);
  }

  /** No event is in a gossip queue or on its way to a host. */
  gossipEnded(now: Millis): void {
    for (const event of this.events.values()) event.oldFrom ??= now;
  }

  /** Some host's monotonic clock misses this time, so the host reports its events as younger than they are. */
  ageLost(ms: Millis): void {
    for (const event of this.events.values()) if (event.oldFrom !== undefined) event.oldFrom += ms;
  }

  started(now: Millis, host: Host): void {
    if (this.#runs.has(host)) return;
    const skipsEarlier = !this.#returning.has(host) && host.machine.wallErrorMs === 0;
    this.#runs.set(host, { startedAt: now, skipsEarlier, metAt: undefined, unshared: [] });
  }

  hasPeer(now: Millis, host: Host): void {
    const run = this.#runs.get(host);
    if (run !== undefined) run.metAt ??= now;
    for (const event of run?.unshared.splice(0) ?? [])
      if (now - event.sentAt > (1 - DRIFT) * LONE_MS) event.aloneUntil = undefined;
  }

  hasNoPeer(now: Millis, host: Host): void {
    for (const event of this.#runs.get(host)?.unshared ?? []) {
      event.aloneUntil = now;
      // Whatever the sender's gossip queue holds, no host may receive the event as a new one.
      if (now - event.sentAt > (1 + DRIFT) * LONE_MS) event.oldFrom = event.sentAt;
    }
  }

  /** A join that is still running continues after the pause. */
  paused(now: Millis, host: Host, ms: Millis): void {
    const run = this.#runs.get(host);
    if (run?.metAt !== undefined && now < run.metAt + JOIN_MS) run.metAt += ms;
  }

  /** The agent no longer knows when its run began. */
  lostStart(host: Host): void {
    const run = this.#runs.get(host);
    if (run !== undefined) run.skipsEarlier = false;
  }

  ended(host: Host, how: AgentEnd): void {
    for (const event of this.#runs.get(host)?.unshared.splice(0) ?? []) event.aloneUntil = undefined;
    if (how === 'restart') this.lostStart(host);
    else this.#runs.delete(host);
    if (how === 'exit') this.#returning.delete(host);
    else this.#returning.add(host);
  }

  lostState(host: Host, isEmpty: boolean): void {
    if (isEmpty) this.#returning.delete(host);
    else this.#returning.add(host);
  }

  /** The verdict for the host's current run. */
  verdict(now: Millis, host: Host, name: string): Verdict {
    const [run, event] = [this.#runs.get(host), this.events.get(name)];
    if (run === undefined || event === undefined) return 'may run';
    const { sentAt, ltime, oldFrom = now } = event;
    if (run.skipsEarlier && oldFrom + ROUNDING_MS + DRIFT * (now - sentAt) < run.startedAt)
      return 'must not run';
    // A join discards by Lamport time, and the clock of a partitioned or new sender can be behind.
    const joinedAt = (run.metAt ?? now) + JOIN_MS;
    const isAfterJoin = [...this.events.values()].every(
      (one) => (one.aloneUntil ?? one.sentAt) > joinedAt || one.ltime < ltime,
    );
    return isAfterJoin ? 'must run' : 'may run';
  }
}
