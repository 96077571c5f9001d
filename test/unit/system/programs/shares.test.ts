import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { deliver } from '../../../../src/handlers/dispatch.ts';
import { MAX_TURN_WAIT_MS } from '../../../../src/handlers/member-events/join-removal-order.ts';
import { SYSTEM_CLOCK } from '../../../../src/runtime/platform.ts';
import { runProgram } from '../../../../src/system/programs/run-program.ts';
import { probeShares } from '../../../../src/system/programs/shares.ts';
import { folderOfTest } from '../../../support/folder.ts';
import { holdTimers } from '../../../support/held-timers.ts';
import { until } from '../../../support/until.ts';
import { member, query, user } from '../../events/samples.ts';
import { namedHandler, namedRunner, realRunner } from '../../handlers/harness.ts';

// `/` and `/bin/echo` count as shared, and the test decides how the shell that opens it ends.
vi.mock('../../../../src/system/files/share-mounts.ts', () => ({
  filesOnShares: (files: string[], directory?: string) =>
    [directory, ...files].filter((path) => path === '/' || path === '/bin/echo'),
}));
vi.mock('../../../../src/system/programs/run-program.ts', async (original) => ({
  ...(await original()),
  runProgram: vi.fn(),
}));

const probe = vi.mocked(runProgram);
const ended = (why: string) => ({ why, exit: { type: 'code', code: 0 }, stdout: '/\n', stderr: '' });
beforeEach(() => void probe.mockReset());

function start(fields: object) {
  const { runner, file } = namedRunner([namedHandler('h', { run: 'echo ran >DIR/out', ...fields })]);
  deliver(runner, user('deploy', 1));
  const exit = () => until(() => runner.history.last('h')?.exit);
  return { runner, exit, output: () => file('out') };
}

it('starts no other process for a local run', async () => {
  expect(await start({ run: 'true /' }).exit()).toBe('exit status 0');
  expect(probe).not.toHaveBeenCalled();
});

it.each([
  [9_000, 10_000],
  [30_000, 30_000],
  [0, Number.POSITIVE_INFINITY],
])('gives a run with a timeout of %d ms %d ms for its share, and then starts it', async (ms, timeoutMs) => {
  probe.mockResolvedValue(ended('finished'));
  const { exit, output } = start({ directory: '/', timeoutMs: ms });
  expect([await exit(), output()]).toEqual(['exit status 0', 'ran\n']);
  expect(probe.mock.calls).toMatchObject([[{ timeoutMs }]]);
});

it('fails a run with the path and the real wait if the share does not answer', async () => {
  probe.mockResolvedValue(ended('timeout'));
  const { exit, output } = start({ directory: '/', timeoutMs: 1_000 });
  expect(await exit()).toBe(
    "ended after its timeout of 10s: not started, because the file system of '/' does not answer",
  );
  expect(output()).toBe('');
});

it('does not start the program of a check if its share does not answer', async () => {
  probe.mockResolvedValue(ended('timeout'));
  const { runner } = namedRunner([]);
  const spec = namedHandler('c', { run: 'true', directory: '/' });
  expect(await runner.runQuietly(spec, new Map(), new AbortController().signal)).toMatchObject({
    why: 'timeout',
    notStarted: expect.stringContaining("'/' does not answer"),
  });
});

it("gives a query's first script more time to respond if it is on a share", async () => {
  holdTimers(750);
  probe.mockImplementation(() => new Promise((resolve) => setTimeout(resolve, 400, ended('finished'))));
  const { runner, context } = realRunner(['query=/bin/echo first', 'query=echo second']);
  deliver(runner, query('q', { timeoutMs: 3200 }));
  expect(await until(() => context.answers[0]?.text)).toBe('first\n');
});

it("does not spend a short query's timeout on a first script that waits for its share", async () => {
  const timers = holdTimers(250);
  probe.mockImplementation(({ signal }) => once(signal, 'abort').then(() => ended('stopped')));
  const { runner, context } = realRunner(['query=/bin/echo first', 'query=echo second'], { stopWaitMs: 0 });
  deliver(runner, query('q', { timeoutMs: 600 }));
  await timers.expire();
  expect(await until(() => context.answers[0]?.text)).toBe('second\n');
});

it('ends the wait when the agent stops', async () => {
  probe.mockImplementation(({ signal }) => once(signal, 'abort').then(() => ended('stopped')));
  const { runner, exit, output } = start({ directory: '/' });
  await until(() => probe.mock.calls.length > 0);
  await runner.abort();
  expect([await exit(), output()]).toEqual(['terminated because the agent is stopping', '']);
});

it.each([
  ['finished', /^exit status 126; .* is not executable/],
  ['timeout', /^exit status 126$/],
])('diagnoses a failed command only if the share of an argument answers (%s)', async (why, text) => {
  probe.mockResolvedValue(ended(why));
  expect(await start({ run: 'true / /etc/passwd; exit 126' }).exit()).toMatch(text);
  expect(probe.mock.calls).toMatchObject([[{ timeoutMs: 2_000 }]]);
});

