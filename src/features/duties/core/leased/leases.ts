import { Counters } from '../../../../base/counters.ts';
import type { DirectMessages } from '../../../../base/direct.ts';
import type { Millis } from '../../../../base/machine.ts';
import { type Random, seededRandom } from '../../../../base/random.ts';
import type { Ping } from '../../../../view-policy/sample-pings.ts';
import type { Duty } from '../duty.ts';
import {
  decodeLeaseReply,
  encodeLeaseRequest,
  LEASE_REPLY_TOPIC,
  LEASE_REQUEST_TOPIC,
} from '../paxos-lease/messages.ts';
import { LeasedDuty } from './leased-duty.ts';
import type { LeaseTransport, SavedLease } from './own-lease.ts';
import { decodeSignal, encodeSignal, SIGNAL_TOPIC } from './signals.ts';

/** The direct channel topics that leases use. The host must pass every message on these topics to `Leases.receive`. */
export const LEASE_TOPICS = [SIGNAL_TOPIC, LEASE_REPLY_TOPIC] as const;

/**
 * The services that the host (the agent or the simulator) provides to leases. `send` must not call back into the
 * duties.
 */
export interface LeaseLink extends Pick<DirectMessages, 'send'> {
  /** The random source for claim IDs. The source must not repeat its values after a restart. */
  readonly random: Random;
  /** After each answer, the host must call `Leases.tick`. */
  readonly ping: Ping;
}

/** The link for a host without a direct channel. Such a host cannot obtain a lease from voters. */
export const NO_LINK: LeaseLink = { random: seededRandom(0), send: () => undefined, ping: () => undefined };

/**
 * The leases of all duties of one node. The host passes messages to `receive`, and calls `tick` at `nextDeadline` and
 * after a program has been notified. Any of these calls may change a duty's phase.
 */
export class Leases {
  readonly counters = new Counters();
  readonly #leases = new Map<string, LeasedDuty>();
  readonly #transport: LeaseTransport;

  constructor({ random, send, ping }: LeaseLink) {
    this.#transport = {
      random,
      ping,
      signal: (to, signal) => send(to, SIGNAL_TOPIC, encodeSignal(signal)),
      request: (voter, request) => send(voter, LEASE_REQUEST_TOPIC, encodeLeaseRequest(request)),
    };
  }

  get all(): readonly LeasedDuty[] {
    return [...this.#leases.values()];
  }

  /** When to call `tick` next. The value is `Infinity` if no duty has a lease. */
  get nextDeadline(): Millis {
    return Math.min(...this.all.map(({ nextDeadline }) => nextDeadline));
  }

  /** Returns a duty's lease state. A duty without a lease also has an entry, because a reload may add a lease. */
  get(name: string): LeasedDuty | undefined {
    return this.#leases.get(name);
  }

  add(now: Millis, duty: Duty, saved?: SavedLease): void {
    this.#leases.set(duty.rule.name, new LeasedDuty(duty, now, this.#transport, saved));
  }

  delete(name: string): void {
    this.#leases.delete(name);
  }

  /**
   * Returns the leases to save, by duty name. Pass `restartAt` only if this agent process will take no further action
   * before it restarts.
   */
  saved(restartAt?: Millis): ReadonlyMap<string, SavedLease> {
    const entries = [...this.#leases].map(([name, lease]) => [name, lease.saved(restartAt)] as const);
    return new Map(entries.filter((entry): entry is [string, SavedLease] => entry[1] !== undefined));
  }

  tick(now: Millis): void {
    for (const lease of this.#leases.values()) lease.tick(now);
  }

  receive(now: Millis, from: string, topic: string, payload: Uint8Array): void {
    const message = topic === SIGNAL_TOPIC ? decodeSignal(payload) : decodeLeaseReply(payload);
    if (message === undefined) this.counters.add('lease.malformed');
    else if ('vote' in message) this.get(message.duty)?.receiveVote(now, from, message);
    else this.get(message.duty)?.receive(now, from, message);
  }
}
