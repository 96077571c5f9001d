import type { Millis } from '../../../src/base/machine.ts';
import type { World } from '../../../src/sim/world/world.ts';

/** Resolves when every pending promise callback has run. Their order is deterministic. */
function microtasks(): Promise<void> {
  return new Promise((resolve) => queueMicrotask(() => process.nextTick(resolve)));
}

const outsideWork = new WeakMap<World, (() => Promise<void>)[]>();

/** Runs work that needs the real event loop, such as loading a module. Virtual time stands still in the meantime. */
export function outsideOf<T>(world: World, work: () => Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    outsideWork.set(world, [...(outsideWork.get(world) ?? []), () => work().then(resolve, reject)]);
  });
}

/**
 * Runs a world until `isDone` returns true, or for `limitMs`. As in Node.js, promise callbacks run after each event.
 * Resolves to false if the time has passed first.
 */
export async function runUntil(world: World, isDone: () => boolean, limitMs: Millis): Promise<boolean> {
  const until = world.now + limitMs;
  do {
    await microtasks();
    for (
      let work = outsideWork.get(world)?.shift();
      work !== undefined;
      work = outsideWork.get(world)?.shift()
    ) {
      await work();
      await microtasks();
    }
    if (isDone()) return true;
  } while (world.step(until));
  return false;
}

export async function runFor(world: World, ms: Millis): Promise<void> {
  await runUntil(world, () => false, ms);
}

/** Runs a world until `work` has settled, and settles in the same way. Rejects after `limitMs`. */
export async function runToEnd<T>(world: World, work: Promise<T>, limitMs: Millis = 60_000): Promise<T> {
  let isSettled = false;
  const settled = (): void => {
    isSettled = true;
  };
  work.then(settled, settled);
  if (await runUntil(world, () => isSettled, limitMs)) return work;
  throw new Error(`the work has not ended after ${limitMs} ms of virtual time`);
}
