import type { RunCause, RunRecord } from '../api/handlers.ts';
import { NO_BYTES } from '../base/bytes.ts';
import { jsonIn } from '../base/text.ts';
import type { ClusterEvent } from '../events/event.ts';
import type { Balancer } from '../features/policy/balancer.ts';
import { RunningProgram, type ScriptResult } from '../system/programs/running-program.ts';
import { ChannelPool } from '../system/scripts/channels.ts';
import { RunHistory } from '../system/scripts/history.ts';
import type { ProgramRun } from '../system/scripts/outcome.ts';
import { launchOf, runSupervised, type SupervisedWork } from '../system/scripts/program.ts';
import type { ProgramRunner } from '../system/scripts/runner.ts';
import { recordedRun } from '../system/scripts/runner.ts';
import type { NamedProgram } from '../system/scripts/spec.ts';
import { DEFAULT_HANDLER_LIMITS, type HandlerContext, type HandlerLimits } from './context.ts';
import { eventOfJson } from './input/event-json.ts';
import { classicUnit, scriptFingerprint, scriptUnit } from './kinds/event-handlers.ts';
import { PersistentUnit } from './kinds/persistent-unit.ts';
import { StateUnit } from './kinds/state-unit.ts';
import type { HandlerSpec } from './spec.ts';
import type { SupervisedSpec } from './supervised.ts';
import type { HandlerUnit, UnitParts } from './unit.ts';

export interface HandlerRunnerOptions extends Pick<UnitParts, 'runProgram'> {
  /** The entries of `event_handlers`. */
  readonly handlers: readonly HandlerSpec[];
  readonly supervised?: readonly SupervisedSpec[] | undefined;
  readonly context: HandlerContext;
  readonly limits?: Partial<HandlerLimits> | undefined;
  /** Where runs are recorded. Defaults to an in-memory history. */
  readonly history?: RunHistory | undefined;
}

/**
 * Dispatches events to handlers. Each handler has its own bounded queue, and handlers run concurrently. A hung handler
 * therefore does not delay the other handlers. Dispatching never blocks and never throws.
 */
export class HandlerRunner implements ProgramRunner {
  readonly history: RunHistory;
  readonly #parts: UnitParts;
  #units: readonly HandlerUnit[] = [];
  /** Handlers that were removed by a reload. Each handler stays in this set until its last run finishes. */
  readonly #retired = new Set<HandlerUnit>();
  #stopped: Promise<void> | undefined;

  constructor(options: HandlerRunnerOptions) {
    const { context, runProgram } = options;
    this.history = options.history ?? new RunHistory({ clock: context.clock });
    const pool = new ChannelPool((reason) => {
      context.log('WARN', `Handlers get sockets instead of pipes, so they cannot open /dev/stdin: ${reason}`);
    });
    const limits = { ...DEFAULT_HANDLER_LIMITS, ...options.limits };
    this.#parts = { context, limits, pool, runProgram, history: this.history, inherited: { ...process.env } };
    const supervised = options.supervised ?? [];
    this.replace(options.handlers, supervised);
    this.#resume(supervised);
  }

  /** All handlers in configuration order, with `event_handlers` first. */
  get units(): readonly HandlerUnit[] {
    return this.#units;
  }

