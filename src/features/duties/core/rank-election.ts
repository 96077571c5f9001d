import type { Millis } from '../../../base/machine.ts';
import { parseRank, type RankMessage } from './rank-messages.ts';

/**
 * How long the result of `rank` is cached. The cache ensures that this node reports the same rank to every candidate
 * that asks.
 */
const FRESH_MS: Millis = 1_000;
/** While the duty stays vacant, a new election starts this long after the previous election ended. */
const REPEAT_MS: Millis = 3_000;
/** If a candidate has sent nothing for this long, the election continues without that candidate. */
const MAX_SILENCE_MS: Millis = 5_000;
/** Replaces `MAX_SILENCE_MS` for the previous lease holder, because that member has probably failed or stopped. */
const MAX_PREVIOUS_SILENCE_MS: Millis = 500;
/**
 * How long an election waits for a candidate that keeps replying `wait`. This limit is longer than the timeout of
 * `rank`.
 */
const MAX_ELECTION_MS: Millis = 15_000;
/**
 * The longest normal gap between two updates. A longer gap means that this agent has stalled and that the collected
 * ranks are stale.
 */
const MAX_UPDATE_GAP_MS: Millis = 2_500;
/** The minimum and maximum backoff between repeated requests. */
export const MIN_RESEND_MS: Millis = 25;
const MAX_RESEND_MS: Millis = 400;

/**
 * This node's role in an election. With `abstain`, this node cannot own the duty. With `answer`, this node reports its
 * rank but must not claim the duty yet. With `fitness`, this node was chosen without an election, and runs `rank` only
 * to check that it is fit. With `win`, this node claims the duty if its rank is the highest.
 */
export type ElectionGoal = 'abstain' | 'answer' | 'fitness' | 'win';

export interface ElectionView {
  readonly self: string;
  /** True if the previous owner has released the duty or has timed out, and this node's program is not running. */
  readonly isVacant: boolean;
  readonly goal: ElectionGoal;
  /**
   * The candidates that have a `rank` command, including this node. If two ranks are equal, the candidate that is
   * earlier in this list wins.
   */
  readonly candidates: readonly string[];
  /** The member that last held the lease. */
  readonly previous?: string | undefined;
}

interface Round {
  readonly id: number;
  readonly startedAt: Millis;
  /** The rank of each candidate that has answered. The rank is undefined for a candidate that is unfit or abstains. */
  readonly answers: Map<string, string | undefined>;
  /** The time when each candidate last replied, or was first asked. */
  readonly heardAt: Map<string, Millis>;
  sendAt: Millis;
  endedAt: Millis | undefined;
}

/**
 * Chooses the owner of a vacant duty by comparing the results of the candidates' `rank` commands. There is no
 * coordinator: every candidate asks all other candidates for their ranks, and claims the duty if its own rank is the
 * highest. The election decides only which member tries to acquire the duty. The claim or the lease still prevents two
 * members from owning the duty at once.
 *
 * `rank` may have side effects, so a node runs the command only while that node sees the duty as vacant.
 */
export class RankElection {
  readonly #duty: string;
  readonly #outbox: { readonly to: string; readonly message: RankMessage }[] = [];
  #view: ElectionView = { self: '', isVacant: false, goal: 'answer', candidates: [] };
  #updatedAt: Millis = 0;
  #round: Round | undefined;
  #own: { readonly value: string | undefined; readonly at: Millis } | undefined;
  #needsRun = false;
  #why = '';

  constructor(duty: string) {
    this.#duty = duty;
  }

  /** True while the caller should run `rank`. If this value becomes false during a run, the caller must abort the run. */
  get needsRun(): boolean {
    return this.#needsRun;
  }

  /** When to call `update` again to repeat the unanswered requests. Undefined if all requests have been answered. */
  get wakeAt(): Millis | undefined {
    return this.#round?.endedAt === undefined ? this.#round?.sendAt : undefined;
  }

  /** A human-readable description of the election's progress or result. */
  get why(): string {
    return this.#why;
  }

  /** Returns the messages to send, and removes them from the queue. */
  takeMessages() {
    return this.#outbox.splice(0);
  }

