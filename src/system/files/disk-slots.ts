// Limits how many threads of libuv's pool can wait for the disk. The agent's pool has 32 threads (`bin/launchers/start.ts`), which
// also resolve host names. Without a limit, a stalled disk would take all of them, and checks and joins would wait.

const MAX_FILE_WRITES = 14;
const MAX_RENDER_WRITES = 8;

/** Runs `work` when a slot is free. `work` must use one thread at a time, and must not wait for another slot. */
export type Slots = <T>(work: () => Promise<T>) => Promise<T>;

/** The queue needs no limit of its own, because each file's writer starts one write at a time. */
export function slots(count: number): Slots {
  let free = count;
  const waiting: (() => void)[] = [];
  return async (work) => {
    if (free > 0) free -= 1;
    else await new Promise<void>((resolve) => waiting.push(resolve));
    try {
      return await work();
    } finally {
      const next = waiting.shift();
      if (next === undefined) free += 1;
      else next();
    }
  };
}

export const inFileSlot = slots(MAX_FILE_WRITES);

/** Renderers have their own slots, so that a vote never queues behind many rendered files. */
export const inRenderSlot = slots(MAX_RENDER_WRITES);
