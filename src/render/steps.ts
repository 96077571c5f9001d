import type { Millis } from '../base/machine.ts';

/** Long computations, split into steps so that the agent's only thread keeps gossiping while they run. */

/** A computation that may be paused at each `yield`. */
export type Steps<T> = Generator<void, T, void>;

/** How long a computation runs before the event loop gets a turn. */
const SLICE_MS: Millis = 5;

/** All computations share one queue, so a turn of the event loop runs one slice, however many are waiting. */
let lastTurn: Promise<void> = Promise.resolve();

/** Resolves in a later turn of the event loop that no other computation uses. */
export function nextTurn(): Promise<void> {
  lastTurn = lastTurn.then(() => new Promise((resolve) => setImmediate(resolve)));
  return lastTurn;
}

/** Runs a computation without pauses. This suits commands, which do not gossip. */
export function runAtOnce<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Runs a computation in slices. If `signal` aborts while slices remain, rejects with its reason. */
export async function runInSlices<T>(steps: Steps<T>, signal?: AbortSignal): Promise<T> {
  for (;;) {
    await nextTurn();
    const end = performance.now() + SLICE_MS;
    do {
      const step = steps.next();
      if (step.done === true) return step.value;
    } while (performance.now() < end);
    signal?.throwIfAborted();
  }
}
