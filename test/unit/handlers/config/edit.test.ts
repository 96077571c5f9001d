import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { deliver } from '../../../../src/handlers/dispatch.ts';
import { holdTimers } from '../../../support/held-timers.ts';
import { until } from '../../../support/until.ts';
import { member, user } from '../../events/samples.ts';
import { namedHandler, namedRunner, realRunner } from '../harness.ts';

const record = (version: string) => `echo ${version} $SERF_USER_EVENT >> DIR/out`;

it('keeps the queue of an edited handler behind its active run, without the events that it no longer takes', async () => {
  const run = `echo > DIR/out; until [ -e DIR/go ]; do sleep 0.01; done; ${record('old')}`;
  const { runner, expand, file, folder } = namedRunner([namedHandler('h', { run })]);
  for (const name of ['a', 'b', 'c']) deliver(runner, user(name, 1));
  await until(() => file('out') !== '');
  runner.replace(
    [],
    [expand(namedHandler('h', { run: record('new'), filters: [{ type: 'user', name: 'c' }] }))],
  );
  expect(runner.handlers[0].status).toMatchObject({ running: 1, queued: 2 });
  writeFileSync(join(folder, 'go'), '');
  await runner.stop();
  expect(file('out')).toBe('\nold a\nnew c\n');
});

it.each(['persistent', 'classic'] as const)(
  'passes the unacknowledged and queued events to an edited %s handler',
  async (kind) => {
    const old = namedHandler('h', {
      run: 'cat > DIR/old',
      kind: 'persistent',
      acknowledge: true,
      inFlight: 1,
      retry: { attempts: 0, backoffMs: 600_000, maxBackoffMs: 600_000, jitter: 0 },
    });
    const { runner, expand, file } = namedRunner([old]);
    for (const name of ['first', 'second']) deliver(runner, user(name, 1));
    await until(() => file('old') !== '');
    runner.replace(
      [],
      [expand(namedHandler('h', { kind, retry: old.retry, run: `${record('new')}; cat >> DIR/out` }))],
    );
    await expect.poll(() => file('out')).toMatch(/first.*second/s);
  },
);

it('lists a handler as retrying while its only event waits for the next attempt', async () => {
  const retry = { attempts: 2, backoffMs: 600_000, maxBackoffMs: 600_000, jitter: 0 };
  const { runner } = namedRunner([namedHandler('h', { run: 'exit 1', retry })]);
  deliver(runner, user('a', 1));
  await until(() => runner.handlers[0].status.failures === 1);
  expect(runner.handlers[0].status.state).toBe('retrying');
});

it('repeats a failed removal if its entry of event_handlers is corrected', async () => {
  const { runner, expand, file } = realRunner(['member-leave=false']);
  deliver(runner, { type: 'member-leave', members: [member('web1', { status: 'left' })] });
  await runner.handlers[0].finish();
  runner.replace(expand(['member-leave=cut -f1 > DIR/out']));
  await runner.stop();
  expect(file('out')).toBe('web1\n');
});

it.each(['persistent', 'state'] as const)(
  'starts a handler that has become %s after its active run',
  async (kind) => {
    const run = 'echo > DIR/out; until [ -e DIR/go ]; do sleep 0.01; done; sleep 0.2; echo old >> DIR/out';
    const { runner, expand, file, folder } = namedRunner([namedHandler('h', { run })]);
    deliver(runner, user('a', 1));
    await until(() => file('out') !== '');
    runner.replace([], [expand(namedHandler('h', { kind, run: 'echo new >> DIR/out; cat' }))]);
    await until(() => runner.history.of('h').length === 2);
    if (kind === 'persistent') expect(runner.handlers[0].status.state).toBe('waiting');
    writeFileSync(join(folder, 'go'), '');
    await expect.poll(() => file('out')).toBe('\nold\nnew\n');
  },
);

it.each(['failed', 'unfinished'])(
  'logs the %s removals of a handler that has no successor',
  async (state) => {
    const { runner, expand, context } = realRunner(['member-leave=false']);
    deliver(runner, { type: 'member-leave', members: [member('web1')] });
    if (state === 'failed') await runner.handlers[0].finish();
    runner.replace(expand(['member-join=true']));
    expect(context.lines.at(-1)).toMatch(/WARN.*outstanding events for web1/);
  },
);

