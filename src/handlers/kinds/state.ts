import type { HandlerStatus } from '../../api/handlers.ts';
import { bytesOfText } from '../../base/bytes.ts';
import { jsonText } from '../../base/text.ts';
import type { ClusterEvent } from '../../events/event.ts';
import { programVariables, runNamedProgram } from '../../system/scripts/handler-run.ts';
import type { RunOutcome, ScriptRun } from '../../system/scripts/outcome.ts';
import { recordedRun } from '../../system/scripts/runner.ts';
import type { Balancer } from '../../view-policy/balancer.ts';
import type { ViewEntry } from '../../view-policy/entries.ts';
import { type Scheduled, SchedulerLoop } from '../../view-policy/loop.ts';
import { isSameSettings, NO_SETTINGS } from '../../view-policy/settings-input.ts';
import type { Action, SchedulerOptions } from '../../view-policy/types.ts';
import { changeBetween, isUnchanged, select } from '../../view-policy/view.ts';
import type { NamedHandlerSpec } from '../config/named-handler.ts';
import type { DryRun, Handler, HandlerParts } from '../handler.ts';
import { stateInput, viewText } from '../input/state-input.ts';

type StartRun = (action: Action, spec: NamedHandlerSpec) => ScriptRun | Promise<ScriptRun>;

/**
 * A handler that receives the whole member list, as it is when the run starts. A scheduler (src/view-policy) schedules the runs.
 * Events only wake the scheduler and are not passed to the handler.
 */
export class StateHandler implements Handler, Scheduled {
  readonly kind = 'handler';
  readonly #parts: HandlerParts;
  readonly #start: StartRun;
  readonly #loop: SchedulerLoop;
  #spec: NamedHandlerSpec;
  #run: ScriptRun | undefined;
  #runs = 0;
  #skipped = 0;
  #failures = 0;
  #forced = false;
  /** True if the latest run succeeded; false before the first run. */
  #lastOk = false;
  #applied: readonly ViewEntry[] = [];
  #appliedSettings = NO_SETTINGS;
  /** The callbacks that are waiting for the outcome of the next run. */
  #waiting: ((outcome: Promise<RunOutcome> | undefined) => void)[] = [];

