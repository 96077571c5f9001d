import type { Machine, Millis } from '../../base/machine.ts';
import type { Cancel, Clock } from './clock.ts';

/** Passes inputs to a synchronous state machine, and keeps one timer for the machine's next deadline. */
export class Driver {
  readonly #clock: Clock;
  readonly #machine: Pick<Machine, 'tick' | 'nextDeadline'>;
  #cancel: Cancel | undefined;
  #armedFor: Millis = Number.POSITIVE_INFINITY;
  #isStopped = false;

  constructor(clock: Clock, machine: Pick<Machine, 'tick' | 'nextDeadline'>) {
    this.#clock = clock;
    this.#machine = machine;
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** Calls `input` with the current time, and then sets the timer, even if `input` has thrown. */
  run<T>(input: (now: Millis) => T): T {
    try {
      return input(this.#clock.now());
    } finally {
      this.schedule();
    }
  }

  /** Sets the timer. Call this method if the machine's deadline has changed outside `run`. */
  schedule(): void {
    const at = this.#isStopped ? Number.POSITIVE_INFINITY : this.#machine.nextDeadline();
    if (at === this.#armedFor) return;
    this.#cancel?.();
    this.#armedFor = at;
    if (at === Number.POSITIVE_INFINITY) return;
    this.#cancel = this.#clock.after(at - this.#clock.now(), () => {
      this.#armedFor = Number.POSITIVE_INFINITY;
      this.run((now) => this.#machine.tick(now));
    });
  }

  /** Stops the ticks permanently. */
  stop(): void {
    this.#isStopped = true;
    this.schedule();
  }
}
