import { expect, it, vi } from 'vitest';
import { OUTCOME_TOPICS } from '../../../../../src/api/event-results.ts';
import { parse } from '../../../../../src/api/schema.ts';
import { idOf, Outcomes } from '../../../../../src/handlers/user-events/results/outcomes.ts';
import { serveOutcomes } from '../../../../../src/handlers/user-events/results/reply.ts';
import { user } from '../../../events/samples.ts';

const EVENT = user('deploy', 5);

function reply(receipt: string, users = {}) {
  const serve = vi.fn();
  const cluster = { userEventLog: { receiptOf: () => receipt } };
  serveOutcomes(
    { clock: { now: () => 1_000 }, cluster, topics: { requests: () => ({ serve }) } },
    {
      outcomes: new Outcomes(),
      subscribers: () => [{ named: {}, handler: {} }],
      buffered: () => [user('deploy', 6)],
      ...users,
    },
  );
  return serve.mock.calls[0][1]('a', idOf(EVENT));
}

const buffered = () => [user('other', 4), EVENT];

it.each([
  ['missing', '', {}, 'not received', false],
  ['received', '', {}, 'unknown', false],
  ['received', ' without a handler', { subscribers: () => [] }, 'no handler', true],
  [
    'received',
    ' and buffered after an eviction',
    { buffered, outcomes: new Outcomes(0, undefined, 9) },
    'unknown',
    false,
  ],
  ['ignored', '', {}, 'not received', true],
  ['expired', '', {}, 'not received', true],
  ['expired', ' but buffered', { buffered }, 'unknown', false],
  ['coalesced', '', {}, 'dropped', true],
  ['coalesced', ' but buffered', { buffered }, 'unknown', false],
])('reports an undelivered event that is %s%s', (receipt, _, users, result, final) => {
  expect(reply(receipt, users)).toMatchObject({ ageMs: 0, outcome: { result, final, handlers: [] } });
});

it('reports the outcome and the age of exactly the requested event', () => {
  const outcomes = new Outcomes(100);
  for (const other of [user('deploy', 4), { ...EVENT, payload: Buffer.from('x') }])
    outcomes.add(200, other, []);
  outcomes.add(700, EVENT, [{ result: 'failed' }]);
  expect(reply('received', { outcomes })).toMatchObject({
    uptimeMs: 900,
    ageMs: 300,
    outcome: { result: 'failed' },
  });
});

it('accepts only a 64-bit decimal number as the Lamport time', () => {
  const times = ['0', '18446744073709551615', '', '-1', '1x', '1'.repeat(21)];
  const isValid = (ltime) => parse(OUTCOME_TOPICS['event.outcome'].request, { ...idOf(EVENT), ltime });
  expect(times.filter(isValid)).toEqual(times.slice(0, 2));
});
