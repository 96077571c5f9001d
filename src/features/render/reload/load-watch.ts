import type { HealthProblem } from '../../../api/health.ts';
import type { Clock } from '../../../system/platform/clock.ts';
import type { Unloaded } from '../core/reload-state.ts';
import { describeUnloaded, isOver } from './unloaded.ts';

const POLL_MS = 250;

/** Follows a program that has not loaded a renderer's file, between the renders. */
export class LoadWatch {
  readonly #clock: Clock;
  #unloaded: Unloaded | undefined;
  #cancel = (): void => undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @param resume called once, when the render that waits for the program can continue */
  follow(unloaded: Unloaded | undefined, resume?: () => void): void {
    this.#cancel();
    this.#unloaded = unloaded;
    if (resume === undefined) return;
    this.#cancel = this.#clock.after(POLL_MS, () =>
      unloaded === undefined || isOver(unloaded) ? resume() : this.follow(unloaded, resume),
    );
  }

  problems(path: string): readonly HealthProblem[] {
    const unloaded = this.#unloaded;
    if (unloaded === undefined || (unloaded.reload !== 'due' && isOver(unloaded))) return [];
    return [{ what: 'renderer', severity: 'warning', ...describeUnloaded(unloaded, path) }];
  }
}
