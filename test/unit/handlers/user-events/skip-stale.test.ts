import { afterEach, expect, test, vi } from 'vitest';
import { eventJson } from '../../../../src/events/json.ts';
import { deliver } from '../../../../src/handlers/dispatch.ts';
import { eventOfJson } from '../../../../src/handlers/input/event-json.ts';
import { user } from '../../events/samples.ts';
import { namedHandler, namedRunner, realRunner } from '../harness.ts';

const FRESH = user('deploy', 42);
const STALE = user('deploy', 41, { stale: true });
const RECORD = 'echo "$SERF_USER_LTIME:$(printenv REEVE_EVENT_STALE)" >> DIR/out';

afterEach(() => void vi.unstubAllEnvs());

test.each([
  ['a Serf handler', () => realRunner([`user=${RECORD}`])],
  ['a named handler', () => namedRunner([namedHandler('h', { run: RECORD })])],
])(
  '%s gets REEVE_EVENT_STALE only for a stale event, even if the agent has the variable',
  async (_, start) => {
    vi.stubEnv('REEVE_EVENT_STALE', 'inherited');
    const { runner, file } = start();
    deliver(runner, FRESH);
    deliver(runner, STALE);
    await runner.stop();
    expect(file('out')).toBe('42:\n41:1\n');
  },
);

test('a persistent handler receives the stale flag in the JSON line of a stale event', async () => {
  const { runner, file } = namedRunner([namedHandler('h', { kind: 'persistent', run: 'cat > DIR/out' })]);
  deliver(runner, FRESH);
  deliver(runner, STALE);
  await runner.stop();
  const lines = file('out').trim().split('\n');
  expect(lines.map((line) => JSON.parse(line).stale)).toEqual([undefined, true]);
});

test.each([
  ['classic', RECORD],
  ['persistent', 'cat > DIR/out'],
] as const)(
  'a %s handler with skip_stale skips and logs the stale events that it selects',
  async (kind, run) => {
    const filters = [{ type: 'user', name: 'deploy' }] as const;
    const { runner, context, file } = namedRunner([
      namedHandler('h', { kind, run, filters, skipStale: true }),
    ]);
    for (const event of [FRESH, STALE, user('other', 1, { stale: true })]) deliver(runner, event);
    expect(runner.handlers[0]?.dryRun(STALE)).toMatchObject({
      runs: false,
      verdict: expect.stringContaining('skip_stale'),
    });
    await runner.stop();
    expect(file('out').match(/4\d/g)).toEqual(['42']);
    expect(context.lines.filter((line) => line.includes('stale'))).toEqual([
      "[INFO] Handler 'h' skipped the stale event 'deploy' (Lamport time 41), because a newer event with that name arrived first",
    ]);
  },
);

test('the stale flag survives the JSON encoding that a restart and the run history use', () => {
  expect(eventOfJson(eventJson(STALE))).toHaveProperty('stale', true);
  expect(eventOfJson(eventJson(FRESH))).not.toHaveProperty('stale');
});
