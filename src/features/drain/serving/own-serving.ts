// The questions that a host asks its balancers at each step of a job.

import type { CheckSelection } from '../../../api/drain.ts';
import type { SpareAnswer, SpareQuestion } from '../../../api/serving.ts';
import type { Millis } from '../../../base/machine.ts';
import type { CheckState, ServingService, ServingView, WaitOptions } from '../../../feature-api/drain.ts';
import { sleep } from '../../../system/platform/clock.ts';
import { pollUntilClear } from '../poll.ts';
import { BalancerPoll, type PollParts, type Question } from './balancer-poll.ts';
import {
  type Answers,
  otherServers,
  poolName,
  silenceText,
  type Usage,
  usageText,
  withUsage,
} from './usage.ts';

const POLL_MS: Millis = 200;
/** How long a drain waits for a slow probe. */
const MAX_RECORD_MS: Millis = 2_500;
/** HAProxy may check more than the host does, such as a warm cache. A release gets at least this long to pass that. */
const WARM_UP_MS: Millis = 30_000;
const MIN_PROBE_WAIT_MS: Millis = 5_000;
const MAX_VIEW_AGE_MS: Millis = 10_000;
const NO_ANSWERS: Answers = { usages: [], silent: [] };

/** How a wait for the balancers has ended. */
interface Ending {
  /** What the host was still waiting for, if anything. */
  readonly text: string | undefined;
  /** True if a pool that could use this host before the job cannot use it now. */
  readonly isLost: boolean;
}

export interface OwnServingParts extends PollParts {
  readonly checks: {
    checkStates(): readonly CheckState[];
    /** The names of the services that an operator has put into maintenance, in lower case. */
    servicesInMaintenance(): readonly string[];
  };
}

export class OwnServing implements ServingService {
  readonly #parts: OwnServingParts;
  readonly #poll: BalancerPoll;
  #last: { readonly at: Millis; readonly answers: Answers } | undefined;
  /** The number of waits after a job that are under way. */
  #waits = 0;
  /** True if a balancer was silent when the drain began. */
  #isRecordIncomplete = false;

  constructor(parts: OwnServingParts) {
    this.#parts = parts;
    this.#poll = new BalancerPoll(parts);
  }

  async ask(question: Question = {}): Promise<Answers> {
    const answers = await this.#poll.ask({ ...question, ...(this.#waits > 0 && { isReturning: true }) });
    this.#last = { at: this.#parts.clock.now(), answers };
    return answers;
  }

  async view(jobs: readonly string[], maxAgeMs?: Millis): Promise<ServingView> {
    return this.#viewOf(await this.ask({ jobs, ...(maxAgeMs !== undefined && { maxAgeMs }) }));
  }

  get lastView(): ServingView {
    const { at = -Infinity, answers = NO_ANSWERS } = this.#last ?? {};
    return this.#viewOf(this.#parts.clock.now() - at < MAX_VIEW_AGE_MS ? answers : NO_ANSWERS);
  }

  async askSpare(spare: SpareQuestion): Promise<SpareAnswer> {
    const { usages, silent } = await this.ask({ spare, isDraining: true });
    const { self } = this.#parts;
    const short = usages.find(({ shortage }) => shortage !== undefined);
    if (short !== undefined) {
      const left = `${poolName(short)} with ${short.shortage}`;
      return { obstacle: `draining ${self} would leave ${left}, and -min-healthy is ${spare.minimum}` };
    }
    if (silent.length === 0) return {};
    return {
      obstacle: `${self} may be the last usable server, and ${silenceText(silent)}`,
      isUndecided: true,
    };
  }

  /** Records the pools that can use this host. Call it before the maintenance begins. */
  async record(isStillDrained: boolean): Promise<void> {
    const { clock, usedBy } = this.#parts;
    const endsAt = clock.now() + MAX_RECORD_MS;
    let answers = await this.ask({ isDraining: true });
    while (answers.usages.some(({ state }) => state === 'pending') && clock.now() < endsAt) {
      await sleep(clock, POLL_MS);
      answers = await this.ask({ isDraining: true });
    }
    usedBy.record(answers, isStillDrained);
    this.#isRecordIncomplete = answers.silent.length > 0;
    this.#last = undefined;
  }

