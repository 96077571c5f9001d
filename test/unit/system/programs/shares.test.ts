import { once } from 'node:events';
import { beforeEach, expect, it, vi } from 'vitest';
import { deliver } from '../../../../src/handlers/dispatch.ts';
import { runProgram } from '../../../../src/system/programs/programs.ts';
import { holdTimers } from '../../../support/held-timers.ts';
import { until } from '../../../support/until.ts';
import { query, user } from '../../events/samples.ts';
import { namedHandler, namedRunner, realRunner } from '../../handlers/harness.ts';

// `/` and `/bin/echo` count as shared, and the test decides how the shell that opens it ends.
vi.mock('../../../../src/system/files/share-mounts.ts', () => ({
  filesOnShares: (files: string[], directory?: string) =>
    [directory, ...files].filter((path) => path === '/' || path === '/bin/echo'),
}));
vi.mock('../../../../src/system/programs/programs.ts', async (original) => ({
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
