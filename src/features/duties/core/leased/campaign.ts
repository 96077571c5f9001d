import type { Millis } from '../../../../base/machine.ts';
import type { Duty } from '../duty.ts';
import { whyNoQuorum } from '../quorum.ts';
import type { LeaseTransport, OwnLease } from './own-lease.ts';
import { BEATS_PER_LEASE } from './signals.ts';
import { Succession } from './succession.ts';
import type { Situation } from './tenure.ts';

const NEVER: Millis = Number.POSITIVE_INFINITY;
/** How long a candidate keeps asking the owner for a handover. An owner that is restarting answers within this time. */
const MAX_REQUEST_MS: Millis = 15_000;
/**
 * The minimum interval between two handover requests from the preferred candidate. Applies only with `sticky: false`.
 * The interval limits flapping if that candidate cannot keep the duty.
 */
const PREEMPT_INTERVAL_MS: Millis = 30_000;
/**
 * How long other candidates wait for the successor that the owner named. This wait applies only to duties with a `rank`
 * command, and is longer than the timeout of that command.
 */
const MAX_SUCCESSOR_WAIT_MS: Millis = 12_000;

/**
 * The rules for a candidate that does not hold the lease. The candidate waits for a vacancy, or asks the owner for a
 * handover.
 */
export class Campaign {
  readonly succession = new Succession();
  readonly #duty: Duty;
  readonly #lease: OwnLease;
  readonly #send: LeaseTransport['signal'];
  /** The time when this node stops asking the voters for the lease, so that the next candidate gets its turn. */
  #turnEndsAt: Millis = 0;
  #request: { readonly endsAt: Millis; sendAt: Millis; target?: string } | undefined;
  #preemptAt: Millis = 0;
  /** The time when this node first saw that the duty is vacant. */
  #openSince = NEVER;
  #why = '';
  /** True if this node periodically asks the voters which member holds the lease. */
  isInquiring = false;
  /** True if this node made its last claim because the previous owner named this node as the successor. */
  isHandover = false;
  /** The epoch of this node's last claim. */
  lastEpoch = 0;

  constructor(duty: Duty, lease: OwnLease, send: LeaseTransport['signal']) {
    this.#duty = duty;
    this.#lease = lease;
    this.#send = send;
  }

  /** True while this node waits for a handover that it has requested. */
  get isRequesting(): boolean {
    return this.#request !== undefined;
  }

