import type { Millis } from '../../base/machine.ts';
import { hasStopped, isChanging, type UnitProperties } from './unit-state.ts';
import { type UnitTraces, unitTraces } from './unit-traces.ts';

/** A unit that has been starting or stopping for this long is no longer in an ordinary restart. */
const MAX_RESTART_MS: Millis = 5_000;
/**
 * How long an answer is reused. A slow stop leaves no trace in the unit's files until its main process exits, and the
 * program refuses connections meanwhile.
 */
const MAX_AGE_MS: Millis = 10_000;

export interface UnitState {
  /** `changing` means that the unit starts or stops, so it may have processes, but cannot be relied on to serve. */
  readonly activity: 'running' | 'changing' | 'stopped';
  /** True if the unit is not running, but this may be a moment of a restart. */
  readonly mayBeRestarting: boolean;
}

/** A unit that is not running. */
export interface UnitOutage extends Pick<UnitState, 'mayBeRestarting'> {
  readonly name: string;
}

export const RUNNING: UnitState = { activity: 'running', mayBeRestarting: false };

interface Clocks {
  now(): Millis;
  /** The host's monotonic time, which systemd's timestamps use. */
  hostNow(): Millis;
}

interface Answer {
  readonly unit: UnitProperties;
  readonly at: Millis;
  /** Undefined if the answer must not be reused. */
  readonly fingerprint: string | undefined;
  /** When the unit began to start or stop. Undefined if it does neither. */
  readonly changingSince: Millis | undefined;
}

/** Follows the states of units, and asks systemd only when the files of a unit show a change. */
export class UnitWatch {
  readonly #clock: Clocks;
  readonly #query: (unit: string) => Promise<UnitProperties>;
  readonly #tracesOf: (unit: UnitProperties) => UnitTraces | undefined;
  readonly #answers = new Map<string, Answer>();

  constructor(
    clock: Clocks,
    query: (unit: string) => Promise<UnitProperties>,
    tracesOf: (unit: UnitProperties) => UnitTraces | undefined = unitTraces,
  ) {
    this.#clock = clock;
    this.#query = query;
    this.#tracesOf = tracesOf;
  }

  /** Returns the state of each unit, and forgets all other units. A unit counts as running if systemd does not answer. */
  async statesOf(names: ReadonlySet<string>): Promise<ReadonlyMap<string, UnitState>> {
    for (const name of this.#answers.keys()) if (!names.has(name)) this.#answers.delete(name);
    const states = new Map<string, UnitState>();
    for (const name of names) {
      const known = this.#answers.get(name);
      const answer = known !== undefined && this.#isCurrent(known) ? known : await this.#ask(name, known);
      this.#answers.set(name, answer);
      states.set(name, stateOf(answer));
    }
    return states;
  }

  #isCurrent({ unit, at, fingerprint, changingSince }: Answer): boolean {
    // The end of a start leaves no trace either. The questions become rarer while a unit stays in that state.
    const maxAgeMs = changingSince === undefined ? MAX_AGE_MS : pauseAfter(at - changingSince);
    if (fingerprint === undefined || this.#clock.now() - at >= maxAgeMs) return false;
    return this.#tracesOf(unit)?.fingerprint === fingerprint;
  }

  async #ask(name: string, previous: Answer | undefined): Promise<Answer> {
    const unit = await this.#query(name);
    const at = this.#clock.now();
    const traces = this.#tracesOf(unit);
    // The unit may have changed between the answer and the reading of its files. If they contradict each other, the
    // next call asks again, and accepts a contradiction that has stayed the same.
    const isSettled = traces !== undefined && (agree(unit, traces) || isSameState(unit, previous?.unit));
    // A oneshot unit does its work while it is `activating`.
    const isUnderWay = isChanging(unit) && (unit.Type !== 'oneshot' || hasStopped(unit));
    return {
      unit,
      at,
      fingerprint: isSettled ? traces.fingerprint : undefined,
      changingSince: isUnderWay ? this.#startOfChange(unit, at, previous) : undefined,
    };
  }

  #startOfChange(unit: UnitProperties, now: Millis, previous: Answer | undefined): Millis {
    if (previous?.changingSince !== undefined) {
      // After a long gap, this may be another restart.
      const isRecent = now - previous.at <= 2 * MAX_RESTART_MS;
      if (isRecent || isSameState(unit, previous.unit)) return previous.changingSince;
    }
    const enteredAt = Number(unit.StateChangeTimestampMonotonic) / 1_000;
    return enteredAt > 0 ? now - Math.max(0, this.#clock.hostNow() - enteredAt) : now;
  }
}

function pauseAfter(changingMs: Millis): Millis {
  return Math.min(MAX_RESTART_MS, changingMs - MAX_RESTART_MS);
}

function agree(unit: UnitProperties, { hasProcesses, hasMainProcess }: UnitTraces): boolean {
  return hasStopped(unit) ? !hasProcesses : hasMainProcess;
}

function isSameState(unit: UnitProperties, previous: UnitProperties | undefined): boolean {
  return unit.ActiveState === previous?.ActiveState && unit.InvocationID === previous.InvocationID;
}

function stateOf({ unit, at, changingSince }: Answer): UnitState {
  const mayBeRestarting = changingSince !== undefined && at - changingSince < MAX_RESTART_MS;
  if (hasStopped(unit)) return { activity: 'stopped', mayBeRestarting };
  return changingSince === undefined ? RUNNING : { activity: 'changing', mayBeRestarting };
}
