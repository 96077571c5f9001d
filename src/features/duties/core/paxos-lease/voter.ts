import type { Millis } from '../../../../base/machine.ts';
import { type LeaseReply, type LeaseRequest, MAX_LEASE_MS, MAX_LEASE_NUMBER, type Vote } from './messages.ts';

/** The maximum number of duties for which a voter stores votes. */
export const MAX_VOTER_DUTIES = 256;
/**
 * The voter saves a ballot limit that is this much higher than the ballot that the voter has promised. Later promises
 * up to that limit need no disk write.
 */
const BALLOT_RESERVE = 1_000;
/** The maximum number of members whose votes on one duty wait for the disk. Further members are refused. */
export const MAX_WAITING_MEMBERS = 64;

/** What a voter must remember about one duty across a restart. */
export interface SavedVote {
  readonly duty: string;
  /** An upper bound on the ballots that this voter has promised. */
  readonly ballotLimit: number;
  readonly highestEpoch: number;
  /** The member to which this voter most recently granted the lease, or an empty string. */
  readonly holder: string;
  readonly claim: number;
  readonly epoch: number;
  /** An upper bound on the remaining time of the holder's lease. */
  readonly leaseMs: Millis;
  /** Only in a planned restart: the longest renewal of this grant that the record on disk covers. */
  readonly durableMs?: Millis | undefined;
}

export interface VoterState {
  readonly votes: readonly SavedVote[];
  /** The highest epoch among all duties whose records were evicted. */
  readonly evictedEpoch: number;
}

/** The requests that a record on disk covers: promises up to `ballotLimit`, and the current grant up to `leaseMs`. */
interface Coverage {
  ballotLimit: number;
  leaseMs: Millis;
}

interface DutyRecord {
  /** The record that the next write stores. */
  saved: SavedVote;
  /** What the disk covers, whichever of the unfinished or failed writes has reached it. */
  durable: Coverage;
  /** What the disk will cover if the current write succeeds. */
  writing: Coverage | undefined;
  /** The latest request of each member that was granted in memory, and whose reply waits for the disk. */
  readonly waiting: Map<string, LeaseRequest>;
  promisedBallot: number;
  promisedClaim: number;
  /** The time when the lease of `saved.holder` ends. */
  expiresAt: Millis;
  /**
   * The most recently released claim. If a delayed renewal of this claim arrives, the renewal must not restart the
   * lease.
   */
  releasedClaim: number;
  votedAt: Millis;
}

export interface VoterOptions {
  /** The time when the agent started. Any previous agent process of this member must have stopped voting by that time. */
  readonly startedAt: Millis;
  /** The most recently saved state, or undefined if that state has been lost. */
  readonly state: VoterState | undefined;
  /**
   * Begins to write `durableState`, as it is now or at a later time. The caller must call `endSave` when the write has
   * ended, but not during this call.
   */
  readonly save: () => void;
  readonly reply: (to: string, reply: Omit<LeaseReply, 'cannotSave'>) => void;
}

/**
 * The acceptor of PaxosLease, for any number of duties. The voter grants each lease to one claim at a time. A lease
 * ends early only if that claim is released. The voter needs no timers, because it checks for expiry when a request
 * arrives.
 *
 * A vote takes effect in memory at once, which can only make the voter refuse other claims. The reply waits until the
 * disk covers the vote, and is then no different from a reply that the network has delayed.
 */
export class Voter {
  readonly #records = new Map<string, DutyRecord>();
  readonly #options: VoterOptions;
  readonly #abstainsUntil: Millis;
  #evictedEpoch: number;
  #isSaving = false;
  /** True if another write must follow the current write. */
  #hasChanged = false;
  #hasSaveFailed = false;

  constructor(options: VoterOptions) {
    const { startedAt, state } = options;
    this.#options = options;
    this.#abstainsUntil = state === undefined ? startedAt + MAX_LEASE_MS : startedAt;
    this.#evictedEpoch = state?.evictedEpoch ?? 0;
    // Renewals are not saved, so assume that each lease was renewed just before the restart.
    for (const saved of state?.votes ?? []) this.#records.set(saved.duty, recordOf(saved, startedAt));
  }