  /** Starts to ask the owner for a handover. If this node cannot take over the duty, returns the reason. */
  request(situation: Situation): string | undefined {
    const { now, candidates, holders, unleased } = situation;
    const refusal = this.#obstacle(situation);
    if (refusal !== undefined) return refusal;
    if (this.isInquiring && !this.#canReachVoters(now))
      return `${candidates.self} cannot reach a majority of the voters`;
    if (holders.length === 0 && unleased[0] !== undefined)
      return `${candidates.self} receives no heartbeats from the owner ${unleased[0].name}`;
    this.#request = { endsAt: now + MAX_REQUEST_MS, sendAt: now };
    return undefined;
  }

  /** Claims the duty when it is this node's turn. Returns the time when this method must be called again. */
  run(situation: Situation, isInEffect: boolean): Millis {
    const { now, candidates, holders, unleased } = situation;
    const { proposer, terms } = this.#lease;
    const owners = [...new Set([...holders, ...unleased].map(({ name }) => name))];
    const isVacant = owners.length < this.#duty.rule.count;
    this.succession.recordQuorum(now, candidates.hasQuorum, terms.leaseMs);
    const obstacle = this.#obstacle(situation);
    const isAble = isInEffect && obstacle === undefined;
    const isGranted = holders.some(
      ({ name, phase }) => name === this.#request?.target && phase === 'releasing',
    );
    if (!isAble || (now >= (this.#request?.endsAt ?? NEVER) && !isGranted)) this.#request = undefined;
    let next = NEVER;
    const isElected = isInEffect && this.#elect(situation, isVacant);
    if (isAble && isVacant) next = this.#compete(situation, isElected);
    else {
      this.succession.reset();
      proposer?.release(now);
      if (isInEffect) this.#duty.explain(isVacant ? (obstacle ?? '') : `${owners.join(', ')} owns it`);
      if (isAble) next = this.#askForHandover(situation);
    }
    if (proposer?.state !== 'idle') return next;
    const place = candidates.all.indexOf(candidates.self);
    const isUrgent = isAble && (isVacant || this.#request !== undefined);
    const inquireAt = this.succession.inquire(now, proposer, { place, leaseMs: terms.leaseMs, isUrgent });
    this.isInquiring = inquireAt !== NEVER;
    return Math.min(next, inquireAt);
  }

  #obstacle({ candidates: { self, isFit, hasQuorum }, cluster, isInformed }: Situation): string | undefined {
    if (this.#duty.isRetired) return this.#duty.why;
    if (this.#duty.isRestarting) return `${self} is restarting`;
    if (!isFit) return this.#duty.whyIneligible(self);
    if (!hasQuorum) return whyNoQuorum(this.#duty.rule, cluster.cluster);
    if (!isInformed) return `${self} has not synchronized with the cluster yet`;
    return this.#duty.isIdle ? undefined : `${self} is still releasing the duty`;
  }

  #canReachVoters(now: Millis): boolean {
    return this.#lease.proposer?.reports.vacantAt(now) !== NEVER;
  }

  /**
   * Returns true if `rank` lets this node claim the duty. There are three such cases: the duty has no `rank` command,
   * this node won the election, or this node is the named successor and is fit.
   */
  #elect({ now, cluster, candidates, isInformed }: Situation, isVacant: boolean): boolean {
    const { proposer, terms } = this.#lease;
    const { successor = '', previous } = this.succession;
    const isReserved =
      candidates.order.includes(successor) && now - this.succession.releasedAt < MAX_SUCCESSOR_WAIT_MS;
    const goal = successor === candidates.self ? 'fitness' : 'answer';
    const isOpen = isVacant && isInformed && this.succession.vacantAt(now, terms.leaseMs, proposer) <= now;
    this.#openSince = isOpen ? Math.min(this.#openSince, now) : NEVER;
    const isReleased = previous !== candidates.self && now - this.succession.releasedAt < terms.leaseMs;
    // An old report from a voter does not prove that the lease has ended. If this node is partitioned, the owner may
    // have renewed the lease since that report.
    const confirming = terms.voters.filter(
      (voter) => (proposer?.reports.of(now, voter)?.askedAt ?? -NEVER) >= this.#openSince,
    );
    const isConfirmed = isReleased || proposer === undefined || confirming.length > terms.voters.length / 2;
    return this.#duty.elect(cluster, {
      isVacant: isOpen && isConfirmed,
      goal: isReserved ? goal : 'win',
      previous,
    });
  }

  #compete(situation: Situation, isElected: boolean): Millis {
    const { now, wall, candidates, holders, highestEpoch } = situation;
    const { proposer, terms } = this.#lease;
    if (proposer?.holds(now)) return this.#claim(now, proposer.epoch);
    if (proposer?.state === 'acquiring') {
      if (now < this.#turnEndsAt || proposer.isAwaitingWrites(now)) return this.#turnEndsAt;
      proposer.release(now);
      this.succession.reset();
    }
    const waiting = candidates.order.filter((name) => !holders.some((holder) => holder.name === name));
    const { rule, election } = this.#duty;
    const place = rule.hasRank ? 0 : this.succession.placeOf(candidates.self, waiting);
    const turnAt = this.succession.turnAt(now, place, terms.leaseMs, proposer);
    if (turnAt > now) {
      this.#duty.explain(this.#whyWaiting(now));
      return turnAt;
    }
    if (!isElected) {
      this.#duty.explain(election.why);
      return NEVER;
    }
    this.isHandover = this.succession.successor === candidates.self;
    const chosen = rule.hasRank ? election.why : 'it had no owner';
    this.#why = this.isHandover ? 'the previous owner handed it over' : chosen;
    if (this.isHandover && this.#request !== undefined && this.#duty.rule.sticky)
      this.#why = 'moved manually';
    if (proposer === undefined) return this.#claim(now, Math.max(Math.floor(wall), highestEpoch + 1));
    proposer.acquire(now, wall, highestEpoch);
    this.#turnEndsAt = now + terms.leaseMs;
    this.#duty.explain('asking the voters for the lease');
    return this.#turnEndsAt;
  }

  #whyWaiting(now: Millis): string {
    if (!this.#canReachVoters(now)) return 'a majority of the voters does not answer';
    const reports = this.#lease.proposer?.reports;
    const holder = reports?.runningLease(now)?.holder;
    if (holder !== undefined) return `waiting for the lease of ${holder} to end`;
    return (reports?.vacantAt(now) ?? now) > now
      ? 'waiting for voters that have just started without saved state'
      : 'waiting for its turn among the candidates';
  }

  #claim(now: Millis, epoch: number): Millis {
    this.#lease.begin(now, this.#lease.proposer === undefined ? 'heartbeats' : 'votes');
    this.#duty.enter('claiming', epoch, this.#why);
    this.#request = undefined;
    this.lastEpoch = epoch;
    this.#openSince = NEVER;
    this.succession.reset();
    return NEVER;
  }

  #askForHandover({ now, candidates, holders }: Situation): Millis {
    const { name: duty, sticky, count } = this.#duty.rule;
    const preferred = sticky ? [] : candidates.order.slice(0, count);
    // If the duty has several owners, ask the owner with the lowest epoch for the handover.
    const owner = holders.findLast(({ name, phase }) => phase === 'owning' && !preferred.includes(name));
    if (owner === undefined) return NEVER;
    if (preferred.includes(candidates.self) && now >= this.#preemptAt) {
      this.#preemptAt = now + PREEMPT_INTERVAL_MS;
      this.#request = { endsAt: now + MAX_REQUEST_MS, sendAt: now };
    }
    const request = this.#request;
    if (request === undefined || !this.#canReachVoters(now)) return NEVER;
    request.target ??= owner.name;
    // Do not redirect the request to a new owner. Otherwise two simultaneous moves could pass the duty back and forth.
    if (request.target !== owner.name) return NEVER;
    if (now >= request.sendAt) {
      this.#send(owner.name, { duty, kind: 'request', epoch: owner.epoch });
      request.sendAt = now + this.#lease.terms.leaseMs / BEATS_PER_LEASE;
    }
    return request.sendAt;
  }
}
