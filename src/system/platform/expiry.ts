import type { Millis } from '../../base/machine.ts';
import type { Clock } from './clock.ts';

/** A smaller difference between the two clocks is imprecision, not a step of the wall clock. */
const MIN_STEP_MS: Millis = 2_000;

/**
 * The longest that a timer for an `Expiry` may wait. Timers stand still during a suspend, and the saved wall-clock time
 * must be corrected after a step.
 */
export const MAX_EXPIRY_WAIT_MS: Millis = 10_000;

export type ExpiryClock = Pick<Clock, 'wall' | 'uptime'>;

/**
 * The end of a duration. It is shown and saved as a wall-clock time, but a step of the wall clock neither shortens nor
 * extends the duration while the agent runs.
 */
export class Expiry {
  readonly #clock: ExpiryClock;
  readonly #uptime: Millis;
  #wall: number;

  /** @param wall the end according to the present wall clock */
  constructor(clock: ExpiryClock, wall: number) {
    this.#clock = clock;
    this.#wall = wall;
    this.#uptime = clock.uptime() + (wall - clock.wall());
  }

  get leftMs(): Millis {
    return this.#uptime - this.#clock.uptime();
  }

  /** The end according to the present wall clock, in ISO 8601. Changes only when the wall clock steps. */
  get time(): string {
    const wall = this.#clock.wall() + this.leftMs;
    if (Math.abs(wall - this.#wall) >= MIN_STEP_MS) this.#wall = wall;
    return new Date(this.#wall).toISOString();
  }
}
