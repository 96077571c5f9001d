import type { Millis } from '../../../base/machine.ts';
import type { MemberInfo } from '../../../events/event.ts';
import type { Clock } from '../../../system/platform/clock.ts';
import type { Requests } from '../../../system/platform/topics.ts';
import { executionOrder } from '../core/coordinator/order.ts';
import type { JOB_MESSAGES } from '../core/messages.ts';
import { jobFinder } from '../core/tag.ts';

/** The first hosts in the order of execution are the first to learn of a run. */
const MAX_ASKED_HOSTS = 8;
const TIMEOUT_MS: Millis = 2_000;
const INTERVAL_MS: Millis = 1_000;

interface Parts {
  readonly self: string;
  readonly clock: Pick<Clock, 'now'>;
  readonly members: () => readonly MemberInfo[];
  readonly requests: Pick<Requests<typeof JOB_MESSAGES>, 'ask'>;
}

/** Finds out whether a job that has no current run is about to get one, so that a new host must wait for it. */
export class FirstDeploys {
  readonly #parts: Parts;
  /** For each job, when to ask again. The time is infinite while the requests are open. */
  readonly #askAt = new Map<string, Millis>();
  readonly #ruledOut = new Set<string>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** True until the job's other hosts have answered that no deploy is active. The caller must keep calling. */
  mayBeActive(job: string): boolean {
    if (this.#ruledOut.has(job)) return false;
    const { self, clock, members } = this.#parts;
    if (clock.now() < (this.#askAt.get(job) ?? 0)) return true;
    const findJob = jobFinder(job);
    const others = members().filter(
      ({ name, status, tags }) => name !== self && status === 'alive' && findJob(tags),
    );
    if (others.length === 0) return false;
    const names = executionOrder(
      others.map(({ name }) => name),
      self,
    );
    void this.#ask(job, names.slice(0, MAX_ASKED_HOSTS));
    return true;
  }

  /** Discards the answers, because this host joins another cluster. */
  forget(): void {
    this.#ruledOut.clear();
  }

  async #ask(job: string, names: readonly string[]): Promise<void> {
    const { clock, requests } = this.#parts;
    this.#askAt.set(job, Number.POSITIVE_INFINITY);
    const replies = await Promise.all(
      names.map((name) =>
        requests.ask(name, 'job-checks', { job }, { timeoutMs: TIMEOUT_MS }).catch(() => undefined),
      ),
    );
    this.#askAt.set(job, clock.now() + INTERVAL_MS);
    if (!replies.some((reply) => reply?.hasRelease)) this.#ruledOut.add(job);
  }
}
