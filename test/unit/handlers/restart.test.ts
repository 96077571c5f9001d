import { expect, it } from 'vitest';
import type { ClusterEvent, MemberInfo } from '../../../src/events/event.ts';
import { HandlerRestart } from '../../../src/handlers/restart.ts';
import { SYSTEM_CLOCK } from '../../../src/runtime/platform.ts';

it("does not save this node's own join for the next process if a second restart starts before that event", async () => {
  const dispatched: ClusterEvent[] = [];
  const runner = {
    units: [],
    dispatch: (event: ClusterEvent) => void dispatched.push(event),
    wakeEarly() {},
  };
  const restart = new HandlerRestart({ runner, clock: SYSTEM_CLOCK, self: 'web', warn: () => undefined });
  restart.resume([], []);
  await restart.drain();
  restart.dispatch({ type: 'member-join', members: [{ name: 'web' } as MemberInfo] });
  expect([restart.save(), dispatched]).toEqual([[], []]);
});
