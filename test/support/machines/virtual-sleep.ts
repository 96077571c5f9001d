import { setImmediate } from 'node:timers/promises';
import type { World } from '../../../src/sim/world/world.ts';

interface Sleeper {
  readonly at: number;
  readonly wake: () => void;
}

/** Lets the agent's asynchronous code sleep in virtual time. */
export class VirtualSleep {
  readonly #world: World;
  #sleepers: Sleeper[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  /** Resolves after `ms` of virtual time. */
  sleep(ms: number): Promise<void> {
    return new Promise((wake) => {
      this.#sleepers.push({ at: this.#world.now + ms, wake });
    });
  }

  /**
   * Advances virtual time until `done` returns true. Returns the elapsed time, or infinity if it exceeds the
   * limit.
   */
  async run(limitMs: number, done: () => boolean): Promise<number> {
    const from = this.#world.now;
    while (!done()) {
      const left = from + limitMs - this.#world.now;
      if (left <= 0) return Number.POSITIVE_INFINITY;
      // Code that has just woken may sleep again, so it must run before time advances.
      await setImmediate();
      const next = Math.min(...this.#sleepers.map(({ at }) => at));
      this.#world.run(Math.max(0, Math.min(left, 250, next - this.#world.now)));
      const due = this.#sleepers.filter(({ at }) => at <= this.#world.now);
      this.#sleepers = this.#sleepers.filter(({ at }) => at > this.#world.now);
      for (const { wake } of due) wake();
    }
    return this.#world.now - from;
  }
}
