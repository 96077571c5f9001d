import type { Selector } from '../../../../api/jobs.ts';
import { isUnsupported } from '../../../../base/direct.ts';
import { CodedError } from '../../../../base/errors.ts';
import type { Millis } from '../../../../base/machine.ts';
import type { Answer, JobHost } from '../releases/verdict.ts';
import type { RunContext } from './context.ts';
import { MAX_SILENCE_MS } from './silence.ts';

const ROUND_INTERVAL_MS = 1_000;
/** The first wait for a probe that a host has just started. Later waits are longer. */
const MIN_PROBE_WAIT_MS = 100;
/** A check may fail because another target has just restarted, so a host gets this long to pass again. */
const MAX_RECOVERY_MS = 10_000;
/** After a longer round, as when this agent has stalled, the first answers are too old. The round is repeated once. */
const MAX_ROUND_MS = 5_000;

interface Known {
  readonly answer: Answer;
  /** Since when the host has been silent, has had no result, or has been failing. */
  readonly troubledSince: Millis | undefined;
  /** When the host last passed its checks after it had failed them. */
  readonly recoveredAt: Millis | undefined;
}

const resultOf = (answer: Answer | undefined): string | undefined =>
  typeof answer === 'object' ? answer.checks.result : answer;

/** Asks hosts for their release and their checks, once per second. Only probes that have begun after `since` count. */
export class Inquiry {
  readonly since: Millis;
  /** The job's `tags`, by the name of the host that has sent them. */
  readonly selectors = new Map<string, Selector>();
  readonly #context: RunContext;
  readonly #known = new Map<string, Known>();
  #open = 0;
  #isInRound = false;
  #isWaitingForProbes = false;
  #roundBeganAt: Millis = 0;
  #isRepeat = false;
  #nextAt: Millis;

  constructor(context: RunContext, since: Millis) {
    this.#context = context;
    this.since = since;
    this.#nextAt = since;
  }

  /** Sends the requests that are due. Returns the hosts once per round, when each of them has an answer. */
  poll(now: Millis, listHosts: () => readonly JobHost[]): readonly JobHost[] | undefined {
    if (this.#open > 0 || now < this.#nextAt) return undefined;
    const hosts = listHosts();
    const due = hosts.filter((host) => host.isAlive && this.#isDue(now, host.name));
    const isPending = this.#isInRound && due.some(({ name }) => this.#known.has(name));
    if (!this.#isInRound) this.#roundBeganAt = now;
    this.#isInRound = due.length > 0;
    if (due.length === 0) {
      this.#isRepeat = !this.#isRepeat && now - this.#roundBeganAt > MAX_ROUND_MS;
      this.#pause(this.#isRepeat ? now : now + ROUND_INTERVAL_MS);
      return this.#isRepeat ? undefined : hosts;
    }
    this.#isWaitingForProbes = isPending && !this.#isWaitingForProbes;
    if (!this.#isWaitingForProbes) for (const host of due) this.#ask(host);
    else this.#pause(now + Math.min(Math.max(MIN_PROBE_WAIT_MS, (now - this.since) / 4), ROUND_INTERVAL_MS));
    return undefined;
  }

  /** Begins the next round without a pause. */
  hurry(now: Millis): void {
    this.#pause(now);
  }

  /** A host whose probe never ends counts as silent. */
  readonly answerOf = (name: string): Answer => {
    const { answer = 'silent' } = this.#known.get(name) ?? {};
    return resultOf(answer) === 'pending' ? 'silent' : answer;
  };

  /** Returns how long the host has been silent or failing. */
  troubledForMs(now: Millis, name: string): number {
    return now - (this.#known.get(name)?.troubledSince ?? now);
  }

  /** True while a failing host may still pass again. */
  mayRecover(now: Millis, name: string): boolean {
    return this.troubledForMs(now, name) < MAX_RECOVERY_MS;
  }

  /** True if a host has just passed between two failures. Hosts with a flaky check may never all pass in one round. */
  isFlaky(now: Millis, name: string): boolean {
    return now < (this.#known.get(name)?.recoveredAt ?? Number.NEGATIVE_INFINITY) + MAX_RECOVERY_MS;
  }

  /** Lets the time to recover begin again with each host's next answer. */
  forgive(): void {
    for (const [name, known] of this.#known) this.#known.set(name, { ...known, troubledSince: undefined });
  }

  #isDue(now: Millis, name: string): boolean {
    const known = this.#known.get(name);
    if (!this.#isInRound || known === undefined) return true;
    return resultOf(known.answer) === 'pending' && this.troubledForMs(now, name) < MAX_SILENCE_MS;
  }

  #pause(until: Millis): void {
    this.#nextAt = until;
    this.#context.deadlines.set('inquiry', until, () => {});
  }

  #ask({ name, isDeclared }: JobHost): void {
    const { requests, run } = this.#context;
    const { job } = run.plan.request;
    this.#open += 1;
    requests.add((askedAt) => {
      requests.send(name, 'job-checks', { job, maxAgeMs: askedAt - this.since }, (now, reply) => {
        if (reply instanceof CodedError) return this.#take(now, name, answerFor(reply));
        if (!isDeclared) return this.#take(now, name, 'unreported');
        if (reply.selector !== undefined) this.selectors.set(name, reply.selector);
        this.#take(now, name, reply.host ?? 'unreported');
      });
    });
  }

  #take(now: Millis, name: string, answer: Answer): void {
    const before = this.#known.get(name);
    const result = resultOf(answer);
    const previous = resultOf(before?.answer);
    const isTroubled = result === 'failing' || result === 'pending' || result === 'silent';
    const since = result === previous ? before?.troubledSince : undefined;
    this.#open -= 1;
    this.#known.set(name, {
      answer,
      troubledSince: isTroubled ? (since ?? now) : undefined,
      recoveredAt: previous === 'failing' && result === 'passing' ? now : before?.recoveredAt,
    });
  }
}

const answerFor = (error: CodedError): Answer => (isUnsupported(error) ? 'unsupported' : 'silent');
