import type { PortCheck } from '../../../api/serving.ts';
import type { Millis } from '../../../base/machine.ts';
import { keepNewest } from '../../../base/newest.ts';
import type { MemberInfo } from '../../../events/event.ts';
import { askEach, type Send } from '../../../system/platform/ask.ts';
import { type Clock, within } from '../../../system/platform/clock.ts';
import { isInMaintenance } from '../../../view-policy/balancer.ts';
import { isExcused } from '../absent-balancers.ts';
import {
  MAX_POOLS,
  MAX_PORT_CHECKS,
  type PoolAnswer,
  type SERVING_MESSAGES,
  type ServingQuestion,
} from './messages.ts';
import { MAX_RESULT_AGE_MS } from './probes.ts';
import type { Answers, Usage } from './usage.ts';
import type { UsedBy } from './used-by.ts';

/** Where every host runs a proxy of its own, a sample of them keeps the number of probes linear. */
const MAX_ASKED = 8;
const MAX_REMEMBERED = 1_024;
const MAX_ANSWER_WAIT_MS: Millis = 2_000;
/** A failure is confirmed once a pool has not been able to use this host for this long. */
const CONFIRM_MS: Millis = 3_000;
const MAX_REASON_CHARS = 300;

export type Question = Partial<Omit<ServingQuestion, 'checks' | 'earlier'>>;

export interface PollParts {
  readonly clock: Clock;
  readonly self: string;
  readonly send: Send<typeof SERVING_MESSAGES>;
  readonly members: () => readonly MemberInfo[];
  readonly expectedBack: () => readonly MemberInfo[];
  /** The members that have reported that they send requests to this host, and this host if it is a balancer. */
  readonly balancers: () => readonly string[];
  readonly portChecks: () => readonly PortCheck[];
  readonly usedBy: UsedBy;
}

/** Asks this host's balancers whether they can use it. */
export class BalancerPoll {
  readonly #parts: PollParts;
  /** Whether each balancer had a pool with this host at its last answer. The least recent answer comes first. */
  readonly #hasPool = new Map<string, boolean>();
  readonly #servedAt = new Map<string, Millis>();

  constructor(parts: PollParts) {
    this.#parts = parts;
  }

  /** A balancer of 3.0.0 has no opinion. Never rejects. */
  async ask(question: Question): Promise<Answers> {
    const { clock, send, members, expectedBack, usedBy } = this.#parts;
    const names = this.#ranked();
    if (names.length === 0) return { usages: [], silent: [] };
    const known = new Map([...expectedBack(), ...members()].map((member) => [member.name, member]));
    const candidates = names.filter((name) => this.#mayGetRequests(known.get(name)));
    // Before a drain, no member that may have a pool is skipped because others only have a file of members.
    const isSearch =
      question.isDraining === true && candidates.filter((name) => this.#judges(name)).length < MAX_ASKED;
    const chosen = candidates.filter((name, at) => at < MAX_ASKED || (isSearch && !this.#hasPool.has(name)));
    const replies = new Map<string, readonly PoolAnswer[]>();
    const ended = new AbortController();
    const sendWithRecord: PollParts['send'] = (name, topic, message, signal) =>
      send(name, topic, { ...message, earlier: usedBy.usesOn(name) }, signal);
    const alive = chosen.filter((name) => known.get(name)?.status === 'alive');
    const asked = askEach(sendWithRecord, alive, {
      topic: 'drain-serving',
      message: this.#message(question),
      signal: ended.signal,
      onAnswer(name, answer) {
        if (answer.kind === 'legacy') replies.set(name, []);
        if (answer.kind === 'reply' && answer.reply.pools)
          replies.set(name, answer.reply.pools.slice(0, MAX_POOLS));
      },
    });
    await within(clock, MAX_ANSWER_WAIT_MS, asked);
    ended.abort();
    for (const [name, pools] of replies) keepNewest(this.#hasPool, name, pools.length > 0, MAX_REMEMBERED);
    const judges = chosen.filter((name) => replies.get(name)?.length).slice(0, MAX_ASKED);
    const isAwaited = (name: string): boolean =>
      this.#judges(name) || (question.isDraining === true && !this.#hasPool.has(name));
    return {
      usages: judges.flatMap((name) => (replies.get(name) ?? []).map((pool) => this.#usage(name, pool))),
      silent: chosen.slice(0, MAX_ASKED).filter((name) => !replies.has(name) && isAwaited(name)),
    };
  }

  #message(question: Question): ServingQuestion {
    const checks = this.#parts.portChecks().slice(0, MAX_PORT_CHECKS);
    return { maxAgeMs: MAX_RESULT_AGE_MS, ...question, checks, earlier: [] };
  }

  #judges(name: string): boolean {
    return this.#hasPool.get(name) ?? this.#parts.usedBy.balancers.has(name);
  }

  /** The balancers with a pool come first, then those that have never answered, and then the others in turn. */
  #ranked(): string[] {
    const { balancers, usedBy } = this.#parts;
    const names = new Set([...usedBy.balancers, ...balancers().toSorted()]);
    const judges = new Set(names.values().filter((name) => this.#judges(name)));
    const answered = new Set(this.#hasPool.keys().filter((name) => names.has(name)));
    return [...judges.union(names.difference(answered)).union(answered)];
  }

  #mayGetRequests(member: MemberInfo | undefined): boolean {
    if (member === undefined || isExcused(member)) return false;
    if (member.status === 'left') return this.#parts.expectedBack().some(({ name }) => name === member.name);
    return member.name === this.#parts.self || !isInMaintenance(member);
  }

  #usage(balancer: string, answer: PoolAnswer): Usage {
    const { clock, usedBy } = this.#parts;
    const key = `${balancer} ${answer.use.id}`;
    if (answer.state !== 'failing') keepNewest(this.#servedAt, key, clock.now(), MAX_ASKED * MAX_POOLS);
    return {
      ...answer,
      ...(answer.reason !== undefined && { reason: answer.reason.slice(0, MAX_REASON_CHARS) }),
      balancer,
      wasUsable: usedBy.usesOn(balancer).some(({ id }) => id === answer.use.id),
      isLasting: clock.now() - (this.#servedAt.get(key) ?? -Infinity) >= CONFIRM_MS,
    };
  }
}
