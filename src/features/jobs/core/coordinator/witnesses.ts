import type { TargetState } from '../../../../api/jobs.ts';
import { CodedError } from '../../../../base/errors.ts';
import type { Millis } from '../../../../base/machine.ts';
import { isBefore, isSupersededBy, type Ledger, type Run } from '../messages.ts';
import type { RunContext } from './context.ts';
import { majorityOf } from './order.ts';

const RETRY_MS = 500;

/** One request that a majority of the witnesses must acknowledge. Without `states`, the request only stores the term. */
interface Ballot {
  readonly sequence: number;
  readonly states: readonly TargetState[] | undefined;
  readonly acknowledged: Set<string>;
  /** Called when a majority has acknowledged the request. The field is cleared at that moment. */
  done: ((now: Millis) => void) | undefined;
}

export function laterLedger(a: Ledger | undefined, b: Ledger | undefined): Ledger | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return isBefore(a.term, b.term) || (!isBefore(b.term, a.term) && a.sequence < b.sequence) ? b : a;
}

/**
 * True if `ledger` lists every target that was ever started. `ledger` must be the latest of the ledgers that were read
 * from a majority of the witnesses. The result is false if a forced resume has replaced the witnesses, and the new
 * witnesses have not received a ledger yet.
 */
export function isComplete({ witnessTerm }: Run, ledger: Ledger | undefined): boolean {
  return witnessTerm === undefined || (ledger !== undefined && !isSupersededBy(ledger.term, witnessTerm));
}

/**
 * Reads and writes the ledger of a run. The ledger lists the state of each target, and the witnesses are the members
 * that store the ledger. Each witness has at most one open request, which carries the newest ledger.
 */
export class Witnesses {
  readonly #context: RunContext;
  readonly #busy = new Set<string>();
  /** The witnesses that have stored the run and its input. */
  readonly #initialized = new Set<string>();
  #ballot: Ballot | undefined;
  #latest: Ledger | undefined;

  constructor(context: RunContext) {
    this.#context = context;
  }

  /**
   * The witnesses that have not acknowledged the current request. Empty once a majority has acknowledged the request.
   */
  get missing(): readonly string[] {
    const ballot = this.#ballot;
    if (ballot?.done === undefined) return [];
    return this.#context.run.witnesses.filter((name) => !ballot.acknowledged.has(name));
  }

  /**
   * Stores the current term on a majority of the witnesses, which then reject earlier coordinators. `done` receives the
   * latest ledger that those witnesses have.
   */
  fence(done: (now: Millis, ledger: Ledger | undefined) => void): void {
    this.write(undefined, (now) => done(now, this.#latest));
  }

  /** Calls `done` when a majority has stored the states. If another write begins first, `done` is never called. */
  write(states: readonly TargetState[] | undefined, done?: (now: Millis) => void): void {
    this.#ballot = { sequence: (this.#ballot?.sequence ?? 0) + 1, states, acknowledged: new Set(), done };
    for (const name of this.#context.run.witnesses) this.#send(name);
  }

  #send(name: string): void {
    const ballot = this.#ballot;
    if (ballot === undefined || ballot.acknowledged.has(name) || this.#busy.has(name)) return;
    const { run, input, requests, deadlines } = this.#context;
    const { sequence, states } = ballot;
    const term = this.#context.term();
    const message = {
      id: run.plan.request.id,
      term,
      ...(!this.#initialized.has(name) && { run, ...(input !== undefined && { input }) }),
      ...(states !== undefined && { ledger: { term, sequence, states } }),
    };
    this.#busy.add(name);
    requests.send(name, 'job-store', message, (now, outcome) => {
      this.#busy.delete(name);
      const reply = outcome instanceof CodedError ? undefined : outcome;
      const stored = reply?.state.term;
      const continues = this.#context.continuesAfter(now, stored);
      if (continues && reply !== undefined) this.#context.recall(reply);
      if (continues && stored !== undefined && !isBefore(term, stored) && !isBefore(stored, term)) {
        this.#initialized.add(name);
        this.#acknowledge(now, name, ballot, reply?.ledger);
      }
      if (this.#ballot !== ballot) this.#send(name);
      else if (continues && ballot.done !== undefined && !ballot.acknowledged.has(name))
        deadlines.set(`witness ${name}`, now + RETRY_MS, () => this.#send(name));
    });
  }

  #acknowledge(now: Millis, name: string, ballot: Ballot, ledger: Ledger | undefined): void {
    const { witnesses, plan } = this.#context.run;
    if (ballot.states === undefined && ledger?.states.length === plan.request.targets.length)
      this.#latest = laterLedger(this.#latest, ledger);
    ballot.acknowledged.add(name);
    const { done } = ballot;
    if (ballot !== this.#ballot || ballot.acknowledged.size < majorityOf(witnesses)) return;
    ballot.done = undefined;
    done?.(now);
  }
}
