import type { Millis } from '../../../../src/base/machine.ts';
import {
  decodeLeaseReply,
  encodeLeaseRequest,
  LEASE_REPLY_TOPIC,
  LEASE_REQUEST_TOPIC,
  MAX_LEASE_MS,
} from '../../../../src/features/duties/core/paxos-lease/messages.ts';
import { Proposer } from '../../../../src/features/duties/core/paxos-lease/proposer.ts';
import type { LeaseTicket } from '../../../../src/features/duties/core/paxos-lease/proposer-types.ts';
import type { Exit, Host } from './host.ts';

/**
 * The most demanding user of a `Proposer`. It competes for the lease all the time, and relies on the lease
 * until the moment it expires, even while its agent is paused or dead.
 */
export class ProposerCandidate {
  readonly #host: Host;
  #proposer: Proposer | undefined;
  #wakeAt: (at: Millis) => void = () => undefined;
  #restsUntil: Millis = 0;
  /** Until then, the candidate releases each lease at once, so that holders change while proposals are in flight. */
  #restlessUntil: Millis = 0;
  #savedTicket: LeaseTicket | undefined;
  #isRestarting = false;
  /** The latest time until which any process of this host was told that it holds the lease. */
  #reliesUntil: Millis = -Infinity;
  #epoch = 0;
  /** The part of `#reliesUntil` that only a process without a successor knew about. No release ends it. */
  #orphanedUntil: Millis = -Infinity;

  constructor(host: Host) {
    this.#host = host;
  }

  /** The epoch with which this host may be doing the duty's work right now, or 0. */
  get actingEpoch(): number {
    return this.#host.now < Math.max(this.#reliesUntil, this.#orphanedUntil) ? this.#epoch : 0;
  }

  start(): void {
    const host = this.#host;
    const { direct } = host.node;
    const proposer = new Proposer({
      ...host.terms,
      duty: 'vip',
      random: host.random,
      send: (voter, request) => direct.send(voter, LEASE_REQUEST_TOPIC, encodeLeaseRequest(request)),
    });
    this.#proposer = proposer;
    this.#wakeAt = host.alarm(() => this.#step());
    direct.onMessage(LEASE_REPLY_TOPIC, (from, payload) => {
      const reply = decodeLeaseReply(payload);
      if (reply !== undefined) proposer.receive(host.now, from, reply);
      this.#step();
    });
    const heldForMs = this.#isRestarting ? this.#reliesUntil - host.now : 0;
    if (this.#savedTicket !== undefined) proposer.resume(host.now, host.wall, this.#savedTicket, heldForMs);
    this.#step();
  }

  exit(how: Exit): void {
    this.#proposer = undefined;
    this.#isRestarting = how === 'restart';
    if (how !== 'power-loss') return;
    this.#reliesUntil = -Infinity;
    this.#orphanedUntil = -Infinity;
  }

  loseState(): void {
    this.#savedTicket = undefined;
    this.#orphanedUntil = Math.max(this.#orphanedUntil, this.#reliesUntil);
  }

  reload(): void {
    const { now, terms } = this.#host;
    this.#proposer?.configure(now, terms.voters, terms.leaseMs);
    this.#step();
  }

  move(): void {
    const { now, random, terms } = this.#host;
    if (random.below(2) === 0) this.#restlessUntil = now + terms.leaseMs;
    this.#release();
  }

  #release(): void {
    const { now, random, terms } = this.#host;
    if (this.#proposer?.state !== 'idle') this.#reliesUntil = -Infinity;
    // The ticket stays on the disk, as if the agent always crashed before it could save its state.
    this.#proposer?.release(now);
    this.#restsUntil = now + random.float() ** 3 * terms.leaseMs * (now < this.#restlessUntil ? 0.2 : 1);
    this.#step();
  }

  /** Prepares for `reeve restart`, and calls `ready` unless the restart is cancelled. */
  prepareRestart(ready: () => void): void {
    const host = this.#host;
    this.#proposer?.extend(host.now, MAX_LEASE_MS);
    this.#step();
    host.after(host.random.below(300), () => {
      if (host.random.below(3) > 0) ready();
      else this.#proposer?.extend(host.now, 0);
    });
  }

  #step(): void {
    const proposer = this.#proposer;
    if (proposer === undefined) return;
    const { now, wall } = this.#host;
    proposer.tick(now);
    if (now >= this.#restsUntil) proposer.acquire(now, wall);
    if (proposer.holds(now)) {
      if (now < this.#restlessUntil && proposer.epoch !== this.#epoch)
        this.#host.after(5, () => this.#release());
      this.#reliesUntil = Math.max(this.#reliesUntil, proposer.heldUntil);
      this.#epoch = proposer.epoch;
      this.#savedTicket = proposer.ticket;
    }
    this.#wakeAt(Math.min(proposer.nextDeadline(), now < this.#restsUntil ? this.#restsUntil : Infinity));
  }
}
