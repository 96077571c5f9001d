import { isFailure, isResult, type TargetRecord, type TargetState } from '../../../api/jobs.ts';
import type { DeadlineSlot } from '../../../base/deadlines.ts';
import { isUnsupported } from '../../../base/direct.ts';
import { CodedError } from '../../../base/errors.ts';
import type { Millis } from '../../../base/machine.ts';
import { isUndelivered } from '../link.ts';
import { type DrainPeers, isBefore, isGuarded, type MemberState, type Term } from '../messages.ts';
import { isConflict } from '../target/admission.ts';
import type { SessionContext } from './context.ts';
import { obstacleOf } from './parts.ts';
import { hasForgottenSuccess } from './resume.ts';
import { isUntouched, recordFrom } from './saved-run.ts';
import { lostAt, releasedAt } from './silence.ts';
import { forgottenRecord, isReset, mayHaveForgotten } from './store-ids.ts';

const RETRY_MS = 1_000;
/**
 * How long the coordinator retries a `job-start` that cannot be delivered although the target is alive. The target's
 * agent may be restarting.
 */
export const MAX_DELIVERY_MS = 5_000;
/** The coordinator gives up on a target after this many `job-start` requests that were possibly lost in transit. */
const MAX_LOST_STARTS = 3;

/**
 * - `recovering`: the run has been taken over, and the target has not been asked for its state yet.
 * - `reserved`: the target has a slot in the `-batch` window, and waits until the ledger records the reservation.
 * - `in-doubt`: a `job-start` may have arrived or may still arrive. Only the target's reply to a request with a later
 *   term shows whether the job has started.
 * - `following`: the target has accepted the job, and has no result yet.
 */
export type Phase = 'recovering' | 'waiting' | 'reserved' | 'starting' | 'in-doubt' | 'following' | 'done';

/** The coordinator's exchange with one target. A session has at most one open request. */
export class TargetSession {
  readonly node: string;
  phase: Phase = 'waiting';
  record: TargetRecord;
  /** Set while the target may be running the job but does not answer. The target keeps its slot until this time. */
  lostUntil: Millis | undefined;
  /** True once the target has answered a request of this coordinator. */
  hasAnswered = false;
  /** A failure from an earlier round. That failure remains the target's result unless the job starts again. */
  earlier: TargetRecord | undefined;
  readonly #context: SessionContext<TargetSession>;
  readonly #timer: DeadlineSlot;
  #peers: DrainPeers | undefined;
  #isBusy = false;
  /** The term of the last `job-start`. */
  #startTerm: Term | undefined;
  #lostStarts = 0;
  #abortSent: 'stop' | 'kill' | undefined;
  #revision = 0;
  #reportedState: TargetState = 'starting';
  /** The newest `job-report` that arrived before the reply to `job-start`. The report is applied together with that reply. */
  #overtaking: MemberState | undefined;
  #failingSince: Millis | undefined;
  #activeUntil: Millis | undefined;

  constructor(context: SessionContext<TargetSession>, record: TargetRecord) {
    this.#context = context;
    this.node = record.node;
    this.record = record;
    this.#timer = context.deadlines.slot(() => this.wake());
  }

  /**
   * True if this coordinator has not tried to start the target. If the job is running there, an earlier coordinator
   * started the job.
   */
  get isInherited(): boolean {
    return this.#startTerm === undefined;
  }

  /**
   * Sends the current term to the target, which then rejects earlier coordinators, and reads the target's state. If the
   * target does not answer, the session relies on `known`.
   */
  recover(known: TargetRecord): void {
    if (!isResult(known.state) && known.state !== 'waiting') this.#reportedState = known.state;
    this.#set('recovering', known);
    this.wake();
  }

  reserve(): void {
    this.#set('reserved', { node: this.node, state: 'starting' });
  }

  /** Puts the target back in the queue. The caller must be certain that the target has not started the job. */
  requeue(): void {
    this.#set('waiting', { node: this.node, state: 'waiting' });
  }

  start(peers: DrainPeers | undefined): void {
    this.#peers = peers;
    this.#failingSince = undefined;
    this.#set('starting', this.record);
    this.wake();
  }

  /**
   * Ends the session without starting the job. The caller must be certain that the job has not run on the target in
   * this round.
   */
  skip({ state, reason }: Pick<TargetRecord, 'state' | 'reason'>): void {
    const { earlier, node } = this;
    if (earlier === undefined) this.#set('done', { node, state, ...(reason !== undefined && { reason }) });
    else this.#set('done', { ...earlier, reason: `the job was not repeated: ${reason ?? state}` });
  }

