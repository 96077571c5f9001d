import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { WorkQueue } from '../../../../../src/features/dns/server/work-queue.ts';
import { SYSTEM_CLOCK } from '../../../../../src/runtime/platform.ts';

it('runs jobs in order, and yields to the event loop after 5 ms', async () => {
  let now = 0;
  const queue = new WorkQueue({ ...SYSTEM_CLOCK, now: () => now });
  const done: number[] = [];
  for (let i = 0; i < 7; i += 1) {
    queue.run(() => {
      now += 2;
      done.push(i);
    });
  }
  expect(done).toEqual([0, 1, 2]);
  await nextTurn();
  expect(done).toEqual([0, 1, 2, 3, 4, 5]);
  await nextTurn();
  expect(done).toHaveLength(7);
});

it('is full when 2,048 jobs are waiting', async () => {
  let now = 0;
  const queue = new WorkQueue({ ...SYSTEM_CLOCK, now: () => now });
  queue.run(() => {
    now = 10;
  });
  for (let i = 0; i < 2_048; i += 1) queue.run(() => undefined);
  expect(queue.isFull).toBe(true);
  await nextTurn();
  expect(queue.isFull).toBe(false);
});
