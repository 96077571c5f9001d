import { Deadlines } from '../../../base/deadlines.ts';
import type { Millis } from '../../../base/machine.ts';

/** Virtual time and everything that is to come, in one order: by instant, then by being caused. */
export class Timeline {
  readonly #deadlines = new Deadlines();
  #now: Millis = 0;

  get now(): Millis {
    return this.#now;
  }

  /** The next instant at which something happens; `Infinity` for never. */
  get nextAt(): Millis {
    return this.#deadlines.next();
  }

  push(at: Millis, action: () => void): void {
    this.#deadlines.once(at, action);
  }

  /** For what happens again and again: the function returned sets or moves the next time; `Infinity` takes it away. */
  wake(action: () => void): (at: Millis) => void {
    const slot = this.#deadlines.slot(action);
    return (at) => {
      if (at === Number.POSITIVE_INFINITY) slot.cancel();
      else slot.set(Math.max(at, this.#now));
    };
  }

  /** Does whatever happens at `nextAt`, once; there must be something. */
  step(): void {
    this.#now = Math.max(this.#now, this.nextAt);
    this.#deadlines.take(this.#now)?.(this.#now);
  }

  /** Lets everything happen up to an instant, which becomes the present. */
  runTo(until: Millis): void {
    while (this.nextAt <= until) this.step();
    this.#now = Math.max(this.#now, until);
  }
}

/**
 * One node's monotonic clock as a function of the world's time: a straight line that may change its slope and jump
 * ahead. It may stand still, and never goes backwards.
 */
export class NodeClock {
  #worldFrom: Millis = 0;
  #localFrom: Millis = 0;
  #rate = 1;

  /** Node milliseconds per world millisecond; 0 while the clock stands still. */
  get rate(): number {
    return this.#rate;
  }

  /** What the clock shows at a world instant, which must not lie before the last change. */
  at(world: Millis): Millis {
    return this.#localFrom + (world - this.#worldFrom) * this.#rate;
  }

  /** The world instant at which the clock will show `local`; `Infinity` for never. */
  worldAt(local: Millis): Millis {
    if (local <= this.#localFrom) return this.#worldFrom;
    return this.#rate === 0
      ? Number.POSITIVE_INFINITY
      : this.#worldFrom + (local - this.#localFrom) / this.#rate;
  }

  /** Runs at another rate from `world` on; 0 or more. */
  setRate(world: Millis, rate: number): void {
    this.#localFrom = this.at(world);
    this.#worldFrom = world;
    this.#rate = Math.max(0, rate);
  }

  /** Jumps ahead by `ms` at `world`; a negative jump does nothing, since a monotonic clock cannot. */
  step(world: Millis, ms: Millis): void {
    this.#localFrom = this.at(world) + Math.max(0, ms);
    this.#worldFrom = world;
  }
}
