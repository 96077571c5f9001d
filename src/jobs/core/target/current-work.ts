import type { Settled } from '../link.ts';
import type { Cancel } from './parts.ts';

/** The work of a run's current state. Callbacks of abandoned work are ignored. */
export class CurrentWork {
  /** Increases whenever the work is abandoned. */
  generation = 0;
  cancelWait: Cancel | undefined;

  abandon(): void {
    this.generation += 1;
    this.cancelWait?.();
    this.cancelWait = undefined;
  }

  /** Returns a callback that is ignored if the work has been abandoned in the meantime. */
  guard<T>(settled: Settled<T>): Settled<T> {
    const { generation } = this;
    return (now, outcome) => {
      if (generation === this.generation) settled(now, outcome);
    };
  }
}
