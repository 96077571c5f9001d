import type { Millis } from '../../../../base/machine.ts';
import type { Random } from '../../../../base/random.ts';
import type { Ping } from '../../../../view-policy/sample-pings.ts';
import type { DutyRule } from '../ownership.ts';
import { type LeaseRequest, MAX_LEASE_MS } from '../paxos-lease/messages.ts';
import { Proposer } from '../paxos-lease/proposer.ts';
import { BEATS_PER_LEASE, type Signal } from './signals.ts';

/**
 * The minimum and maximum lead time, as fractions of the lease length. An owner that cannot renew its lease starts to
 * release the duty one lead time before the lease expires. The lead time depends on how long the last `lost` run took.
 * The maximum leaves time for a late renewal.
 */
const MIN_RELEASE_SHARE = 1 / 3;
const MAX_RELEASE_SHARE = 0.55;
const RELEASE_TIME_FACTOR = 1.25;

/** The functions that send lease messages to other members. These functions must not call back into the duties. */
export interface LeaseTransport {
  readonly random: Random;
  readonly ping: Ping;
  readonly signal: (to: string, signal: Signal) => void;
  readonly request: (voter: string, request: LeaseRequest) => void;
}

/** The data that a restarted agent needs to continue a lease. */
export interface SavedLease {
  /** The ID of the claim that the voters have granted, or 0 if the lease is based only on heartbeats. */
  readonly claim: number;
  /** See `LeaseTicket.voters`. */
  readonly voters?: string | undefined;
  /** The minimum remaining time of the lease. Present only during a planned restart. */
  readonly heldForMs?: Millis;
}

export type LeaseTerms = Pick<DutyRule, 'leaseMs' | 'voters' | 'isLeaseDefault'>;

/**
 * This node's lease for one duty. With voters, a majority grants the lease. Without voters, heartbeats maintain the
 * lease.
 */
export class OwnLease {
  readonly #duty: string;
  readonly #transport: LeaseTransport;
  #terms: LeaseTerms = { leaseMs: 0, voters: [] };
  #proposer: Proposer | undefined;
  #basis: 'heartbeats' | 'votes' | undefined;
  /** The claim to save. It is kept after the lease expires, because the duty's work may still be running. */
  #claim: SavedLease = { claim: 0 };
  /** The time when this node's last heartbeat expires. The other candidates do not take over before that time. */
  #heartbeatsUntil: Millis = Number.NEGATIVE_INFINITY;
  /**
   * The end of the extended lease that this node requested for a planned restart. Undefined if the lease is not
   * extended.
   */
  #extendedUntil: Millis | undefined;
  #lostRunMs: Millis = 0;
  #lostRunSince: Millis | undefined;

  constructor(duty: string, transport: LeaseTransport) {
    this.#duty = duty;
    this.#transport = transport;
  }

  get terms(): LeaseTerms {
    return this.#terms;
  }

  /** Undefined if the duty has no voters. */
  get proposer(): Proposer | undefined {
    return this.#proposer;
  }

  /**
   * The mechanism that maintains this node's lease. Undefined if this node has no claim, or has a claim without a
   * lease.
   */
  get basis(): 'heartbeats' | 'votes' | undefined {
    return this.#basis;
  }

  get endsAt(): Millis {
    return this.#basis === 'votes'
      ? (this.#proposer?.heldUntil ?? Number.NEGATIVE_INFINITY)
      : this.#heartbeatsUntil;
  }

  /** The time when the owner must start to release the duty, unless the lease is renewed first. */
  get releaseAt(): Millis {
    if (this.#basis !== 'votes') return this.endsAt;
    // If a reload lengthened the lease, keep the previous lead time until the voters have granted the new length.
    const leaseMs = Math.min(this.#terms.leaseMs, this.#proposer?.grantedMs || Number.POSITIVE_INFINITY);
    const neededMs = Math.max(leaseMs * MIN_RELEASE_SHARE, this.#lostRunMs * RELEASE_TIME_FACTOR);
    return this.endsAt - Math.min(neededMs, leaseMs * MAX_RELEASE_SHARE);
  }

  get saved(): SavedLease | undefined {
    if (this.#basis !== 'votes') return this.#basis && { claim: 0 };
    const { claim, voters } = this.#proposer?.ticket ?? this.#claim;
    return { claim, voters };
  }

  /** Returns the configured lease length, or the remaining time of a lease that was extended for a restart. */
  lengthMs(now: Millis): Millis {
    return Math.max(this.#terms.leaseMs, Math.floor((this.#extendedUntil ?? now) - now));
  }

  configure(now: Millis, { leaseMs, voters, isLeaseDefault = false }: LeaseTerms): void {
    this.#terms = { leaseMs, voters, isLeaseDefault };
    if (voters.length > 0) {
      const { random, request: send } = this.#transport;
      this.#proposer ??= new Proposer({ duty: this.#duty, voters, leaseMs, random, send });
      this.#proposer.configure(now, voters, leaseMs);
      return;
    }
    // Send no release message to the voters, because this node, if it is the owner, keeps running the duty's work.
    this.#proposer = undefined;
    if (leaseMs === 0) this.#basis = undefined;
    else if (this.#basis === 'votes') this.begin(now, 'heartbeats');
  }

  /** Starts the lease. From now on, this node's claim on the duty ends when the lease ends. */
  begin(now: Millis, basis: 'heartbeats' | 'votes'): void {
    this.#basis = basis;
    this.#claim = this.#proposer?.ticket ?? { claim: 0 };
    this.recordHeartbeat(now);
  }

  /** Continues the lease that this node held before its agent restarted. */
  resume(now: Millis, wall: Millis, epoch: number, { claim, voters, heldForMs = 0 }: SavedLease): void {
    const proposer = this.#proposer;
    // If the agent restarted with newly configured voters, heartbeats maintain the lease until the voters have granted
    // the lease.
    const isVoted = proposer !== undefined && (claim !== 0 || heldForMs <= 0);
    if (heldForMs > 0) this.#extendedUntil = now + heldForMs;
    this.begin(now, isVoted ? 'votes' : 'heartbeats');
    this.#claim = isVoted ? { claim, voters } : { claim: 0 };
    if (isVoted) proposer.resume(now, wall, { epoch, claim, voters }, heldForMs);
  }

  /**
   * Records that heartbeats were sent. Returns the time when this method must be called again. The next call is needed
   * even if no other candidate exists.
   */
  recordHeartbeat(now: Millis): Millis {
    const intervalMs = this.#terms.leaseMs / BEATS_PER_LEASE;
    this.#heartbeatsUntil = now + this.lengthMs(now) - intervalMs;
    return now + intervalMs;
  }

  /** Measures how long the duty's program takes to handle `lost`. */
  timeLostRun(now: Millis, isRunning: boolean): void {
    if (!isRunning && this.#lostRunSince !== undefined) this.#lostRunMs = now - this.#lostRunSince;
    this.#lostRunSince = isRunning ? (this.#lostRunSince ?? now) : undefined;
  }

  /** Asks for the longest possible lease, for a planned restart. */
  extend(now: Millis): void {
    this.#extendedUntil = now + MAX_LEASE_MS;
    this.#proposer?.extend(now, MAX_LEASE_MS);
  }

  endExtension(now: Millis): void {
    if (this.#extendedUntil === undefined) return;
    this.#extendedUntil = undefined;
    this.#proposer?.extend(now, 0);
  }

  release(now: Millis): void {
    this.#basis = undefined;
    this.#extendedUntil = undefined;
    this.#proposer?.release(now);
  }
}
