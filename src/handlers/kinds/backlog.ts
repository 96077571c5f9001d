import type { SupervisedSpec } from '../supervised.ts';

interface Owner {
  readonly spec: Pick<SupervisedSpec, 'name' | 'queue'>;
}

/**
 * Logs a message when a full queue starts to drop events. Once the handler has caught up, logs how many events were
 * dropped.
 */
export class BacklogNotice {
  readonly #owner: Owner;
  readonly #warn: (text: string) => void;
  #lost = 0;

  constructor(owner: Owner, warn: (text: string) => void) {
    this.#owner = owner;
    this.#warn = warn;
  }

  lost(): void {
    if (this.#lost === 0) {
      const { name, queue } = this.#owner.spec;
      const which = queue.overflow === 'drop-oldest' ? 'oldest' : 'newest';
      this.#warn(`Handler '${name}' is ${queue.limit} events behind, dropping the ${which}`);
    }
    this.#lost += 1;
  }

  caughtUp(): void {
    if (this.#lost === 0) return;
    this.#warn(`Handler '${this.#owner.spec.name}' caught up, ${this.#lost} events were dropped`);
    this.#lost = 0;
  }
}
