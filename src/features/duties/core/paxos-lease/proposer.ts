import type { Millis } from '../../../../base/machine.ts';
import { Grants, USABLE_LEASE_SHARE } from './grants.ts';
import { type LeaseReply, type LeaseRequest, MAX_LEASE_MS, MAX_LEASE_NUMBER } from './messages.ts';
import { Promises, resumableEpoch, ticketOf } from './promises.ts';
import type { LeaseTicket, OpenRequest, ProposerOptions, Stage } from './proposer-types.ts';
import { VoterReports } from './voter-reports.ts';

const RENEWALS_PER_LEASE = 8;
/**
 * The proposer repeats a request at this interval until a majority grants the request. The interval is a fraction of
 * the lease length.
 */
const RETRY_SHARE = 1 / 32;
/** The number of recent requests that are remembered. Replies to older requests are ignored. */
const MAX_OPEN_REQUESTS = 64;
/**
 * How long a proposal waits for voters that are writing their grants to disk. A new claim would need new writes, so
 * voters with slow disks could never catch up with a proposer that keeps starting again.
 */
const MAX_WRITE_WAIT_MS: Millis = 30_000;

const RELEASE_COPIES = 3;

/**
 * The proposer of PaxosLease for one duty. This member holds the lease while `now < heldUntil`. After `acquire`, the
 * proposer sends requests until it holds the lease, and then renews the lease until `release` is called. A lease that
 * runs out is never revived: the proposer becomes idle, and the next `acquire` obtains a higher epoch.
 *
 * Call `tick` at the time that `nextDeadline()` returns. A call to any other method may change that time.
 */
export class Proposer {
  /** What the voters reported in their latest replies. `inquire` refreshes these reports. */
  readonly reports = new VoterReports();
  readonly #options: ProposerOptions;
  #voters: readonly string[] = [];
  #leaseMs: Millis = 0;
  #extendedMs: Millis = 0;
  #grantedMs: Millis = 0;

  #stage: Stage = 'idle';
  #step = 0;
  #claim: number;
  #ballot = 0;
  #epoch = 0;
  #heldUntil: Millis = -Infinity;
  /** The lease that this member held before its agent restarted. */
  #resumed: LeaseTicket | undefined;
  #highestBallot = 0;
  #highestEpoch = 0;
  /** The wall clock minus the monotonic clock. */
  #wallOffset = 0;

  #sequence = 0;
  readonly #open = new Map<number, OpenRequest>();
  #promises = new Promises();
  #grants = new Grants();
  /** The deadline for the current ballot. If the proposer has not won the lease by then, it abandons the ballot. */
  #ballotEndsAt: Millis = 0;
  #preparedAt: Millis = 0;
  #sendAt: Millis = Infinity;
  /**
   * The time when the lease length or the list of voters last changed. Grants from before this time are ignored when
   * the next renewal is scheduled.
   */
  #changedAt: Millis = -Infinity;
  #retries = 0;
  readonly #releases = new Releases();

  constructor(options: ProposerOptions) {
    this.#options = options;
    this.#claim = this.#newClaim();
    this.configure(-Infinity, options.voters, options.leaseMs);
  }

  /** The proposer's state as of the latest method call. To decide whether this member may act, use `holds` instead. */
  get state(): 'idle' | 'acquiring' | 'holding' {
    return this.#stage === 'idle' || this.#stage === 'holding' ? this.#stage : 'acquiring';
  }

  /**
   * The time when the lease ends, with the margin for clock drift already subtracted. The value is `-Infinity` without
   * a lease.
   */
  get heldUntil(): Millis {
    return this.#heldUntil;
  }

  /** The epoch of the lease that this member holds, or 0 if this member holds no lease. */
  get epoch(): number {
    return this.#stage === 'holding' ? this.#epoch : 0;
  }

  /** The lease length that a majority has last granted to this claim, or 0. */
  get grantedMs(): Millis {
    return this.#grantedMs;
  }

  get ticket(): LeaseTicket | undefined {
    return this.#stage === 'holding' ? ticketOf(this.#epoch, this.#claim, this.#voters) : undefined;
  }