  report(now: Millis, state: MemberState): void {
    if (this.phase !== 'following') {
      if (this.phase !== 'done' && state.revision >= (this.#overtaking?.revision ?? 0))
        this.#overtaking = state;
    } else if (state.revision > this.#revision && state.record !== undefined) this.#follow(now, state);
  }

  /** Stops all requests, because the run has ended. */
  close(): void {
    this.#timer.cancel();
  }

  /** Sends the next request as soon as the run has a free connection. */
  wake(): void {
    this.#timer.cancel();
    this.#context.requests.add(this.#send);
  }

  readonly #send = (): void => {
    if (this.#isBusy) return;
    if (this.phase === 'starting') this.#sendStart();
    else if (this.phase === 'following') this.#sendPoll();
    else if (this.phase === 'recovering' || this.phase === 'in-doubt') this.#sendFence();
  };

  #sendStart(): void {
    const { run, input = '', requests, parts } = this.#context;
    const { overwrite } = this.#context.initial;
    const stop = this.#context.stop();
    const skipped = stop && { state: 'not-started' as const, ...stop };
    const obstacle = skipped ?? obstacleOf(parts.member(this.node), run.plan.request.job);
    if (obstacle !== undefined) {
      this.skip(obstacle);
      return;
    }
    const term = this.#context.term();
    this.#startTerm = term;
    this.#isBusy = true;
    const options = { ...(this.#peers && { peers: this.#peers }), ...(overwrite && { overwrite }) };
    requests.send(this.node, 'job-start', { run, term, input, ...options }, (now, reply) => {
      if (!this.#settle(now, reply)) return;
      if (reply instanceof CodedError && isUndelivered(reply)) this.#undelivered(now, reply);
      else if (
        reply instanceof CodedError ||
        reply.record === undefined ||
        isBefore(term, reply.term ?? term)
      ) {
        this.#lostStarts += 1;
        this.#reportedState = 'starting';
        this.#set('in-doubt', this.record);
        this.wake();
      } else {
        if (isGuarded(run) && isConflict(reply.record))
          this.#context.fail(`the run stopped because ${this.node} is busy: ${reply.record.reason}`);
        this.#follow(now, reply);
      }
    });
  }

  #undelivered(now: Millis, error: CodedError): void {
    const { code, message } = error;
    if (isUnsupported(error) || code === 'ERR_DIRECT_LIMIT') this.skip({ state: 'refused', reason: message });
    else if (now - (this.#failingSince ?? now) < MAX_DELIVERY_MS) this.#timer.set(now + RETRY_MS);
    else this.skip({ state: 'unreachable', reason: message });
  }

  #sendFence(): void {
    const { run, requests } = this.#context;
    if (this.#startTerm !== undefined) this.#context.invalidate(this.#startTerm);
    const term = this.#context.term();
    this.#isBusy = true;
    requests.send(this.node, 'job-store', { id: run.plan.request.id, term, run }, (now, reply) => {
      if (!this.#settle(now, reply instanceof CodedError ? reply : reply.state)) return;
      if (!(reply instanceof CodedError)) this.#context.recall(reply);
      if (reply instanceof CodedError) this.#unfenced(now, reply);
      else if (reply.state.record !== undefined && !isUntouched(reply.state.record.state)) {
        const record = recordFrom(this.node, reply.state.record);
        if (hasForgottenSuccess(record, this.record)) this.#resume(this.record);
        else if (this.#isRepeated(record)) this.#resume(record);
        else this.#follow(now, reply.state);
      } else if (mayHaveForgotten(this.#context, this, reply.state)) this.#forgotten();
      else this.#resume(this.record);
    });
  }

  #unfenced(now: Millis, error: CodedError): void {
    const { state, round } = this.record;
    const isSettled = isResult(state) && (state !== 'unknown' || round !== undefined);
    const isSerf = this.#context.parts.member(this.node)?.isReeve === false;
    const cannotHaveStarted = (isSerf || isUnsupported(error)) && !this.hasStarted;
    if (this.phase === 'recovering' && (state === 'waiting' || isSettled || cannotHaveStarted)) {
      this.#resume(this.record);
      return;
    }
    this.#set('in-doubt', this.record, this.lostUntil);
    this.#silent(now, error);
  }

  /**
   * Handles a target that is certainly not running the job. The target keeps the result in `known` if that result is
   * final in this round. Otherwise the target is queued again, unless too many start requests were lost.
   */
  #resume(known: TargetRecord): void {
    const hasResult = known.state === 'succeeded' || isFailure(known.state);
    const isDoubt = known.state === 'unknown' && known.round === undefined;
    if (hasResult && !isDoubt && !this.#isRepeated(known)) {
      this.#set('done', known);
      return;
    }
    if (hasResult && !isDoubt) this.earlier = known;
    if (this.#lostStarts < MAX_LOST_STARTS) this.requeue();
    else
      this.skip({ state: 'unreachable', reason: `${MAX_LOST_STARTS} requests to start the job were lost` });
  }

  #sendPoll(): void {
    const { run, requests } = this.#context;
    const { id } = run.plan.request;
    // A target that has not started the job may have lost an earlier abort in a crash.
    const mayStillStart = this.#reportedState === 'starting' || this.#reportedState === 'draining';
    const abort = this.#abortDue() ?? (mayStillStart ? this.#abortSent : undefined);
    const revision = this.#revision;
    const settled = (now: Millis, reply: MemberState | CodedError): void => {
      if (!this.#settle(now, reply)) return;
      if (this.phase !== 'following') this.wake();
      else if (reply instanceof CodedError) this.#silent(now, reply);
      else {
        // A target refuses an abort if the target has stored a later term of this coordinator in the meantime.
        if (abort !== undefined && !isBefore(term, reply.term ?? term)) this.#abortSent = abort;
        if (revision === this.#revision || reply.revision > this.#revision) this.#follow(now, reply);
        else this.#schedulePoll(now);
      }
    };
    const term = this.#context.term();
    this.#isBusy = true;
    if (abort !== undefined)
      requests.send(this.node, 'job-abort', { id, term, kill: abort === 'kill' }, settled);
    else
      requests.send(this.node, 'job-read', { id, want: [] }, (now, reply) =>
        settled(now, reply instanceof CodedError ? reply : reply.state),
      );
  }

  /** Applies the state of a target that has answered `job-start`. */
  #follow(now: Millis, reply: MemberState): void {
    const state =
      this.#overtaking?.record && this.#overtaking.revision > reply.revision ? this.#overtaking : reply;
    this.#overtaking = undefined;
    this.#failingSince = undefined;
    if (
      state.record === undefined ||
      (this.phase === 'following' && isReset(this.#context.run, this.node, state))
    ) {
      this.#forgotten();
      return;
    }
    const record = recordFrom(this.node, state.record);
    const isNew =
      this.phase !== 'following' || state.revision !== this.#revision || this.lostUntil !== undefined;
    this.#revision = state.revision;
    this.#reportedState = record.state;
    this.#activeUntil = state.remainingMs === undefined ? undefined : now + state.remainingMs;
    if (state.output !== undefined) this.#context.keepOutput(this.node, state.output);
    if (isUntouched(record.state) && this.earlier !== undefined) this.skip(record);
    else if (isNew || isResult(record.state)) {
      if (isResult(record.state)) this.earlier = this.#isRepeated(record) ? record : undefined;
      this.#set(isResult(record.state) ? 'done' : 'following', record);
    }
    if (this.phase === 'following') this.#schedulePoll(now);
  }

  #schedulePoll(now: Millis): void {
    this.#timer.set(this.#abortDue() === undefined ? now + this.#context.pollIntervalMs() : now);
  }

  /** Handles a failed request to a target that may be running the job. */
  #silent(now: Millis, error: CodedError): void {
    const member = this.#context.parts.member(this.node);
    const since = this.#failingSince ?? now;
    const silence = { since, member, state: this.#reportedState, activeUntil: this.#activeUntil };
    this.#timer.set(now + Math.max(RETRY_MS, this.#context.pollIntervalMs() / 2));
    if (this.lostUntil === undefined && now < lostAt(silence)) return;
    const until = releasedAt(silence);
    const lostUntil = until <= now ? Number.NEGATIVE_INFINITY : until;
    if (lostUntil === this.lostUntil) return;
    // Remove `round`, because that field marks a result that the target itself reported. If a later coordinator finds
    // `unknown` without `round`, that coordinator assumes that the job may still be running.
    const { round: _round, ...last } = this.record;
    const reason = `the member does not answer, so the job may have run or may still be running. ${error.message}`;
    this.#set(this.phase, { ...last, state: 'unknown', reason }, lostUntil);
  }

  /** Handles a target that has lost its record of the run. Only `-retry-failed` may repeat the job there. */
  #forgotten(): void {
    const { run, initial, isRestored } = this.#context;
    const isRetry = initial.isRetry === true && this.isInherited && !isRestored();
    const record = forgottenRecord(this.record, run.plan.request.round, isRetry);
    if (isRetry) this.#resume(record);
    else this.#set('done', record);
  }

  /** Does the bookkeeping for the outcome of any request. Returns false if the outcome must be ignored. */
  #settle(now: Millis, reply: MemberState | CodedError): boolean {
    const isError = reply instanceof CodedError;
    this.#isBusy = false;
    this.#failingSince = isError ? (this.#failingSince ?? now) : undefined;
    this.hasAnswered ||= !isError;
    return this.#context.continuesAfter(now, isError ? undefined : reply.term);
  }

  #abortDue(): 'stop' | 'kill' | undefined {
    const stop = this.#context.stop();
    const wanted = stop && (stop.kill ? 'kill' : 'stop');
    return wanted === this.#abortSent ? undefined : wanted;
  }

  get hasStarted(): boolean {
    return ['running', 'rebooting', 'checking', 'returning'].includes(this.#reportedState);
  }

  /** True if the record is a failure from an earlier round, so that the current round must run the job again. */
  #isRepeated({ state, round = 1 }: TargetRecord): boolean {
    return isFailure(state) && round < this.#context.run.plan.request.round;
  }

  #set(phase: Phase, record: TargetRecord, lostUntil?: Millis): void {
    if (phase === 'done' || phase === 'waiting') this.#timer.cancel();
    this.phase = phase;
    this.record = record;
    this.lostUntil = lostUntil;
    this.#context.changed(this);
  }
}

/** A target that waits to repeat the job keeps the failure of the earlier round on disk. */
export const savedRecord = ({ phase, earlier, record }: TargetSession): TargetRecord =>
  phase === 'waiting' ? (earlier ?? record) : record;