it('stops tracking the unacknowledged events of a removed persistent handler', async () => {
  const retry = { attempts: 0, backoffMs: 600_000, maxBackoffMs: 600_000, jitter: 0 };
  const spec = namedHandler('h', { run: 'cat > DIR/out', kind: 'persistent', acknowledge: true, retry });
  const { runner, file } = namedRunner([spec], { limits: { stopWaitMs: 10 } });
  deliver(runner, { type: 'member-join', members: [member('web1')] });
  await until(() => file('out') !== '');
  runner.replace([]);
  await expect.poll(() => runner.memberEvents.handOver().ledger.notices).toEqual([]);
});

it.each([
  ['rerun', 'member-join\nmember-failed\n'],
  ['test', 'member-join\n'],
] as const)('corrects the join of an absent member only after a rerun (%s)', async (cause, expected) => {
  const { runner, file } = realRunner(['echo $SERF_EVENT >> DIR/out']);
  await runner.again(runner.handlers[0], { type: 'member-join', members: [member('web1')] }, cause);
  await runner.stop();
  expect(file('out')).toBe(expected);
});

it('does not delay a join behind a turn that a removal gave up because its concurrency was lowered', async () => {
  const gated = (type: 'member-join' | 'member-leave', concurrency: number) => {
    const run = `until [ -e DIR/${type} ]; do sleep 0.01; done`;
    return namedHandler(type, {
      run,
      filters: [{ type }],
      concurrency,
      fingerprint: `${type} ${concurrency}`,
    });
  };
  const pair = (concurrency: number) => [gated('member-join', 1), gated('member-leave', concurrency)];
  const { runner, expand, folder } = namedRunner(pair(1));
  const [add, remove] = runner.handlers;
  deliver(runner, { type: 'member-join', members: [member('a')] });
  for (const name of ['b', 'c'])
    deliver(runner, { type: 'member-leave', members: [member(name, { status: 'left' })] });
  for (const concurrency of [2, 1]) runner.replace([], pair(concurrency).map(expand));
  expect(remove.status).toMatchObject({ running: 1, queued: 1 });
  for (const handler of [add, remove]) {
    writeFileSync(join(folder, handler.spec.name), '');
    await handler.finish();
  }
  deliver(runner, { type: 'member-join', members: [member('d')] });
  expect(add.status).toMatchObject({ running: 1, queued: 0 });
});

it('keeps retries within a concurrency that was lowered during their backoff', async () => {
  const run = 'if [ -e DIR/retry ]; then exec sleep 60; fi; exit 1';
  const retry = { attempts: 2, backoffMs: 60_000, maxBackoffMs: 60_000, jitter: 0 };
  const spec = (concurrency: number) =>
    namedHandler('h', { run, retry, concurrency, fingerprint: `${concurrency}` });
  const backoff = holdTimers(60_000);
  const { runner, expand, folder } = namedRunner([spec(2)]);
  for (const ltime of [1, 2]) deliver(runner, user('u', ltime));
  await until(
    'both failures',
    () => runner.history.of('h').filter(({ state }) => state === 'failed').length === 2,
  );
  writeFileSync(join(folder, 'retry'), '');
  runner.replace([], [expand(spec(1))]);
  await backoff.expire();
  await until('a retry', () => runner.history.of('h').length > 2);
  expect(runner.handlers[0]?.status.running).toBe(1);
  await runner.abort();
});

it('leaves events in the queue while a lowered concurrency is used up', async () => {
  const run = 'read n; until [ -e DIR/$n ]; do sleep 0.01; done';
  const spec = (concurrency: number) =>
    namedHandler('h', { run, concurrency, fingerprint: `${concurrency}` });
  const { runner, expand, folder } = namedRunner([spec(2)]);
  for (const n of [1, 2, 3]) deliver(runner, user('u', n, { payload: Buffer.from(`${n}`) }));
  runner.replace([], [expand(spec(1))]);
  writeFileSync(join(folder, '1'), '');
  await until('the first run', () => runner.history.of('h').some(({ state }) => state === 'ok'));
  await new Promise((resolve) => setImmediate(resolve));
  expect(runner.handlers[0]?.status).toMatchObject({ running: 1, queued: 1 });
  await runner.abort();
});