  constructor(spec: NamedHandlerSpec, parts: HandlerParts, start?: StartRun) {
    this.#spec = spec;
    this.#parts = parts;
    this.#start = start ?? ((action, current) => programRun(action, current, parts, this.#input(action)));
    this.#loop = new SchedulerLoop(this, parts.context, parts.context.memory?.restore(spec.name));
    this.#loop.scheduler.foundContent(leftContent(parts, spec.name));
    parts.context.clock.after(0, () => this.#loop.wake());
  }

  get spec(): NamedHandlerSpec {
    return this.#spec;
  }

  get activeRuns(): readonly ScriptRun[] {
    return this.#run === undefined ? [] : [this.#run];
  }

  get isSettling(): boolean {
    return this.#loop.scheduler.status.holds[0]?.guard === 'settle';
  }

  get status(): HandlerStatus {
    const { state, view, holds, damped } = this.#loop.scheduler.status;
    return {
      state,
      queued: 0,
      running: this.#run === undefined ? 0 : 1,
      runs: this.#runs,
      failures: this.#failures,
      dropped: 0,
      holds: holds.map(({ guard, text }) => `${guard}: ${text}`),
      ...(view.warnings?.length ? { warnings: view.warnings } : {}),
      figures: {
        members: view.members.length,
        generation: view.generation,
        skipped: this.#skipped,
        damped: damped.length,
      },
    };
  }

  offer(event: ClusterEvent): void {
    if (event.type !== 'user' && event.type !== 'query') this.#loop.wake();
  }

  wakeEarly(): void {
    this.#loop.wakeEarly();
  }

  /** Lets a drain wait for this handler. It always waits, because the agent cannot know how a script uses the maintenance tag. */
  asBalancer(): Balancer {
    return this.#loop.asBalancer();
  }

  /** Applies a new configuration and triggers a run, because the same members may now produce a different result. */
  reconfigure(spec: NamedHandlerSpec): void {
    this.#spec = spec;
    this.#forced = true;
    this.#loop.reload();
  }

  reloaded(): void {
    this.#loop.reload();
  }

  again(): Promise<RunOutcome | undefined> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.#forced = true;
      this.#loop.reload(true);
      if (this.#loop.isStopped || this.#run === undefined) this.#settleWaiting();
    });
  }

  dryRun(): DryRun {
    const { context } = this.#parts;
    const self = context.self();
    const { status } = this.#loop.scheduler;
    const { members: all, services } = context.facts();
    const selected = select(all, this.#spec.members, self.name, services);
    // A partial hold keeps some entries in the view, but does not block the run.
    const isPartial = status.holds.some(({ partial }) => partial === true);
    const view = isPartial ? status.view : { ...status.view, ...selected };
    const change = changeBetween(this.#applied, view.members);
    const isSame = isUnchanged(change) && isSameSettings(view.settings ?? NO_SETTINGS, this.#appliedSettings);
    const holds = isPartial ? '' : status.holds.map(({ text }) => text).join('; ');
    return {
      verdict: dryRunVerdict(holds, isSame),
      runs: holds === '' && !isSame,
      environment: programVariables(this.#spec, STATE_VARIABLES, this.#parts),
      input: this.#input({ reason: 'change', view, change }),
    };
  }

  approve(): boolean {
    return this.#loop.approve();
  }

  async finish(): Promise<void> {
    this.clear();
    await this.#run?.done;
  }

  clear(): void {
    this.#loop.stop();
    this.#settleWaiting();
  }

  stop(graceMs: number): void {
    this.#run?.stop(graceMs);
  }

  options(): SchedulerOptions {
    const { name, members, policy, retry, settings: keys } = this.#spec;
    // Jitter keeps the agents of a fleet from retrying at the same moment.
    const share = 1 + retry.jitter * (2 * this.#parts.context.random.float() - 1);
    const varied = (ms: number): number => ms * share;
    return {
      self: this.#parts.context.self().name,
      name,
      filter: members,
      ...policy,
      settings: { keys, isRequired: keys !== undefined },
      retry: { firstMs: varied(retry.backoffMs), maxMs: varied(retry.maxBackoffMs) },
    };
  }

  #input(action: Parameters<typeof stateInput>[0]): Uint8Array {
    const before = this.#spec.members.provides === undefined ? undefined : this.#applied;
    return bytesOfText(`${jsonText(stateInput(action, this.#parts.context.self(), before))}\n`);
  }

  /** True if the handler must run. A run is unnecessary only if the last run succeeded and nothing has changed since. */
  #isNeeded({ reason, change, selfChanged, settingsChanged }: Action): boolean {
    const isChanged = selfChanged || settingsChanged || !isUnchanged(change);
    return this.#forced || !this.#lastOk || reason === 'approve' || isChanged;
  }

  /** Starts the run that the scheduler requested. Returns false if the run is unnecessary and was skipped. */
  act(action: Action, done: (ok: boolean) => void): boolean {
    if (!this.#isNeeded(action)) {
      this.#skipped += 1;
      return false;
    }
    this.#forced = false;
    const { reason: cause, attempt } = action;
    const start = {
      handler: this.#spec.name,
      cause,
      attempt,
      about: viewText(action),
      entries: action.view.members.length,
    };
    const run = recordedRun(this.#parts.history, start, () => this.#start(action, this.#spec));
    this.#run = run;
    void run.done.then(({ ok }) => {
      this.#run = undefined;
      this.#runs += 1;
      this.#lastOk = ok;
      if (ok) {
        this.#applied = action.view.members;
        this.#appliedSettings = action.view.settings ?? NO_SETTINGS;
      } else this.#failures += 1;
      done(ok);
      // A guard may hold a run that was requested during this one, and its caller must not wait indefinitely.
      if (this.#run === undefined) this.#settleWaiting();
    });
    for (const resolve of this.#waiting.splice(0)) resolve(run.done);
    return true;
  }

  /** Notifies the waiting callers that no run will happen. */
  #settleWaiting(): void {
    for (const resolve of this.#waiting.splice(0)) resolve(undefined);
  }
}

/** Runs the handler's program with the view on its standard input. */
function programRun(
  action: Action,
  spec: NamedHandlerSpec,
  parts: HandlerParts,
  input: Uint8Array,
): Promise<ScriptRun> {
  return (parts.runProgram ?? runNamedProgram)(spec, parts, {
    input,
    about: STATE_VARIABLES,
    subject: viewText(action),
  });
}

const STATE_VARIABLES: ReadonlyMap<string, string> = new Map([['SERF_EVENT', 'state']]);

/** True if the last successful run received at least one member, so that a run with an empty list would erase its output. */
function leftContent(parts: HandlerParts, handler: string): boolean {
  const last = parts.history.of(handler).find(({ state }) => state === 'ok');
  // Releases up to 0.5.0 recorded the number only at the start of the text.
  return last !== undefined && (last.entries ?? Number.parseInt(last.event, 10)) !== 0;
}

function dryRunVerdict(holds: string, isSameView: boolean): string {
  if (holds !== '') return `is held back: ${holds}`;
  return isSameView ? 'would not run: the view has not changed since the last run' : 'would run on this view';
}
