import { shownHandler } from '../../api/handlers.ts';
import { equalBytes } from '../../base/bytes.ts';
import { listed } from '../../base/format.ts';
import type { Millis } from '../../base/machine.ts';
import type { MemberInfo } from '../../events/event.ts';
import { memberTypesOf } from '../../events/filter.ts';
import { sleep } from '../../system/platform/clock.ts';
import type { ShareGate } from '../../system/scripts/handler-run.ts';
import type { RunOutcome } from '../../system/scripts/outcome.ts';
import type { HandlerContext } from '../context.ts';
import { isMemberJob, type Job, type QueuedHandler } from '../handler.ts';
import type { Turn } from '../member-events/join-removal-order.ts';

const MIN_PAUSE_MS: Millis = 2_000;
/** The pause grows to this fraction of the hang so far, because each run can leave a process that cannot be killed. */
const PAUSE_FRACTION = 0.1;
const MAX_PAUSE_MS: Millis = 300_000;

const OUTDATED = 'a failed member returned while the share hung';

type Owner = Pick<QueuedHandler, 'spec' | 'isSerial'>;
type Context = Pick<HandlerContext, 'clock' | 'log' | 'view'>;

/** Repeats a handler's member events that a hung share has kept from starting, because its list would otherwise stay wrong. */
export class ShareRepeats {
  readonly #owner: Owner;
  readonly #context: Context;
  #hang: string | undefined;
  /** True from a hang until the handler has emptied its queue. Its events may be outdated meanwhile. */
  #isBehind = false;
  #pauses = new AbortController();

  constructor(owner: Owner, context: Context) {
    this.#owner = owner;
    this.#context = context;
  }

  /** Names the share until it answers, also between two runs. */
  get hang(): string | undefined {
    return this.#hang;
  }

  /** Aborted by the next `interrupt`. Read it before the run, so that an edit during the run cancels the pause too. */
  get signal(): AbortSignal {
    return this.#pauses.signal;
  }

  /** Returns the job without the failed members that have returned during a hang, or undefined if no member is left. */
  withoutReturned(job: Job): Job | undefined {
    const { event } = job;
    const returned = this.#returned(job);
    if (returned.length === 0 || !('members' in event)) return job;
    const names = listed(returned.map(({ name }) => name));
    this.#context.log(
      'WARN',
      `Handler '${shownHandler(this.#owner.spec.name)}' skips member-failed for ${names}, because ${OUTDATED}`,
    );
    const members = [...new Set(event.members).difference(new Set(returned))];
    return members.length === 0 ? undefined : { ...job, event: { ...event, members } };
  }

  /** Makes a run on a share hold its turn when it starts, without delaying the local scripts throughout a hang. */
  gate(job: Job, turn: Turn | undefined): ShareGate {
    return {
      onWait: () => {
        if (this.#hang !== undefined) turn?.end();
      },
      onAnswer: async (wasSlow, signal) => {
        this.#hang = undefined;
        this.#isBehind ||= wasSlow;
        await turn?.regain(signal);
        return this.#returned(job).length > 0 ? OUTDATED : undefined;
      },
    };
  }

  /**
   * Notes a run's outcome, and returns true if the job must be repeated. A serial entry is not repeated, because it would
   * block all other entries.
   */
  repeats(job: Job, { hungShare, isWithheld }: RunOutcome): boolean {
    if (isWithheld) return true;
    const isRepeated = hungShare !== undefined && isMemberJob(job) && !this.#owner.isSerial;
    if (isRepeated || hungShare === undefined) this.#hang = hungShare;
    this.#isBehind ||= isRepeated;
    return isRepeated;
  }

  async pause(hungMs: Millis, signal: AbortSignal): Promise<void> {
    if (this.#hang === undefined || signal.aborted) return;
    const pauseMs = Math.min(Math.max(hungMs * PAUSE_FRACTION, MIN_PAUSE_MS), MAX_PAUSE_MS);
    await sleep(this.#context.clock, pauseMs, signal);
  }

  /** Ends the pauses at an edit, a stop or a restart. */
  interrupt(): void {
    this.#pauses.abort();
    this.#pauses = new AbortController();
  }

  caughtUp(): void {
    this.#hang = undefined;
    this.#isBehind = false;
  }

  /** A script that takes neither joins nor leaves acts on the failed host, as in fencing, and no later event undoes that. */
  #returned({ event, cause }: Job): readonly MemberInfo[] {
    if (!this.#isBehind || event.type !== 'member-failed' || cause !== 'event') return [];
    const types = memberTypesOf(this.#owner.spec.filters);
    if (types.has('member-join') || types.has('member-leave')) return [];
    return event.members.filter(({ name, addr }) => {
      const live = this.#context.view.liveMember(name);
      return live !== undefined && equalBytes(live.addr, addr);
    });
  }
}
