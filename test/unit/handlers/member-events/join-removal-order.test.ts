import { expect, it } from 'vitest';
import {
  JoinRemovalOrder,
  MAX_TURN_WAIT_MS,
} from '../../../../src/handlers/member-events/join-removal-order.ts';
import { handler } from './ledger/scene.ts';

function line() {
  const timers = new Map<() => void, number>();
  const [started, warnings]: string[][] = [[], []];
  const after = (ms: number, action: () => void) => {
    timers.set(action, ms);
    return () => timers.delete(action);
  };
  const turns = new JoinRemovalOrder({ clock: { after }, log: (_, text) => warnings.push(text) });
  const take = (types: string) => {
    const turn = turns.take(types, handler('', types).types);
    if (turn.ready === undefined) started.push(types);
    else void turn.ready.then(() => started.push(types));
    return turn;
  };
  return { take, timers, started, warnings };
}

it.each([
  ['join', 'leave failed', true],
  ['leave', 'failed', true],
  ['join', 'join update', false],
  ['failed', 'leave failed', false],
  ['join leave', 'failed', false],
])('decides whether scripts for "%s" and "%s" take turns', (first, second, waits) => {
  const { take } = line();
  take(first);
  expect(take(second).ready !== undefined).toBe(waits);
});

it('starts a waiting removal before the next join', async () => {
  const { take, started } = line();
  const [join, leave] = [take('join'), take('leave')];
  join.end();
  take('join');
  await leave.ready;
  expect(started).toEqual(['join', 'leave']);
});

it.each(['ends', 'is overtaken'])(
  'starts only the next of two waiting runs when the active run %s',
  async (how) => {
    const { take, timers, started } = line();
    const [join, leave, failed] = ['join', 'leave', 'failed'].map(take);
    if (how === 'ends') join.end();
    else [...timers.keys()][0]();
    await Promise.resolve();
    expect(started).toEqual(['join', 'leave']);
    leave.end();
    await failed.ready;
    expect(timers.size).toBe(0);
  },
);

it('ends the wait for a slow run with a warning, and does not wait for that run again', async () => {
  const { take, timers, warnings } = line();
  take('join');
  const leave = take('leave');
  const [[fire, ms]] = timers;
  fire();
  await leave.ready;
  leave.end();
  expect([ms, take('leave').ready, warnings]).toEqual([
    MAX_TURN_WAIT_MS,
    undefined,
    [expect.stringContaining('flock')],
  ]);
});
