import { expect, it } from 'vitest';
import { deliver } from '../../../../src/handlers/dispatch.ts';
import { until } from '../../../support/until.ts';
import { member, user } from '../../events/samples.ts';
import { namedHandler, namedRunner } from '../harness.ts';

const SLOW = { attempts: 1, backoffMs: 3_600_000, maxBackoffMs: 3_600_000, jitter: 0 };
const FIVE = 'member-join\n'.repeat(5);

function failingList(fields = {}) {
  const run = 'echo $SERF_EVENT >> DIR/runs; exit 1';
  const { runner, file } = namedRunner([namedHandler('h', { run, memberAttempts: 5, ...fields })]);
  deliver(runner, { type: 'member-join', members: [member('a')] });
  const state = (wanted: string) => until(wanted, () => runner.handlers[0]?.status.state === wanted);
  return { runner, file, state };
}

it('gives a member event five attempts by default', async () => {
  const { file, state } = failingList();
  await state('idle');
  expect(file('runs')).toBe(FIVE);
});

it('ends the backoff for a waiting event, and does not repeat a user event', async () => {
  const { runner, file, state } = failingList({ retry: SLOW });
  await state('retrying');
  deliver(runner, user('u', 1));
  await state('idle');
  expect(file('runs')).toBe(`${FIVE}user\n`);
});

it('ends the backoff when the agent stops', async () => {
  const { runner, file, state } = failingList({ retry: SLOW });
  await state('retrying');
  await runner.stop();
  expect(file('runs')).toBe(FIVE);
});

it('does not repeat a run that has timed out', async () => {
  const { runner, state } = failingList({ run: 'sleep 60', timeoutMs: 50 });
  await state('idle');
  expect(runner.handlers[0]?.status.runs).toBe(1);
});
