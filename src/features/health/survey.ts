import { type ClusterHealth, HEALTH_PROBLEM, type HealthProblem } from '../../api/health.ts';
import * as s from '../../api/schema.ts';
import { CodedError } from '../../base/errors.ts';
import { byName } from '../../base/text.ts';
import type { MemberInfo } from '../../events/event.ts';
import type { Clock } from '../../system/platform/clock.ts';
import type { Requests, Topics } from '../../system/platform/topics.ts';
import { type Answer, boundedProblems, clusterHealthOf } from './cluster-health.ts';

const TOPICS = { health: { request: s.object({}), reply: s.object({ problems: s.list(HEALTH_PROBLEM) }) } };

const MAX_ANSWER_AGE_MS = 3_000;
const MAX_ANSWER_WAIT_MS = 1_800;
/** Leaves some connections of the direct channel to jobs and settings. */
const MAX_OPEN_REQUESTS = 32;
/** No request starts after this time, so that the result arrives before a client's timeout. */
const MAX_SURVEY_MS = 6_000;

const UNSUPPORTED = ['ERR_DIRECT_UNSUPPORTED', 'ERR_DIRECT_TOPIC'];

interface Host {
  readonly clock: Pick<Clock, 'now'>;
  readonly topics: Pick<Topics, 'requests'>;
  readonly cluster: { localMember(): MemberInfo; members(): readonly MemberInfo[] };
}

/** Asks the live members for their problems when a client wants them, and answers the same request from other members. */
export class HealthSurvey {
  readonly #host: Host;
  readonly #ownProblems: () => Promise<readonly HealthProblem[]>;
  readonly #requests: Requests<typeof TOPICS>;
  readonly #answers = new Map<string, { readonly answer: Answer; readonly at: number }>();
  /** Simultaneous clients share one survey. */
  #running: Promise<ClusterHealth> | undefined;

  constructor(host: Host, ownProblems: () => Promise<readonly HealthProblem[]>) {
    this.#host = host;
    this.#ownProblems = ownProblems;
    this.#requests = host.topics.requests(TOPICS);
    this.#requests.serve('health', async () => ({ problems: await ownProblems() }));
  }

  report(): Promise<ClusterHealth> {
    this.#running ??= this.#survey().finally(() => {
      this.#running = undefined;
    });
    return this.#running;
  }

  async #survey(): Promise<ClusterHealth> {
    const [own] = await Promise.all([this.#ownProblems(), this.#refreshAnswers()]);
    // The list is read again, because a member that has left or failed in the meantime is not merely silent.
    const others = this.#peers().flatMap((member) => {
      const cached = this.#answers.get(member.name);
      return cached === undefined ? [] : [{ member, answer: cached.answer }];
    });
    const self = this.#host.cluster.localMember();
    return clusterHealthOf(self.name, [{ member: self, answer: own }, ...others]);
  }

  #peers(): readonly MemberInfo[] {
    const { cluster } = this.#host;
    const self = cluster.localMember().name;
    return cluster
      .members()
      .filter(({ name, status }) => name !== self && status === 'alive')
      .sort(byName);
  }

  async #refreshAnswers(): Promise<void> {
    const { clock } = this.#host;
    const startedAt = clock.now();
    for (const [name, { at }] of this.#answers)
      if (startedAt - at >= MAX_ANSWER_AGE_MS) this.#answers.delete(name);
    const queue = this.#peers()
      .filter(({ name }) => !this.#answers.has(name))
      .values();
    const work = async (): Promise<void> => {
      for (const member of queue) {
        const answer = await this.#ask(member, startedAt + MAX_SURVEY_MS);
        this.#answers.set(member.name, { answer, at: clock.now() });
      }
    };
    await Promise.all(Array.from({ length: MAX_OPEN_REQUESTS }, work));
  }

  async #ask({ name, agent }: MemberInfo, deadline: number): Promise<Answer> {
    if (agent === undefined) return 'unsupported';
    if (this.#host.clock.now() > deadline) return 'silent';
    try {
      const { problems } = await this.#requests.ask(name, 'health', {}, { timeoutMs: MAX_ANSWER_WAIT_MS });
      return boundedProblems(problems);
    } catch (error) {
      return error instanceof CodedError && UNSUPPORTED.includes(error.code) ? 'unsupported' : 'silent';
    }
  }
}
