// Cooperative scheduling for long computations, so that gossip continues while such a computation runs.

/** A computation that yields wherever it may be interrupted. */
export type Steps<T> = Generator<void, T, void>;

const SLICE_MS = 5;

/**
 * The tail of the queue that all computations share. The shared queue ensures that only one time slice runs per turn of
 * the event loop.
 */
let lastTurn: Promise<void> = Promise.resolve();

const immediate = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/**
 * Waits until the event loop has run due timers and handled socket I/O. A single `setImmediate` does not guarantee
 * that.
 */
export function yieldToEventLoop(): Promise<void> {
  lastTurn = lastTurn.then(immediate).then(immediate);
  return lastTurn;
}

/**
 * Runs a computation in time slices. Yields to the event loop even before the first slice, because the caller may
 * already have blocked the event loop for a while. If `signal` aborts before the last slice, the promise rejects with
 * the signal's reason.
 */
export async function runInSlices<T>(steps: Steps<T>, signal?: AbortSignal): Promise<T> {
  for (;;) {
    await yieldToEventLoop();
    const sliceEnd = performance.now() + SLICE_MS;
    do {
      const step = steps.next();
      if (step.done) return step.value;
    } while (performance.now() < sliceEnd);
    signal?.throwIfAborted();
  }
}

export function runAtOnce<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

/** Like `Array.prototype.map`, but can be paused between items. */
export function* mapSteps<T, U>(items: Iterable<T>, convert: (item: T) => U): Steps<U[]> {
  const results: U[] = [];
  for (const item of items) {
    results.push(convert(item));
    yield;
  }
  return results;
}