  holds(now: Millis): boolean {
    return now < this.#heldUntil;
  }

  /** True while a majority has either accepted the current proposal or is writing its grant to disk. */
  isAwaitingWrites(now: Millis): boolean {
    if (this.#stage !== 'proposing' || now - this.#preparedAt > MAX_WRITE_WAIT_MS) return false;
    return this.reports.willMajorityGrant(now, this.#epoch, this.#grants);
  }

  /** Applies a changed rule. Add or remove only one voter at a time, so that old and new majorities overlap. */
  configure(now: Millis, voters: readonly string[], leaseMs: Millis): void {
    const names = [...new Set(voters)];
    const isSameList =
      names.length === this.#voters.length && names.every((name) => this.#voters.includes(name));
    if (isSameList && leaseMs === this.#leaseMs) return;
    this.#voters = names;
    this.#leaseMs = leaseMs;
    this.reports.configure(names, leaseMs);
    this.#ballotEndsAt = now;
    this.#sendSoon(now);
  }

  /** Asks the voters who holds the lease, without competing for the lease. The answers appear in `reports`. */
  inquire(now: Millis): void {
    this.#broadcast(now, 'inquire');
  }

  /**
   * Starts to compete for the lease, unless the proposer already competes for the lease or holds the lease.
   *
   * @param wall the wall clock in milliseconds
   * @param knownEpoch the highest epoch that the caller knows from other sources, such as tags
   */
  acquire(now: Millis, wall: number, knownEpoch = 0): void {
    this.#expire(now);
    this.#wallOffset = wall - now;
    if (knownEpoch < MAX_LEASE_NUMBER) this.#highestEpoch = Math.max(this.#highestEpoch, knownEpoch);
    if (this.#stage !== 'idle') return;
    this.#retries = 0;
    this.#prepare(now);
  }

  /**
   * Continues the lease that this member held before its agent restarted. The epoch stays the same, unless another
   * member may have held the lease in the meantime.
   * @param heldForMs the minimum remaining time of the old lease, measured on a monotonic clock. If this time is 0,
   * this member holds the lease only after a majority has granted the lease again.
   */
  resume(now: Millis, wall: number, ticket: LeaseTicket, heldForMs: Millis = 0): void {
    if (this.#stage !== 'idle') return;
    this.#resumed = ticket;
    if (heldForMs <= 0) {
      this.acquire(now, wall, ticket.epoch);
      return;
    }
    this.#enter('holding');
    this.#ballot = this.#nextBallot();
    this.#epoch = ticket.epoch;
    this.#highestEpoch = Math.max(this.#highestEpoch, ticket.epoch);
    this.#heldUntil = now + Math.min(heldForMs, MAX_LEASE_MS * USABLE_LEASE_SHARE);
    this.#send(now);
  }

  /**
   * Sets the lease length for future renewals. `heldUntil` advances once a majority has granted the new length. A
   * length of 0 restores the configured length.
   */
  extend(now: Millis, leaseMs: Millis): void {
    this.#extendedMs = leaseMs;
    this.#sendSoon(now);
  }

  /**
   * Gives up the lease, or stops competing for the lease. Call this method only after the work that the lease protects
   * has stopped.
   */
  release(now: Millis): void {
    if (this.#stage === 'idle') return;
    this.#sendRelease(now);
    this.#becomeIdle();
  }

  receive(now: Millis, from: string, reply: LeaseReply): void {
    this.#expire(now);
    const request = this.#open.get(reply.sequence);
    if (request === undefined || reply.claim !== this.#claim || !this.#voters.includes(from)) return;
    this.reports.record(now, from, request.sentAt, reply);
    this.#highestBallot = Math.max(this.#highestBallot, reply.ballot);
    this.#highestEpoch = Math.max(this.#highestEpoch, reply.highestEpoch);
    if (request.step !== this.#step) return;
    // The promises may be outdated if this process was paused, because a voter may have restarted since making its
    // promise.
    if (this.#stage === 'preparing' && now - this.#preparedAt > this.#leaseMs) return;
    if (reply.vote === 'promised') this.#onPromise(now, from, reply.highestEpoch);
    else if (reply.vote === 'accepted') this.#onAccept(now, from, request);
    else this.#onRefusal(now, from, reply);
  }

  tick(now: Millis): void {
    this.#expire(now);
    this.#releases.tick(now);
    if (now < this.#sendAt) return;
    if (this.#stage === 'holding' || now < this.#ballotEndsAt || this.isAwaitingWrites(now)) {
      this.#send(now);
      return;
    }
    // Release grants that come from only a minority of the voters, because those grants would block other members. The
    // exception is a claim that was resumed after a restart. Such a claim keeps its grants, because the duty's work may
    // still be running.
    if (this.#stage === 'proposing' && this.#resumed === undefined) this.#sendRelease(now);
    this.#prepare(now);
  }

  nextDeadline(): Millis {
    const expiresAt = this.#stage === 'holding' ? this.#heldUntil : Infinity;
    return Math.min(this.#sendAt, expiresAt, this.#releases.nextDeadline);
  }

  #prepare(now: Millis): void {
    this.#enter('preparing');
    this.#promises = new Promises();
    this.#ballot = this.#nextBallot();
    this.#preparedAt = now;
    this.#ballotEndsAt = now + this.#leaseMs / 2;
    this.#send(now);
  }

  #onPromise(now: Millis, voter: string, highestEpoch: number): void {
    this.#promises.add(voter, highestEpoch);
    const newEpoch = Math.max(Math.floor(now + this.#wallOffset), this.#highestEpoch + 1);
    const keptEpoch = resumableEpoch(this.#resumed, this.#voters);
    const epoch = this.#promises.epoch(this.#voters.length, keptEpoch, newEpoch, this.#retries);
    if (epoch === undefined) return;
    this.#epoch = epoch;
    this.#enter('proposing');
    this.#ballotEndsAt = now + this.#leaseMs / 2;
    this.#send(now);
  }

  #onAccept(now: Millis, voter: string, { sentAt, leaseMs }: OpenRequest): void {
    this.#grants.add(voter, sentAt, leaseMs);
    const grantedUntil = this.#grants.until(this.#voters);
    if (grantedUntil <= now) return;
    this.#stage = 'holding';
    const isGranted = leaseMs === this.#lengthMs && grantedUntil >= sentAt + leaseMs * USABLE_LEASE_SHARE;
    if (isGranted || this.#grantedMs === 0) this.#grantedMs = leaseMs;
    this.#heldUntil = Math.max(this.#heldUntil, grantedUntil);
    const renewedAt = this.#grants.renewedAt(this.#voters);
    if (renewedAt <= this.#changedAt) return;
    this.#sendAt = Math.max(this.#sendAt, renewedAt + this.#leaseMs / RENEWALS_PER_LEASE);
  }

  #onRefusal(now: Millis, voter: string, { vote, ballot }: LeaseReply): void {
    if (this.#stage === 'holding') {
      // The holder can use a higher ballot without new promises, because no other member can hold the lease now.
      if (vote === 'outbid' && ballot >= this.#ballot) this.#ballot = this.#nextBallot();
    } else if (
      this.#stage === 'preparing' ? vote === 'outbid' : vote !== 'unavailable' && this.#promises.has(voter)
    ) {
      this.#ballotEndsAt = Math.min(this.#ballotEndsAt, now);
      // A proposer's first ballot is usually too low, because the proposer has not received any reply from the voters
      // yet.
      if (this.#retries === 1) this.#sendAt = now;
    } else if (this.#stage === 'preparing') {
      const vacantAt = this.reports.vacantAt(now);
      if (vacantAt > now) this.#sendAt = Math.min(this.#sendAt, vacantAt);
    }
  }

  /** Sends the request of the current stage, and schedules its retransmission. */
  #send(now: Millis): void {
    this.#broadcast(now, this.#stage === 'preparing' ? 'prepare' : 'propose');
    // Voters do not answer a proposal before it is on disk, but they answer these two requests at once. An inquiry
    // shows whether they are writing. A renewal of the previous length keeps the lease while they store a longer one.
    if (this.#stage === 'proposing') this.#broadcast(now, 'inquire');
    else if (this.#grantedMs > 0 && this.#grantedMs < this.#lengthMs)
      this.#broadcast(now, 'propose', this.#grantedMs);
    let delayMs = this.#leaseMs * RETRY_SHARE;
    if (this.#stage === 'preparing') {
      // A random, growing backoff keeps competing proposers from outbidding each other indefinitely.
      this.#retries += 1;
      delayMs *= Math.min(this.#retries, 4) * (0.5 + this.#options.random.float());
    }
    this.#sendAt = now + delayMs;
  }

  #sendSoon(now: Millis): void {
    this.#changedAt = now;
    if (this.#stage !== 'idle') this.#sendAt = now;
    if (this.holds(now)) this.#send(now);
  }

  #broadcast(now: Millis, type: LeaseRequest['type'], leaseMs = this.#lengthMs): void {
    const request = this.#request(type, leaseMs);
    const step = type === 'inquire' ? undefined : this.#step;
    this.#open.set(request.sequence, { sentAt: now, leaseMs: request.leaseMs, step });
    this.#open.delete(request.sequence - MAX_OPEN_REQUESTS);
    this.#sendToVoters(request);
  }

  #sendToVoters(request: LeaseRequest): void {
    for (const voter of this.#voters) this.#options.send(voter, request);
  }

  get #lengthMs(): Millis {
    return Math.min(Math.floor(Math.max(this.#leaseMs, this.#extendedMs)), MAX_LEASE_MS);
  }

  #request(type: LeaseRequest['type'], leaseMs = 0): LeaseRequest {
    this.#sequence += 1;
    return {
      type,
      duty: this.#options.duty,
      claim: this.#claim,
      replaces: this.#resumed?.claim ?? 0,
      sequence: this.#sequence,
      ballot: this.#ballot,
      epoch: type === 'propose' ? this.#epoch : 0,
      leaseMs: type === 'propose' ? leaseMs : 0,
    };
  }

  /**
   * Ends the current claim. The next claim gets a new ID, so that a delayed release message cannot end the next lease.
   */
  #sendRelease(now: Millis): void {
    const request = this.#request('release');
    this.#releases.begin(now, this.#leaseMs * RETRY_SHARE, () => this.#sendToVoters(request));
    this.#endClaim();
  }

  /** Becomes idle if the lease has expired. No release is sent, because the duty's work may still be running. */
  #expire(now: Millis): void {
    if (this.#stage !== 'holding' || this.holds(now)) return;
    this.#endClaim();
    this.#becomeIdle();
  }

  #endClaim(): void {
    this.#claim = this.#newClaim();
    this.#resumed = undefined;
    this.#open.clear();
  }

  #becomeIdle(): void {
    this.#highestEpoch = Math.max(this.#highestEpoch, this.#epoch);
    this.#enter('idle');
    this.#heldUntil = -Infinity;
    this.#sendAt = Infinity;
    this.#extendedMs = 0;
  }

  #enter(stage: Stage): void {
    this.#stage = stage;
    this.#step += 1;
    this.#grants = new Grants();
    this.#grantedMs = 0;
  }

  #nextBallot(): number {
    this.#highestBallot += 1;
    return this.#highestBallot;
  }

  #newClaim(): number {
    return 1 + this.#options.random.below(MAX_LEASE_NUMBER);
  }
}

/** Sends the latest release several times, because a release gets no reply. */
class Releases {
  #pending:
    | { readonly send: () => void; readonly intervalMs: Millis; sendAt: Millis; copiesLeft: number }
    | undefined;

  get nextDeadline(): Millis {
    return this.#pending?.sendAt ?? Infinity;
  }

  begin(now: Millis, intervalMs: Millis, send: () => void): void {
    this.#pending = { send, intervalMs, sendAt: now, copiesLeft: RELEASE_COPIES };
    this.tick(now);
  }

  tick(now: Millis): void {
    const pending = this.#pending;
    if (pending === undefined || now < pending.sendAt) return;
    pending.send();
    pending.sendAt = now + pending.intervalMs;
    pending.copiesLeft -= 1;
    if (pending.copiesLeft === 0) this.#pending = undefined;
  }
}
