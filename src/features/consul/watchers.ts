import { type Clock, within } from '../../system/platform/clock.ts';
import { WorkQueue } from '../dns/server/work-queue.ts';
import { type Answers, type Reply, resourceOf } from './answers.ts';
import type { Query } from './query.ts';

/** The blocking queries that wait for one index of one resource. */
interface Group {
  readonly query: Query;
  readonly wakers: Set<() => void>;
  isQueued: boolean;
}

/**
 * Holds blocking queries until their resource changes. All work runs in short slices, so that the agent answers its
 * peers' probes in between. The connection limit bounds the number of queries.
 */
export class Watchers {
  readonly #answers: Pick<Answers, 'indexOf' | 'reply'>;
  readonly #clock: Clock;
  readonly #queue: WorkQueue;
  readonly #groups = new Map<string, Group>();

  constructor(answers: Pick<Answers, 'indexOf' | 'reply'>, clock: Clock) {
    this.#answers = answers;
    this.#clock = clock;
    this.#queue = new WorkQueue(clock);
  }

  /** @param gone resolves when the client has disconnected */
  async answer(query: Query, gone: Promise<void>, send: (reply: Reply) => void): Promise<void> {
    let isGone = false;
    const left = gone.then(() => {
      isGone = true;
    });
    if (query.index !== 0) await this.#changed(query, left);
    await new Promise<void>((resolve, reject) =>
      this.#queue.run(() => {
        try {
          resolve(isGone ? undefined : send(this.#answers.reply(query)));
        } catch (error) {
          reject(error);
        }
      }),
    );
  }

  /** Wakes the queries whose resource has changed. */
  recheck(): void {
    // The caller may be in the middle of an update.
    queueMicrotask(() => {
      for (const group of this.#groups.values()) this.#check(group);
    });
  }

  async #changed(query: Query, gone: Promise<void>): Promise<void> {
    const key = `${query.index} ${query.datacenter} ${resourceOf(query)}`;
    const group = this.#groups.getOrInsert(key, { query, wakers: new Set(), isQueued: false });
    const { promise: woken, resolve: wake } = Promise.withResolvers<void>();
    group.wakers.add(wake);
    this.#check(group);
    await within(this.#clock, query.waitMs, Promise.race([woken, gone]));
    group.wakers.delete(wake);
    if (group.wakers.size === 0) this.#groups.delete(key);
  }

  #check(group: Group): void {
    if (group.isQueued) return;
    group.isQueued = true;
    this.#queue.run(() => {
      group.isQueued = false;
      if (group.wakers.size > 0 && !this.#isCurrent(group.query)) for (const wake of group.wakers) wake();
    });
  }

  #isCurrent(query: Query): boolean {
    try {
      return this.#answers.indexOf(query) === query.index;
    } catch {
      // The reply reports the error.
      return false;
    }
  }
}
