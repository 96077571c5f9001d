import { DEFAULT_RETRY, type GuardConfig } from '../../../src/view-policy/config.ts';
import type { ClusterFacts, GuardState, SchedulerOptions } from '../../../src/view-policy/types.ts';
import { UpdateScheduler } from '../../../src/view-policy/update-scheduler.ts';
import { ALIVE_ONLY, DEFAULT_GUARDS, facts } from './samples.ts';

export const SECOND = 1_000;
export const MINUTE = 60 * SECOND;
export const TEN = 'w0 w1 w2 w3 w4 w5 w6 w7 w8 w9';

/** A renderer of all but this node, as an agent runs one; what it writes is kept. */
export class Watch {
  now = 0;
  readonly written: string[] = [];
  readonly subject: UpdateScheduler;
  readonly #options: SchedulerOptions;
  #seen: ClusterFacts = facts('me');

  constructor(guards: Partial<GuardConfig>, memory?: GuardState, options: Partial<SchedulerOptions> = {}) {
    this.#options = {
      self: 'me',
      name: 'lb',
      filter: { ...ALIVE_ONLY, self: 'except' },
      guards: { ...DEFAULT_GUARDS, ...guards },
      wait: { minMs: SECOND, maxMs: 10 * SECOND },
      splayMs: 0,
      resyncMs: 10 * MINUTE,
      retry: DEFAULT_RETRY,
      ...options,
    };
    this.subject = new UpdateScheduler(0, this.#options, memory);
    this.subject.foundContent(true);
  }

  /** From now on the cluster is like this; everything due until `forMs` later is done. */
  sees(text: string, forMs: number, more: Partial<ClusterFacts> = {}): this {
    this.#seen = facts(`me ${text}`, more);
    const end = this.now + forMs;
    this.#look();
    for (
      let due = this.subject.nextDeadline(this.now);
      due <= end;
      due = this.subject.nextDeadline(this.now)
    ) {
      this.now = Math.max(this.now, due);
      this.#look();
    }
    this.now = end;
    return this;
  }

  /** As a reload with no guard but those that are always on. */
  loosen(): void {
    this.subject.reload({ ...this.#options, guards: DEFAULT_GUARDS });
  }

  get held(): string {
    return this.subject.status.holds.map(({ guard }) => guard).join(' ');
  }

  /** What stands in the file, as the names of its members. */
  get file(): string {
    return this.written.at(-1) ?? 'as it was';
  }

  #look(): void {
    this.subject.observe(this.now, this.#seen);
    const action = this.subject.tick(this.now);
    if (action === undefined) return;
    this.written.push(action.view.members.map(({ name }) => name).join(' '));
    this.subject.settled(this.now, true);
  }
}

/** The first `count` of ten failed, the rest alive. */
export const failed = (count: number): string =>
  TEN.split(' ')
    .map((name, at) => (at < count ? `-${name}` : name))
    .join(' ');