  /** Returns the state for the disk, or undefined while this voter abstains. */
  durableState(now: Millis): VoterState | undefined {
    if (now < this.#abstainsUntil) return undefined;
    return { votes: [...this.#records.values()].map(({ saved }) => saved), evictedEpoch: this.#evictedEpoch };
  }

  /**
   * Returns the state that this agent needs after a planned restart. Returns undefined if this voter started without
   * saved state and does not yet know which leases it has granted.
   */
  restartState(now: Millis): VoterState | undefined {
    if (now < this.#abstainsUntil) return undefined;
    // The voter grants no renewals after this point, so this state can hold the exact remaining time of each lease. The
    // state file holds only an upper bound.
    const votes = [...this.#records.values()].map(({ saved, expiresAt, durable }) => ({
      ...saved,
      durableMs: durable.leaseMs,
      leaseMs: Math.min(saved.leaseMs, Math.max(0, Math.ceil(expiresAt - now))),
    }));
    return { votes, evictedEpoch: this.#evictedEpoch };
  }

  /** Handles a request from the member `from`. A `release` gets no reply. */
  receive(now: Millis, from: string, request: LeaseRequest): void {
    const record = this.#records.get(request.duty) ?? this.#newRecord(request.duty, now);
    if (request.type === 'release') {
      record.releasedClaim = request.claim;
      if (isFromHolder(record.saved, from, request)) record.expiresAt = Math.min(record.expiresAt, now);
      return;
    }
    const before = record.saved;
    const vote = this.#vote(now, from, request, record);
    const mustWait = (vote === 'promised' || vote === 'accepted') && !covers(record, request, record.durable);
    if (record.saved !== before || (mustWait && !covers(record, request, record.writing)))
      this.#hasChanged = true;
    if (!mustWait) this.#reply(now, from, request, record, vote);
    else if (record.waiting.size < MAX_WAITING_MEMBERS || record.waiting.has(from))
      record.waiting.set(from, request);
    else this.#reply(now, from, request, record, 'unavailable');
    if (this.#hasChanged) this.#save();
  }

  /** Sends the replies that have waited for the write. If the write has failed, they are refusals. */
  endSave(now: Millis, isSaved: boolean): void {
    this.#isSaving = false;
    this.#hasSaveFailed = !isSaved;
    for (const record of this.#records.values()) {
      if (isSaved) record.durable = record.writing ?? record.durable;
      record.writing = undefined;
      for (const [from, request] of record.waiting) {
        const isCovered = covers(record, request, record.durable);
        if (!isCovered && isSaved && this.#hasChanged) continue;
        record.waiting.delete(from);
        const granted = request.type === 'prepare' ? 'promised' : 'accepted';
        if (isCovered || !isSaved)
          this.#reply(now, from, request, record, isCovered ? granted : 'unavailable');
      }
    }
    if (this.#hasChanged) this.#save();
  }

  #reply(now: Millis, to: string, request: LeaseRequest, record: DutyRecord, vote: Vote): void {
    const { type, duty, claim, sequence } = request;
    const { saved, expiresAt } = record;
    const isRunning = now < expiresAt;
    const remainingMs = Math.ceil(Math.max(expiresAt, this.#abstainsUntil, now) - now);
    this.#options.reply(to, {
      vote,
      duty,
      claim,
      sequence,
      ballot: record.promisedBallot,
      highestEpoch: saved.highestEpoch,
      holder: isRunning ? saved.holder : '',
      epoch: isRunning ? saved.epoch : 0,
      remainingMs: Math.min(remainingMs, MAX_LEASE_MS),
      isReserved: type === 'inquire' && isRunning && claim === saved.claim && !this.#hasSaveFailed,
    });
  }

  // biome-ignore lint/complexity/noExcessiveCognitiveComplexity: the Paxos acceptor's rules are safe only as a whole
  #vote(now: Millis, from: string, request: LeaseRequest, record: DutyRecord): Vote {
    if (now < this.#abstainsUntil) return 'abstaining';
    const { type, claim, ballot } = request;
    const { saved, promisedBallot } = record;
    const isRunning = now < record.expiresAt;
    if (type === 'inquire') return isRunning ? 'held' : 'free';
    // While one claim holds the lease, the voter makes no promises to other claims. Other claims therefore cannot
    // disturb the holder's renewals.
    if (isRunning && !isFromHolder(saved, from, request)) return 'held';
    const isRenewal = isRunning && type === 'propose' && isGrantOf(saved, request);
    const isHighest =
      ballot > promisedBallot || (ballot === promisedBallot && claim === record.promisedClaim);
    if (claim === record.releasedClaim || !(isHighest || isRenewal)) return 'outbid';

    let next = type === 'propose' ? withGrant(record, now, from, request) : saved;
    if (ballot > saved.ballotLimit) {
      next = { ...next, ballotLimit: Math.min(ballot + BALLOT_RESERVE, MAX_LEASE_NUMBER) };
    }
    if (!this.#admit(now, record)) return 'unavailable';
    record.saved = next;
    if (type === 'propose') {
      // A renewal relies on the ballot of the grant that it renews, so it never waits for a higher ballot limit.
      const isSameGrant = isRenewal || (isGrantOf(saved, request) && ballot <= record.durable.ballotLimit);
      for (const coverage of [record.durable, record.writing])
        if (coverage !== undefined)
          coverage.leaseMs = isSameGrant ? Math.min(coverage.leaseMs, next.leaseMs) : 0;
    }
    record.votedAt = now;
    if (isHighest) {
      record.promisedBallot = ballot;
      record.promisedClaim = claim;
    }
    if (type === 'prepare') return 'promised';
    // Never shorten the lease, because the holder may still rely on an earlier, longer grant.
    record.expiresAt = Math.max(record.expiresAt, now + request.leaseMs);
    return 'accepted';
  }

  #newRecord(duty: string, now: Millis): DutyRecord {
    const highestEpoch = this.#evictedEpoch;
    return recordOf({ duty, ballotLimit: 0, highestEpoch, holder: '', claim: 0, epoch: 0, leaseMs: 0 }, now);
  }

  #save(): void {
    if (this.#isSaving) return;
    this.#isSaving = true;
    this.#hasChanged = false;
    for (const record of this.#records.values())
      record.writing = { ballotLimit: record.saved.ballotLimit, leaseMs: record.saved.leaseMs };
    this.#options.save();
  }

  /** Adds a record to the table, unless the record is already there. Returns false if the table is full. */
  #admit(now: Millis, record: DutyRecord): boolean {
    const { duty } = record.saved;
    if (!this.#records.has(duty) && this.#records.size >= MAX_VOTER_DUTIES && !this.#evictOne(now))
      return false;
    this.#records.set(duty, record);
    return true;
  }

  /** Evicts a record whose lease and promise have both expired. Returns false if no such record exists. */
  #evictOne(now: Millis): boolean {
    for (const [duty, { votedAt, saved }] of this.#records) {
      if (now - votedAt < MAX_LEASE_MS) continue;
      this.#evictedEpoch = Math.max(this.#evictedEpoch, saved.highestEpoch);
      return this.#records.delete(duty);
    }
    return false;
  }
}

function recordOf({ durableMs, ...saved }: SavedVote, now: Millis): DutyRecord {
  return {
    saved: { ...saved, leaseMs: Math.max(saved.leaseMs, durableMs ?? 0) },
    // Every ballot that this process promises is above the limit, and therefore needs a write.
    durable: { ballotLimit: 0, leaseMs: durableMs ?? saved.leaseMs },
    writing: undefined,
    waiting: new Map(),
    promisedBallot: saved.ballotLimit,
    promisedClaim: 0,
    expiresAt: now + saved.leaseMs,
    releasedClaim: 0,
    votedAt: now,
  };
}

/** True if the voter would keep its promise or grant for the request after a crash that leaves `coverage` on disk. */
function covers({ saved }: DutyRecord, request: LeaseRequest, coverage: Coverage | undefined): boolean {
  if (coverage === undefined) return false;
  if (request.type === 'prepare') return request.ballot <= coverage.ballotLimit;
  return isGrantOf(saved, request) && request.leaseMs <= coverage.leaseMs;
}

function isGrantOf(saved: SavedVote, { claim, epoch }: LeaseRequest): boolean {
  return claim === saved.claim && epoch === saved.epoch;
}

/**
 * True if the request comes from the claim that last held the lease. Also true if the holder has restarted and the
 * request comes from the holder's replacement claim.
 */
function isFromHolder(saved: SavedVote, from: string, { claim, replaces }: LeaseRequest): boolean {
  return from === saved.holder && (claim === saved.claim || replaces === saved.claim);
}

/** Returns the vote to save after accepting a proposal. Returns the existing object if nothing needs to be written. */
function withGrant(record: DutyRecord, now: Millis, holder: string, request: LeaseRequest): SavedVote {
  const { saved, expiresAt } = record;
  const { claim, epoch } = request;
  const leaseMs = expiresAt > now + request.leaseMs ? saved.leaseMs : request.leaseMs;
  const isSame = holder === saved.holder && isGrantOf(saved, request);
  if (isSame && leaseMs === saved.leaseMs) return saved;
  return { ...saved, highestEpoch: Math.max(saved.highestEpoch, epoch), holder, claim, epoch, leaseMs };
}