  /** Call this when every balancer has confirmed the drain. The application still runs, so a late answer is as good. */
  async completeRecord(): Promise<void> {
    if (this.#isRecordIncomplete) await this.record(true);
  }

  /** Ends the record's claim on later jobs, because the host has done what its job requires. */
  settle(): void {
    this.#parts.usedBy.settle();
  }

  /**
   * Waits until the pools that could use this host before the job can reach it again. The host is still drained, so a
   * release that they cannot use gets no requests.
   */
  async awaitReachable(options: WaitOptions & CheckSelection): Promise<Ending> {
    const isAwaited = ({ wasUsable, state }: Usage): boolean =>
      wasUsable && (state === 'failing' || state === 'pending');
    if (this.#parts.usedBy.balancers.size === 0) return { text: undefined, isLost: false };
    const endsAt = this.#parts.clock.now() + options.timeoutMs;
    // The own checks may have used up the time, and a slow probe is no fault.
    const timeoutMs = Math.max(options.timeoutMs, MIN_PROBE_WAIT_MS);
    const isOver = (awaited: readonly Usage[]): boolean =>
      this.#parts.clock.now() >= endsAt && awaited.every(({ state }) => state !== 'pending');
    const { usages, text } = await this.#await({ ...options, timeoutMs }, isAwaited, isOver);
    return { text, isLost: usages.length > 0 };
  }

  /** Waits until the balancers send requests to this host again, or until it has lost a pool for `failAfterMs`. */
  async awaitUsed(options: WaitOptions & CheckSelection, failAfterMs: Millis): Promise<Ending> {
    const { clock } = this.#parts;
    const beganAt = clock.now();
    const isLost = ({ wasUsable, state }: Usage): boolean => wasUsable && state === 'failing';
    const isAwaited = (usage: Usage): boolean => {
      const { isActive, wasUsable, state, isRejected = false } = usage;
      const mayWarmUp = clock.now() - beganAt < WARM_UP_MS;
      if (!isActive) return false;
      if (state === 'failing') return wasUsable || (isRejected && mayWarmUp);
      return state === 'starting' || (state === 'pending' && wasUsable);
    };
    const isOver = (usages: readonly Usage[]): boolean =>
      usages.some(isLost) && clock.now() - beganAt >= Math.max(failAfterMs, WARM_UP_MS);
    const { usages, text } = await this.#await(options, isAwaited, isOver);
    if (!usages.some(isLost)) this.settle();
    return { text, isLost: usages.some(isLost) };
  }

  /** Polls until no pool is awaited, and no balancer is silent. Resolves with what is left at the end. */
  async #await(
    options: WaitOptions & CheckSelection,
    isAwaited: (usage: Usage) => boolean,
    isOver: (awaited: readonly Usage[]) => boolean,
  ): Promise<{ readonly usages: readonly Usage[]; readonly text: string | undefined }> {
    const { clock } = this.#parts;
    if (options.listed?.length === 0) return { usages: [], text: undefined };
    const beganAt = clock.now();
    let usages: readonly Usage[] = [];
    let texts: readonly string[] = [];
    const read = async (): Promise<readonly string[]> => {
      const answers = this.#relevant(await this.ask({ maxAgeMs: clock.now() - beganAt }), options);
      usages = answers.usages.filter(isAwaited);
      texts = [...usages.map(usageText), ...(answers.silent.length > 0 ? [silenceText(answers.silent)] : [])];
      return isOver(usages) ? [] : texts;
    };
    this.#waits += 1;
    try {
      await pollUntilClear(clock, read, POLL_MS, options);
    } finally {
      this.#waits -= 1;
    }
    return { usages, text: texts.join('; ') || undefined };
  }

  #viewOf(answers: Answers): ServingView {
    return {
      combine: (own, selection) => withUsage(own, this.#relevant(answers, selection)),
      otherServers: (job) => otherServers(answers, job),
    };
  }

  /** Omits the pools of what the job does not answer for, such as a service that runs only on a duty's owner. */
  #relevant({ usages, silent }: Answers, { listed, excused = [] }: CheckSelection): Answers {
    const { checks } = this.#parts;
    if (usages.length === 0) return { usages, silent };
    const unwanted = checks
      .checkStates()
      .filter(({ name }) => !(listed?.includes(name) ?? !excused.includes(name)));
    const exempt = new Set([
      ...checks.servicesInMaintenance(),
      ...unwanted.flatMap(({ services }) => services),
    ]);
    const isWithdrawn = unwanted.some(({ isFailing, services }) => isFailing && services.length === 0);
    const isRelevant = ({ service = '', isActive }: Usage): boolean =>
      !exempt.has(service.toLowerCase()) && (isActive || !isWithdrawn);
    return { usages: usages.filter(isRelevant), silent };
  }
}