  /** Records the number that `rank` printed. `value` is undefined if this node is unfit. */
  endRun(now: Millis, value: string | undefined): void {
    if (!this.#needsRun) return;
    this.#needsRun = false;
    this.#own = { value, at: now };
    if (this.#round?.answers.has(this.#view.self) === false) this.#round.answers.set(this.#view.self, value);
  }

  receive(now: Millis, from: string, { kind, round: id, value }: RankMessage): void {
    if (kind === 'request') {
      this.#outbox.push({ to: from, message: { duty: this.#duty, round: id, ...this.#answer(now) } });
      return;
    }
    const round = this.#round;
    if (round?.id !== id || !round.heardAt.has(from)) return;
    round.heardAt.set(from, now);
    if (kind !== 'wait') round.answers.set(from, kind === 'value' ? value : undefined);
  }

  /** Advances the election. Returns true if this node has won and may claim the duty. */
  update(now: Millis, view: ElectionView): boolean {
    const { isVacant, goal } = view;
    const hasStalled = now - this.#updatedAt > MAX_UPDATE_GAP_MS;
    const isOver = now >= (this.#round?.endedAt ?? Number.POSITIVE_INFINITY) + REPEAT_MS;
    if (!isVacant || goal !== this.#view.goal || hasStalled || isOver) this.#round = undefined;
    this.#view = view;
    this.#updatedAt = now;
    if (!isVacant || goal === 'abstain') {
      this.#own = undefined;
      this.#needsRun = false;
      this.#why = 'waiting to confirm that the duty has no owner';
      return false;
    }
    if (goal === 'answer') {
      this.#why = 'waiting for another candidate to take over';
      return false;
    }
    this.#round ??= this.#startRound(now);
    return this.#decide(now, this.#round);
  }

  /** Cancels the election. If `goal` is `answer`, other candidates are told to wait until this node's next update. */
  suspend(goal: 'answer' | 'abstain' = 'answer'): void {
    this.update(this.#updatedAt, { ...this.#view, isVacant: false, goal });
  }

  #startRound(now: Millis): Round {
    const { kind, value } = this.#answer(now);
    const answers = new Map(kind === 'wait' ? [] : [[this.#view.self, value]]);
    return {
      id: Math.floor(now),
      startedAt: now,
      answers,
      heardAt: new Map(),
      sendAt: now,
      endedAt: undefined,
    };
  }

  /** Returns this node's current answer, and requests a run of `rank` if there is no fresh value. */
  #answer(now: Millis): Pick<RankMessage, 'kind' | 'value'> {
    if (this.#view.goal === 'abstain') return { kind: 'abstain' };
    if (this.#own !== undefined && now - this.#own.at <= FRESH_MS) {
      const { value } = this.#own;
      return value === undefined ? { kind: 'abstain' } : { kind: 'value', value };
    }
    this.#needsRun = this.#view.isVacant;
    return { kind: 'wait' };
  }

  #decide(now: Millis, round: Round): boolean {
    const { self, goal } = this.#view;
    const candidates = goal === 'fitness' ? [self] : this.#view.candidates;
    const missing = candidates.filter((name) => !round.answers.has(name));
    this.#ask(
      now,
      round,
      missing.filter((name) => name !== self),
    );
    const awaited = missing.filter((name) => name === self || !this.#hasTimedOut(now, round, name));
    if (awaited.length > 0) {
      round.endedAt = undefined;
      this.#why = `waiting for the rank of ${awaited.join(', ')}`;
      return false;
    }
    round.endedAt ??= now;
    const best = highestOf(candidates, round.answers);
    const without = missing.length === 0 ? '' : `; ${missing.join(', ')} did not report a rank in time`;
    this.#why =
      best === undefined
        ? `no candidate is fit${without}`
        : `${best} has the highest rank (${round.answers.get(best)})${without}`;
    return best === self;
  }

  #ask(now: Millis, round: Round, names: readonly string[]): void {
    for (const name of names) round.heardAt.getOrInsert(name, now);
    if (now < round.sendAt) return;
    round.sendAt = now + Math.min(Math.max((now - round.startedAt) / 2, MIN_RESEND_MS), MAX_RESEND_MS);
    for (const to of names)
      this.#outbox.push({ to, message: { duty: this.#duty, round: round.id, kind: 'request' } });
  }

  #hasTimedOut(now: Millis, { startedAt, heardAt }: Round, name: string): boolean {
    const maxSilenceMs = name === this.#view.previous ? MAX_PREVIOUS_SILENCE_MS : MAX_SILENCE_MS;
    return now - (heardAt.get(name) ?? now) >= maxSilenceMs || now - startedAt >= MAX_ELECTION_MS;
  }
}

/**
 * Returns the candidate with the highest rank, or undefined if no candidate has a rank. In a tie, the candidate that is
 * earlier in `candidates` wins.
 */
function highestOf(candidates: readonly string[], answers: Round['answers']): string | undefined {
  let best: { readonly name: string; readonly rank: bigint } | undefined;
  for (const name of candidates) {
    const rank = parseRank(answers.get(name) ?? '');
    if (rank !== undefined && (best === undefined || rank > best.rank)) best = { name, rank };
  }
  return best?.name;
}
