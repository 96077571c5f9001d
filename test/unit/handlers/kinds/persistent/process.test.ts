import { existsSync, writeFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { deliver } from '../../../../../src/handlers/dispatch.ts';
import { holdTimers } from '../../../../support/held-timers.ts';
import { until } from '../../../../support/until.ts';
import { query, user } from '../../../events/samples.ts';
import { alive, namedHandler, namedRunner } from '../../harness.ts';

const kind = 'persistent' as const;
const payload = (text: string): { payload: Uint8Array } => ({ payload: Buffer.from(text) });
const lines = (text: string) =>
  text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as { id: number; payload: string; attempt?: number });

/** A script that appends each input line to `out` and acknowledges it. */
const ACKNOWLEDGING = [
  'while read -r line; do printf "%s\\n" "$line" >> DIR/out',
  'id=$(printf "%s" "$line" | cut -d: -f2 | cut -d, -f1)',
  'echo "{\\"ack\\": $id}"; done',
].join('; ');

describe('a persistent handler', () => {
  test('is one process that reads every event as a line of JSON', async () => {
    const { runner, file } = namedRunner([
      namedHandler('h', { kind, run: 'echo $$ >> DIR/pid; cat > DIR/out' }),
    ]);
    for (let n = 1; n <= 500; n += 1) deliver(runner, user('u', n, payload(`p${n}`)));
    await runner.stop();
    const read = lines(file('out'));
    // The queue holds 100 events. The excess is dropped, because it arrives before the process can read.
    expect(read.at(-1)).toEqual({ id: read.length, event: 'user', name: 'u', ltime: 500, payload: 'p500' });
    expect(file('pid').trim().split('\n')).toHaveLength(1);
    expect(runner.handlers[0]?.status.dropped).toBe(500 - read.length);
  });

  test('that dies is restarted after a backoff, and is recorded in the run history', async () => {
    const run = 'echo x >> DIR/lives; echo broken >&2; exit 4';
    const { runner, context, file } = namedRunner([namedHandler('h', { kind, run })]);
    await until('three lives', () => file('lives').length >= 6);
    await runner.abort();
    expect(runner.history.of('h').at(-1)).toMatchObject({
      cause: 'process',
      exit: 'exit status 4',
      stderr: 'broken\n',
    });
    expect(context.lines).toContain(
      "[WARN] Handler 'h' has exited (exit status 4: broken); restarting in 0.0s",
    );
  });

  test('that uses acknowledgements receives no more events than its in-flight limit, and no duplicates', async () => {
    const run = 'head -n 3 > DIR/first; while [ ! -e DIR/go ]; do sleep 0.01; done; cat > DIR/rest';
    const spec = namedHandler('h', { kind, run, acknowledge: true, inFlight: 3 });
    const { runner, file } = namedRunner([spec], { limits: { stopWaitMs: 50 } });
    for (let n = 1; n <= 10; n += 1) deliver(runner, user('u', n));
    await until('the window', () => lines(file('first')).length === 3, { failFast: true });
    expect(runner.handlers[0]?.status).toMatchObject({ queued: 7, figures: { in_flight: 3, delivered: 0 } });
  });

  test('receives its unacknowledged events again after a restart, first and in order', async () => {
    const run = `if [ ! -e DIR/died ]; then head -n 4 > DIR/lost; touch DIR/died; exit 1; fi; ${ACKNOWLEDGING}`;
    const retry = { attempts: 0, backoffMs: 1, maxBackoffMs: 5, jitter: 0 };
    const spec = namedHandler('h', { kind, run, acknowledge: true, inFlight: 4, retry });
    const { runner, file } = namedRunner([spec]);
    for (let n = 1; n <= 8; n += 1) deliver(runner, user('u', n, payload(String(n))));
    await until('all eight', () => runner.handlers[0]?.status.figures['delivered'] === 8);
    await runner.stop();
    expect(lines(file('lost')).map(({ id }) => id)).toEqual([1, 2, 3, 4]);
    const again = lines(file('out'));
    expect(again.map((line) => line.payload)).toEqual(['1', '2', '3', '4', '5', '6', '7', '8']);
    expect(again.map((line) => line.attempt)).toEqual([
      2,
      2,
      2,
      2,
      undefined,
      undefined,
      undefined,
      undefined,
    ]);
  });

  test('drops an event after the maximum number of deliveries, and continues with the next', async () => {
    const run = `read -r line; case "$line" in *poison*) exit 1;; esac; echo "$line" >> DIR/out; echo '{"ack": 2}'; cat`;
    const retry = { attempts: 3, backoffMs: 1, maxBackoffMs: 5, jitter: 0 };
    const spec = namedHandler('h', { kind, run, acknowledge: true, inFlight: 1, retry });
    const { runner, file } = namedRunner([spec]);
    deliver(runner, user('u', 1, payload('poison')));
    deliver(runner, user('u', 2, payload('fine')));
    await until('the second', () => lines(file('out')).length === 1, { failFast: true });
    expect(runner.handlers[0]?.status.dropped).toBe(1);
  });

  test('answers a query with its acknowledgement', async () => {
    const run = `read -r line; echo '{"ack": 1, "answer": "fine"}'; cat > /dev/null`;
    const { runner, context } = namedRunner([namedHandler('h', { kind, run })]);
    deliver(runner, query('load', { id: 77 }));
    await until('the answer', () => context.answers.length === 1);
    expect(context.answers).toEqual([{ id: 77, text: 'fine' }]);
  });

  test('that hangs is terminated after its timeout and restarted', async () => {
    const run = 'echo x >> DIR/lives; exec sleep 60';
    const timeout = holdTimers(200);
    const spec = namedHandler('h', { kind, run, acknowledge: true, timeoutMs: 200 });
    const { runner, context, file } = namedRunner([spec]);
    deliver(runner, user('u', 1));
    await until('the first life', () => file('lives') === 'x\n');
    await timeout.expire();
    await until('the second life', () => file('lives') === 'x\nx\n');
    expect(context.lines).toContain(
      "[ERR] Handler 'h' has not read or acknowledged any event for 0.2s; terminating the handler",
    );
  });

  test('that hangs buffers no more than its queue and the pipe hold', async () => {
    const { runner } = namedRunner([namedHandler('h', { kind, run: 'exec sleep 60', timeoutMs: 0 })]);
    await until('the process', () => runner.handlers[0]?.status.running === 1);
    const big = payload('x'.repeat(1_000));
    for (let n = 1; n <= 20_000; n += 1) {
      deliver(runner, user('u', n, big));
      if (n % 50 === 0) await new Promise((resolve) => setImmediate(resolve));
    }
    const { queued, dropped, figures } = runner.handlers[0]?.status ?? { queued: 0, dropped: 0, figures: {} };
    expect(queued).toBe(100);
    expect(dropped + (figures['delivered'] ?? 0) + queued).toBe(20_000);
    expect(figures['delivered']).toBeLessThan(400);
  });

  test('exits at the end of its input when the agent stops, after processing queued events', async () => {
    const { runner, file, folder } = namedRunner([
      namedHandler('h', { kind, run: 'cat > DIR/out; touch DIR/done' }),
    ]);
    for (let n = 1; n <= 50; n += 1) deliver(runner, user('u', n));
    await runner.stop();
    expect(lines(file('out'))).toHaveLength(50);
    expect(existsSync(`${folder}/done`)).toBe(true);
  });

  test('is restarted by a reload only if its configuration has changed', async () => {
    const spec = namedHandler('h', { kind, run: 'echo $$ >> DIR/pids; cat >> DIR/out' });
    const { runner, expand, file, folder } = namedRunner([spec]);
    await until('the process', () => file('pids') !== '');
    runner.replace([], [expand(spec)]);
    const changed = namedHandler('h', { kind, run: 'cat > DIR/new' });
    runner.replace([], [expand(changed)]);
    deliver(runner, user('u', 1));
    await until('the new process', () => file('new') !== '');
    expect(file('pids').trim().split('\n')).toHaveLength(1);
    writeFileSync(`${folder}/done`, '');
  });

  test('that a reload removed and that never exits is killed after the wait, and its unacknowledged events are dropped', async () => {
    const run = 'echo $$ >> DIR/pids; exec sleep 60';
    const retry = { attempts: 0, backoffMs: 1, maxBackoffMs: 1, jitter: 0 };
    const spec = namedHandler('h', { kind, run, acknowledge: true, retry });
    const { runner, file } = namedRunner([spec], { limits: { stopWaitMs: 50 } });
    deliver(runner, user('u', 1));
    await until('the process', () => file('pids') !== '');
    runner.replace([], []);
    await until('its end', () => !alive(Number(file('pids'))));
    await runner.stop();
    expect(file('pids').trim().split('\n')).toHaveLength(1);
  });
});

test.each([200, 201])('a warning quotes 200 characters of a stray line of %i', async (length) => {
  const run = `echo ${'x'.repeat(length)}; cat > /dev/null`;
  const { context } = namedRunner([namedHandler('h', { kind, run, acknowledge: true })]);
  const warning = () => context.lines.find((line) => line.includes('is not an acknowledgement'));
  await until('the warning', () => warning() !== undefined);
  expect(warning()).toMatch(/: x{200}$/);
});

test('a burst of events stays in the queue of a handler that does not read', async () => {
  const queue = { limit: 100, overflow: 'drop-oldest' } as const;
  const { runner } = namedRunner([namedHandler('h', { kind, run: 'exec sleep 60', queue })]);
  for (let n = 1; n <= 100; n += 1) deliver(runner, user('u', n, payload('x'.repeat(65_536))));
  await until('the first write', () => (runner.handlers[0]?.status.figures['delivered'] ?? 0) > 0);
  expect(runner.handlers[0]?.status.queued).toBeGreaterThan(0);
  await runner.abort();
});
