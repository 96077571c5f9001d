import { type DutyAvailability, exclusionText } from '../../../../api/duties.ts';
import { lostMajority } from '../../../../api/voters.ts';
import { listed } from '../../../../base/format.ts';
import type { Millis } from '../../../../base/machine.ts';
import type { ProtectedDuty, Run } from '../messages.ts';
import type { CoordinatorParts } from './parts.ts';

/** The candidates are asked again if their answers are older than this. */
const MAX_ANSWER_AGE_MS = 1_000;
const OVERRIDE = "see 'reeve duty', or override this with -min-healthy=0";

/** Decides whether a run may drain or reboot a member without costing a duty its owner (docs/protocol/jobs.md). */
export class DutyGuard {
  readonly #run: Run;
  readonly #parts: Pick<CoordinatorParts, 'member' | 'duties'>;
  readonly #onAnswers: (now: Millis) => void;
  /** Starts with the record in the run, and outlasts candidates that vanish. */
  readonly #protected: Map<string, ProtectedDuty>;
  /** The targets that may be running the job. The candidates may not have noticed that yet. */
  readonly #busy = new Set<string>();
  #current = new Map<string, DutyAvailability>();
  #expiresAt = Number.NEGATIVE_INFINITY;
  #question: { isOutdated: boolean } | undefined;

  constructor(
    run: Run,
    parts: Pick<CoordinatorParts, 'member' | 'duties'>,
    onAnswers: (now: Millis) => void,
  ) {
    this.#run = run;
    this.#parts = parts;
    this.#onAnswers = onAnswers;
    this.#protected = new Map(run.duties?.map((duty) => [duty.name, duty]));
  }

  /** The time at which an obstacle must be checked again. */
  get expiresAt(): Millis {
    return this.#expiresAt;
  }

  setBusy(node: string, isBusy: boolean): void {
    if (isBusy) this.#busy.add(node);
    if (isBusy || !this.#busy.delete(node)) return;
    const isInvolved = ({ name, voters }: ProtectedDuty): boolean =>
      voters.includes(node) || this.#current.get(name)?.candidates.includes(node) !== false;
    if (![...this.#protected.values()].some(isInvolved)) return;
    // Earlier answers do not show what the job has done to this member.
    this.#expiresAt = Number.NEGATIVE_INFINITY;
    if (this.#question !== undefined) this.#question.isOutdated = true;
  }

  /** Returns true if `obstacle` can judge the member. Otherwise asks the candidates, and calls `onAnswers` later. */
  prepare(now: Millis, node: string): boolean {
    if (!this.#appliesTo(node) || now < this.#expiresAt) return true;
    if (this.#question !== undefined) return false;
    const question = { isOutdated: false };
    this.#question = question;
    this.#parts.duties((at, duties) => {
      this.#question = undefined;
      this.#current = new Map(duties.map((duty) => [duty.name, duty]));
      for (const duty of duties)
        this.#protected.set(duty.name, protectionOf(duty, this.#protected.get(duty.name)));
      if (!question.isOutdated) this.#expiresAt = at + MAX_ANSWER_AGE_MS;
      this.#onAnswers(at);
    });
    return false;
  }

  /** Returns why the job must not start on the member now, or undefined if it may start. */
  obstacle(node: string): string | undefined {
    if (!this.#appliesTo(node)) return undefined;
    for (const duty of this.#protected.values()) {
      const obstacle = this.#voterObstacle(node, duty) ?? this.#candidateObstacle(node, duty);
      if (obstacle !== undefined) return this.#busy.size > 0 ? obstacle : `${obstacle}; ${OVERRIDE}`;
    }
    return undefined;
  }

  /**
   * Returns why the member's duty would move slowly now. Without voters, a candidate claims nothing for a while after its
   * start, and the ready candidates wait for it if it comes first in their order.
   */
  slowHandover(node: string): string | undefined {
    if (!this.#appliesTo(node)) return undefined;
    for (const { name, owners, candidates, starting, report } of this.#current.values()) {
      if (!owners.includes(node) || report?.voters.length !== 0) continue;
      const late = candidates.filter(
        (other) =>
          other !== node && (starting.includes(other) || (this.#busy.has(other) && this.#reboots(other))),
      );
      if (late.length > 0)
        return `${node} owns the duty '${name}', which ${listed(late)} cannot take over yet`;
    }
    return undefined;
  }

  #appliesTo(node: string): boolean {
    const job = this.#parts.member(node)?.job;
    return this.#run.plan.rollout.minHealthy !== 0 && job !== undefined && (job.drain || job.reboot);
  }

  #reboots(node: string): boolean {
    return this.#parts.member(node)?.job?.reboot !== false;
  }

  #isAlive(node: string): boolean {
    return this.#parts.member(node)?.status === 'alive';
  }

  #candidateObstacle(node: string, { name, hasStandby }: ProtectedDuty): string | undefined {
    const duty = this.#current.get(name);
    // An ineligible candidate is of no use to the duty, and the job may be what repairs it.
    if (!hasStandby || duty === undefined || !duty.serving.includes(node)) return undefined;
    if (duty.ready.some((other) => other !== node && !this.#busy.has(other) && this.#isAlive(other)))
      return undefined;
    const reasons = new Map(duty.ineligible.map((excluded) => [excluded.node, exclusionText(excluded)]));
    const others = duty.candidates
      .filter((other) => other !== node)
      .map(
        (other) =>
          `${other}: ${this.#busy.has(other) ? 'busy with this run' : (reasons.get(other) ?? (this.#isAlive(other) ? 'not ready to take over' : 'stopped'))}`,
      );
    return `${this.#reboots(node) ? 'rebooting' : 'draining'} ${node} would leave the duty '${name}' without an eligible candidate (${listed(others) || 'the others have stopped or no longer offer it'})`;
  }

  #voterObstacle(node: string, { name, voters }: ProtectedDuty): string | undefined {
    if (!this.#reboots(node)) return undefined;
    const notVoting = this.#current.get(name)?.report?.not_voting ?? [];
    const isMissing = (voter: string): boolean =>
      notVoting.includes(voter) || !this.#isAlive(voter) || (this.#busy.has(voter) && this.#reboots(voter));
    return lostMajority(node, { name, voters }, isMissing);
  }
}

/** The reported voters replace the known voters, because an operator may have replaced a dead voter since. */
export function protectionOf(
  { name, candidates, report }: DutyAvailability,
  known?: ProtectedDuty,
): ProtectedDuty {
  return {
    name,
    hasStandby: candidates.length > 1 || known?.hasStandby === true,
    voters: report?.voters ?? known?.voters ?? [],
  };
}
