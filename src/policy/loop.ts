import type { Millis } from '../base/machine.ts';
import type { Metrics } from '../base/metrics.ts';
import type { TraceLevel } from '../base/trace.ts';
import { Governor } from './governor.ts';
import type {
  Action,
  ClusterFacts,
  GovernorOptions,
  GuardStateStore,
  SavedGuardState,
} from './governor-types.ts';

/** How often a hold that goes on is logged again. */
const HOLD_LOG_INTERVAL_MS: Millis = 10 * 60_000;

/** A monotonic clock with timers; tests bring a virtual one. */
export interface Clock {
  readonly now: () => Millis;
  /** Calls `wake` at `at`. The function that it returns cancels that. */
  readonly wakeAt: (at: Millis, wake: () => void) => () => void;
}

/** What the loop needs from the agent. */
export interface LoopContext {
  /** The cluster as it is now. */
  facts(): ClusterFacts;
  /** False once the agent leaves: what it sees from then on is not a cluster to act on. */
  isStaying?(): boolean;
  /** One line of the agent's log, without its `agent: ` prefix. */
  log(level: TraceLevel, text: string): void;
  /** Absent without metrics. */
  readonly metrics?: Metrics | undefined;
  /** What guards hold back has changed; an empty text is nothing. */
  onHold?(kind: Governed['kind'], name: string, text: string): void;
  /** Where guards keep what they know. */
  readonly memory?: GuardStateStore | undefined;
}

/** A handler or renderer, as the loop sees it. */
export interface Governed {
  readonly kind: 'handler' | 'renderer';
  options(): GovernorOptions;
  /** Carries out an action and calls `done` at its end. False when there is nothing to do. */
  act(action: Action, done: (ok: boolean) => void): boolean;
  /** What else to keep over a restart. */
  notes?(): Pick<SavedGuardState, 'foreign'>;
}

/** Runs a governor: asks it when something may have changed or its time has come, acts, and logs what holds it back. */
export class GovernorLoop {
  readonly governor: Governor;
  readonly #governed: Governed;
  readonly #context: LoopContext;
  readonly #clock: Clock;
  #cancelTimer: () => void = () => {};
  #isStopped = false;
  #loggedHolds = '';
  #loggedAt: Millis = 0;

  /** @param memory what the run before knew */
  constructor(governed: Governed, context: LoopContext, clock: Clock, memory: SavedGuardState | undefined) {
    this.#governed = governed;
    this.#context = context;
    this.#clock = clock;
    this.governor = new Governor(clock.now(), governed.options(), memory);
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** Something may have changed: looks, and acts if it is time. Never throws. */
  wake(): void {
    if (this.#isStopped || this.#context.isStaying?.() === false) return;
    const now = this.#clock.now();
    this.governor.observe(now, this.#context.facts());
    for (let action = this.governor.tick(now); action !== undefined; action = this.governor.tick(now)) {
      const hasBegun = this.#governed.act(action, (ok) => {
        this.#settled(ok);
        this.wake();
      });
      if (!hasBegun) this.#settled(true);
    }
    this.#logHolds(now);
    this.#cancelTimer();
    const next = this.governor.nextDeadline(now);
    this.#cancelTimer = Number.isFinite(next) ? this.#clock.wakeAt(next, () => this.wake()) : () => {};
  }

  /** As the governor's `reload`, with the options as they are now. */
  reload(isAskedFor = false): void {
    this.governor.reload(this.#governed.options(), isAskedFor);
    this.wake();
  }

  /** Looks now whether somebody else has undone the last action. */
  resync(): void {
    this.governor.resync(this.#clock.now());
    this.wake();
  }

  /** Lets what is held back go ahead once. False when nothing is. */
  approve(): boolean {
    const isApproved = this.governor.approve();
    if (isApproved) this.wake();
    return isApproved;
  }

  /** Begins nothing more. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer();
  }

  #settled(ok: boolean): void {
    const now = this.#clock.now();
    this.governor.settled(now, ok);
    const memory = this.governor.savedState(now);
    this.#context.memory?.keep(
      this.#governed.options().name,
      memory && { ...memory, ...this.#governed.notes?.() },
    );
  }

  /** Logs new holds, reminds of old ones, and says when they are over. */
  #logHolds(now: Millis): void {
    const { kind } = this.#governed;
    const { name } = this.#governed.options();
    const { holds } = this.governor.status;
    const guards = holds.map(({ guard }) => guard).join(' ');
    const isNew = guards !== this.#loggedHolds;
    const why = holds.map(({ guard, text }) => `${guard}: ${text}`).join('; ');
    // Every start waits a moment for its first push/pull.
    // One reason is enough to remember; the log has them all.
    if (isNew) this.#context.onHold?.(kind, name, guards === 'settle' ? '' : (holds[0]?.text ?? ''));
    if (holds.length > 0 && (isNew || now - this.#loggedAt >= HOLD_LOG_INTERVAL_MS)) {
      // That is no reason for a warning unless it lasts.
      const level = guards === 'settle' && this.#loggedHolds === '' ? 'INFO' : 'WARN';
      const next = level === 'INFO' ? '' : `; 'reeve handlers approve ${name}' lets it ${VERBS[kind]} once`;
      this.#context.log(level, `${HELD[kind](name, why)}${next}`);
      this.#loggedAt = now;
    }
    if (holds.length === 0 && isNew) this.#context.log('INFO', RELEASED[kind](name));
    if (isNew) this.#context.metrics?.gauge(`agent.held.${kind}.${name}`, holds.length);
    this.#loggedHolds = guards;
  }
}

const VERBS = { handler: 'run', renderer: 'write' } as const;

const HELD = {
  handler: (name: string, why: string) => `Handler '${name}' is held back (${why})`,
  renderer: (name: string, why: string) => `renderer '${name}' HOLDS, nothing is written: ${why}`,
} as const;

const RELEASED = {
  handler: (name: string) => `Handler '${name}' is no longer held back`,
  renderer: (name: string) => `renderer '${name}' is no longer held`,
} as const;