it('reads a byte of each file, because rclone opens a file without its server', async () => {
  const folder = folderOfTest();
  const script = join(folder, 'script');
  writeFileSync(script, '#!/bin/sh\n');
  writeFileSync(join(folder, 'head'), `#!/bin/sh\n/bin/cat >'${folder}/read'\n`, { mode: 0o755 });
  probe.mockResolvedValue(ended('finished'));
  await probeShares([script], 1_000);
  const [shell, ...words] = probe.mock.calls[0][0].argv;
  execFileSync(shell, words, { env: { PATH: folder } });
  expect(execFileSync('cat', [join(folder, 'read')]).toString()).toBe('#!/bin/sh\n');
});

describe('a member event whose share hangs', () => {
  const JOIN = { type: 'member-join', members: [member('web1')] } as const;
  const LOG = 'echo $SERF_EVENT >>DIR/out';

  /** Shortens the pause between two waits, and returns once the handler has repeated the event. */
  async function hang() {
    probe.mockResolvedValue(ended('timeout'));
    const made = namedRunner([namedHandler('h', { run: LOG, directory: '/' })], {
      limits: { stopWaitMs: 0 },
    });
    const { clock } = made.context;
    made.context.clock = {
      ...clock,
      after: (ms, ...rest) => clock.after(ms > 1_000 && ms <= 2_000 ? 5 : ms, ...rest),
    };
    deliver(made.runner, JOIN);
    deliver(made.runner, user('deploy', 1));
    await until('a repeat', () => probe.mock.calls.length > 2);
    return { ...made, handler: made.runner.handlers[0] };
  }

  it('runs once when the share answers, before the later events', async () => {
    const { file, handler } = await hang();
    probe.mockResolvedValue(ended('finished'));
    await handler.finish();
    expect(file('out')).toBe('member-join\nuser\n');
  });

  it('is repeated less often after a long hang, but at once after an edit', async () => {
    const { runner, context, expand, file, handler } = await hang();
    const { clock } = context;
    const pauses: number[] = [];
    let startedAt: number | undefined;
    probe.mockImplementation(async () => {
      startedAt ??= probe.mock.calls.length;
      const later = clock.now() + 3_600_000;
      clock.now = () => later;
      clock.after = (ms) => pauses.push(ms) && (() => undefined);
      return ended('timeout');
    });
    await until(() => pauses.includes(300_000));
    expect(probe.mock.calls.length).toBe(startedAt);
    Object.assign(clock, SYSTEM_CLOCK);
    runner.replace([], [expand(namedHandler('h', { run: `${LOG} # local` }))]);
    await handler.finish();
    expect(file('out')).toBe('member-join\nuser\n');
  });

  it('runs the local script that a reload configures', async () => {
    const { runner, expand, file, handler } = await hang();
    runner.replace([], [expand(namedHandler('h', { run: `${LOG} # local` }))]);
    await handler.finish();
    expect(file('out')).toBe('member-join\nuser\n');
  });

  it.each([
    ['a reload removes the handler', (runner) => runner.replace([], [])],
    ['the agent stops', (runner) => runner.stop()],
  ])('is no longer repeated after %s', async (_, end) => {
    const { runner, file, handler } = await hang();
    await end(runner);
    await handler.finish();
    expect(file('out')).toBe('');
  });

  it('is passed to the next process in a restart', async () => {
    const { runner, handler } = await hang();
    runner.setRestarting(true);
    await handler.finish();
    expect(handler.takeQueue().map(({ event }) => event.type)).toEqual(['member-join', 'user']);
  });

  it('does not make a local removal script wait for its repeats', async () => {
    holdTimers(MAX_TURN_WAIT_MS);
    const pause = {
      ...SYSTEM_CLOCK,
      after: (ms, ...rest) => SYSTEM_CLOCK.after(ms === 2_000 ? 5 : ms, ...rest),
    };
    probe.mockImplementation(({ signal }) => once(signal, 'abort').then(() => ended('stopped')));
    probe.mockResolvedValueOnce(ended('timeout'));
    const { runner, context, file } = namedRunner([
      namedHandler('add', { run: 'true', directory: '/', filters: [{ type: 'member-join' }] }),
      namedHandler('remove', { run: LOG, filters: [{ type: 'member-leave' }], timeoutMs: 60_000 }),
    ]);
    context.clock = pause;
    deliver(runner, JOIN);
    await until('the repeat', () => probe.mock.calls.length === 2);
    deliver(runner, { type: 'member-leave', members: [member('web2', { status: 'left' })] });
    await until('the removal', () => file('out') === 'member-leave\n');
  });

  it('is not repeated if an operator waits for it', async () => {
    probe.mockResolvedValue(ended('timeout'));
    const { runner } = namedRunner([namedHandler('h', { run: LOG, directory: '/' })]);
    expect(await runner.again(runner.handlers[0], JOIN, 'test')).toMatchObject({ ok: false });
    expect(probe).toHaveBeenCalledTimes(1);
  });

  it('does not block the other entries under serial_event_handlers', async () => {
    probe.mockResolvedValue(ended('timeout'));
    const { runner, expand, file } = realRunner([]);
    runner.replace(expand(['member-join=/bin/echo', `user=${LOG}`]), [], true);
    deliver(runner, JOIN);
    deliver(runner, user('deploy', 1));
    await until('the local entry', () => file('out') === 'user\n');
    expect(probe).toHaveBeenCalledTimes(1);
  });
});
