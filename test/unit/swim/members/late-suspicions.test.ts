import { expect, it } from 'vitest';
import type { SwimStatus } from '../../../../src/swim/delegate.ts';
import { LateSuspicionReplies } from '../../../../src/swim/members/late-suspicions.ts';
import type { Moves } from '../../../../src/swim/members/moves.ts';
import { encodeSuspect } from '../../../../src/swim/messages/messages.ts';
import { aliveOf, THERE } from '../../../support/machines/lone-swim.ts';
import { swimBench } from '../context.ts';

const ALIVE = aliveOf('b', 2, { incarnation: 5 });
const CONFIRMATION = encodeSuspect({ node: 'b', incarnation: 5, from: 'a' });

function setup(status: SwimStatus) {
  const { context, set } = swimBench();
  set('b', status).incarnation = 5;
  set('c', 'alive');
  const replies = new LateSuspicionReplies(context, { encode: () => ALIVE } as unknown as Moves);
  return ({ port = 1, name = 'b', incarnation = 5, from = 'c' } = {}) =>
    replies.to({ ...THERE, port }, { name, incarnation, from });
}

it('replies with the alive message only if the member has refuted the suspicion', () => {
  const reply = setup('alive');
  expect([reply({ incarnation: 4 }), reply()]).toEqual([ALIVE, undefined]);
});

it('confirms the suspicion of a dead member once per sender', () => {
  const reply = setup('dead');
  expect([reply(), reply({ port: 2 }), reply()]).toEqual([CONFIRMATION, CONFIRMATION, undefined]);
});

it('forgets old confirmations when there are too many', () => {
  const reply = setup('dead');
  for (let port = 1; port < 5_000; port += 1) reply({ port });
  expect(reply()).toEqual(CONFIRMATION);
});

it('confirms nothing if the member is not dead or the suspecting node is unknown', () => {
  expect(setup('suspect')()).toBeUndefined();
  expect(setup('left')()).toBeUndefined();
  expect(setup('dead')({ name: 'unknown' })).toBeUndefined();
  expect(setup('dead')({ from: 'unknown' })).toBeUndefined();
});
