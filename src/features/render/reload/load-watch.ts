import type { HealthProblem } from '../../../api/health.ts';
import type { Millis } from '../../../base/machine.ts';
import type { Clock } from '../../../system/platform/clock.ts';
import type { Unloaded } from '../core/reload-state.ts';
import type { ReloadMemory } from './reload.ts';
import { SharedReload } from './shared-reload.ts';
import { describeUnloaded, isOver } from './unloaded.ts';

const POLL_MS = 250;
/** After this time, `health` also advises a restart. */
const OVERDUE_MS = 60_000;

/** Follows a program that has not loaded a renderer's file, and keeps what the renderer owes between its renders. */
export class LoadWatch implements ReloadMemory {
  readonly share = new SharedReload();
  owes: ReloadMemory['owes'];
  lastGood: ReloadMemory['lastGood'];
  readonly #clock: Clock;
  #unloaded: Unloaded | undefined;
  #since: Millis = 0;
  #cancel = (): void => undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @param resume called once, when the render that waits for the program can continue */
  follow(unloaded: Unloaded | undefined, resume?: () => void): void {
    this.pause();
    const before = this.#unloaded;
    const hasProgressed =
      before?.reload === 'due' ? unloaded?.reload !== 'due' : before === undefined || isOver(before);
    if (hasProgressed) this.#since = this.#clock.now();
    this.#unloaded = unloaded;
    if (resume !== undefined) this.#poll(unloaded, resume);
  }

  /** Call this when a render begins. A call of `resume` during the render would cancel the backoff after a failure. */
  pause(): void {
    this.#cancel();
  }

  problems(path: string): readonly HealthProblem[] {
    const unloaded = this.#unloaded;
    if (unloaded === undefined || (unloaded.reload !== 'due' && isOver(unloaded))) return [];
    const isOverdue = this.#clock.now() - this.#since >= OVERDUE_MS;
    return [{ what: 'renderer', severity: 'warning', ...describeUnloaded(unloaded, path, isOverdue) }];
  }

  #poll(unloaded: Unloaded | undefined, resume: () => void): void {
    this.#cancel = this.#clock.after(POLL_MS, () =>
      unloaded === undefined || isOver(unloaded) || this.share.result
        ? resume()
        : this.#poll(unloaded, resume),
    );
  }
}