  /** Offers the event to every handler. Ignored after `stop`. */
  dispatch(event: ClusterEvent): void {
    if (this.#stopped !== undefined) return;
    for (const unit of this.#units) unit.offer(event);
  }

  /**
   * Notifies the state handlers of a change to the members or their services, without waiting for the coalesced event.
   */
  wakeEarly(): void {
    if (this.#stopped !== undefined) return;
    for (const unit of this.#units) if (unit instanceof StateUnit) unit.wakeEarly();
  }

  /** Returns the state handlers, which must confirm a drain. */
  balancers(): readonly Balancer[] {
    return this.#units.flatMap((unit) => (unit instanceof StateUnit ? [unit.asBalancer()] : []));
  }

  begin(spec: NamedProgram, work: SupervisedWork, cause: RunCause, attempt: number): ProgramRun {
    const start = { handler: spec.name, cause, attempt, about: work.subject };
    // The owner of a duty has only a fraction of its lease to stop the work.
    const isUrgent = work.subject === 'duty-lost';
    return recordedRun(this.history, start, () => runSupervised(spec, this.#parts, work), isUrgent);
  }

  async runQuietly(
    spec: NamedProgram,
    about: ReadonlyMap<string, string>,
    until: AbortSignal,
    abortGraceMs = this.#parts.limits.abortGraceMs,
  ): Promise<ScriptResult> {
    const launch = launchOf(spec, about, this.#parts);
    const channels = await this.#parts.pool.acquire(NO_BYTES, launch);
    const running = new RunningProgram({
      channels,
      timeoutMs: spec.timeoutMs,
      termGraceMs: spec.stopGraceMs,
    });
    const result = await running.doneOrStopped(until, abortGraceMs);
    return result;
  }

  /**
   * Replaces the set of handlers. A handler that is in both the old and the new set keeps its queue and its current
   * run. A removed handler finishes its current run and loses its queued events.
   */
  replace(handlers: readonly HandlerSpec[], supervised: readonly SupervisedSpec[] = []): void {
    if (this.#stopped !== undefined) return;
    const kept = new Set(this.#units);
    const byFingerprint = indexedRemover(kept, ({ spec }) => spec.fingerprint);
    const byName = indexedRemover(kept, ({ spec }) => spec.name);
    const scripts = handlers.map(
      (spec) => byFingerprint(scriptFingerprint(spec)) ?? scriptUnit(spec, this.#parts),
    );
    const units = supervised.map((spec) => {
      const same = byName(spec.name, (unit) => unit.spec.fingerprint === spec.fingerprint);
      if (same instanceof StateUnit) same.reloaded();
      if (same !== undefined) return same;
      const changed = byName(spec.name, (unit) => unit instanceof StateUnit && spec.kind === 'state');
      if (!(changed instanceof StateUnit)) return this.#newUnit(spec);
      changed.reconfigure(spec);
      return changed;
    });
    this.#units = [...scripts, ...units];
    for (const unit of kept) this.#retire(unit);
  }

  /**
   * Stops accepting events, lets the handlers drain their queues for `stopWaitMs`, then terminates the remaining runs
   * (TERM, then KILL after the grace period). Resolves when nothing is running. A second call waits for the same
   * shutdown.
   */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop([...this.#units, ...this.#retired]);
    return this.#stopped;
  }

  /** Terminates all runs (TERM, then KILL after half a second) and drops queued events. Also works during `stop`. */
  async abort(): Promise<void> {
    const stopped = this.stop();
    endAll([...this.#units, ...this.#retired], this.#parts.limits.abortGraceMs);
    await stopped;
  }

  async #stop(units: readonly HandlerUnit[]): Promise<void> {
    const finished = Promise.all(units.map((unit) => unit.finish()));
    const { stopWaitMs, termGraceMs } = this.#parts.limits;
    const cancel = this.#parts.context.clock.after(stopWaitMs, () => endAll(units, termGraceMs), true);
    await finished;
    cancel();
    this.#parts.pool.close();
    // The agent waits for the last write with a time limit, together with all other writes.
    void this.history.close();
  }

  #retire(unit: HandlerUnit): void {
    const { stopWaitMs, termGraceMs } = this.#parts.limits;
    unit.clear();
    this.#retired.add(unit);
    // Ordinary runs exit or time out, but a persistent process may never exit on its own.
    const cancel =
      unit instanceof PersistentUnit
        ? this.#parts.context.clock.after(stopWaitMs, () => unit.stop(termGraceMs))
        : undefined;
    void unit.finish().then(() => {
      cancel?.();
      this.#retired.delete(unit);
    });
  }

  #newUnit(spec: SupervisedSpec): HandlerUnit {
    switch (spec.kind) {
      case 'classic':
        return classicUnit(spec, this.#parts);
      case 'persistent':
        return new PersistentUnit(spec, this.#parts);
      case 'state':
        return new StateUnit(spec, this.#parts);
    }
  }

  /**
   * Logs the runs that were interrupted when the previous agent process stopped. Repeats such a run if the handler's
   * configuration asks for a rerun.
   */
  #resume(supervised: readonly SupervisedSpec[]): void {
    for (const record of this.history.interrupted) {
      const { handler, kind, event, id } = record;
      // A job is never repeated, and the job's target reports the interruption.
      if (kind === 'job') continue;
      const isAsked = supervised.some(({ name, rerunInterrupted }) => name === handler && rerunInterrupted);
      const again = isAsked && kind !== 'renderer' ? repeatable(record) : undefined;
      const who = kind === 'renderer' ? 'Renderer' : 'Handler';
      const rest =
        kind === 'renderer'
          ? "; the agent inspects the renderer's file and completes the remaining steps"
          : '';
      this.#parts.context.log(
        'WARN',
        `${who} '${handler}' was interrupted on ${event} when the agent ended (run ${id})${again === undefined ? rest : '; it is run again'}`,
      );
      const unit = this.#units.find(({ spec }) => spec.name === handler);
      if (again !== undefined) void unit?.again(again, 'interrupted');
    }
  }
}

/**
 * Returns the event of an interrupted run so that the run can be repeated. Returns undefined if the event was already
 * rerun once, because that event may be the cause of the agent's crashes.
 */
function repeatable(record: RunRecord): ClusterEvent | undefined {
  if (record.cause === 'interrupted' || record.content === undefined) return undefined;
  return eventOfRecord(record);
}

/** Returns the event of a run, or undefined if the run's record does not contain the event. */
export function eventOfRecord({ content }: RunRecord): ClusterEvent | undefined {
  return content === undefined ? undefined : eventOfJson(jsonIn(content));
}

function endAll(units: readonly HandlerUnit[], graceMs: number): void {
  for (const unit of units) {
    unit.clear();
    unit.stop(graceMs);
  }
}

/**
 * Returns a function that removes the first unit with a given key. The units are indexed by key so that a reload takes
 * linear time.
 */
function indexedRemover(units: Set<HandlerUnit>, keyOf: (unit: HandlerUnit) => string) {
  const index = new Map<string, Set<HandlerUnit>>();
  for (const unit of units)
    index.set(keyOf(unit), (index.get(keyOf(unit)) ?? new Set<HandlerUnit>()).add(unit));
  return (key: string, matches = (_: HandlerUnit): boolean => true): HandlerUnit | undefined => {
    const candidates = index.get(key) ?? new Set();
    for (const unit of candidates) {
      if (!units.has(unit) || !matches(unit)) continue;
      units.delete(unit);
      candidates.delete(unit);
      return unit;
    }
    return undefined;
  };
}
