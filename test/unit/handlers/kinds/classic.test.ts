import { existsSync, writeFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { deliver } from '../../../../src/handlers/dispatch.ts';
import { viewFilter } from '../../../../src/view-policy/view.ts';
import { holdTimers } from '../../../support/held-timers.ts';
import { needs } from '../../../support/machine.ts';
import { until } from '../../../support/until.ts';
import { member, query, user } from '../../events/samples.ts';
import { alive, namedHandler, namedRunner } from '../harness.ts';

const payload = (text: string): { payload: Uint8Array } => ({ payload: Buffer.from(text) });

describe('a named handler', () => {
  test("receives the event in Serf's format, and its own name in REEVE_HANDLER", async () => {
    const run = '{ echo "$SERF_EVENT $SERF_USER_EVENT $SERF_SELF_NAME $REEVE_HANDLER"; cat; } > DIR/out';
    const { runner, file } = namedRunner([namedHandler('h', { run })]);
    deliver(runner, user('deploy', 2, payload('rev 7')));
    await runner.stop();
    expect(file('out')).toBe('user deploy node-a h\nrev 7\n');
  });

  test('responds to a query with only its stdout, and records stderr separately', async () => {
    const { runner, context } = namedRunner([namedHandler('h', { run: 'echo oops >&2; echo fine' })]);
    deliver(runner, query('q', { id: 5 }));
    await runner.stop();
    expect(context.answers).toEqual([{ id: 5, text: 'fine\n' }]);
    expect(runner.history.last('h')).toMatchObject({ state: 'ok', stdout: 'fine\n', stderr: 'oops\n' });
  });

  test('that is interrupted reports the reason for the interruption', async () => {
    const { runner, expand, file } = namedRunner([]);
    const spec = expand(namedHandler('h', { run: 'echo > DIR/started; sleep 60' }));
    const run = runner.begin(spec, { input: new Uint8Array(), about: new Map(), subject: 'x' }, 'event', 1);
    await until('the start', () => file('started') !== '');
    run.stop(100, 'this node is giving up the duty');
    expect((await run.done).exit).toBe('terminated because this node is giving up the duty');
  });

  test.each([
    ['/no/such/secret', 0, 'exit status 127'],
    ['kill -PIPE $$', 0, 'signal: broken pipe'],
    ['sleep 60', 50, 'ended after its timeout of 0.05s'],
  ])('that runs %j has a public result without its command', async (run, timeoutMs, publicExit) => {
    const { runner, expand } = namedRunner([]);
    const spec = expand(namedHandler('h', { run, timeoutMs }));
    const work = { input: new Uint8Array(), about: new Map(), subject: 'x' };
    expect(await runner.begin(spec, work, 'event', 1).done).toMatchObject({ ok: false, publicExit });
  });

  test('can open its standard streams by name', needs('/proc'), async () => {
    const run = 'cat /dev/stdin; echo out > /dev/stdout; echo err > /dev/stderr';
    const { runner } = namedRunner([namedHandler('h', { run })]);
    deliver(runner, user('u', 1, payload('in')));
    await runner.stop();
    expect(runner.history.last('h')).toMatchObject({ stdout: 'in\nout\n', stderr: 'err\n' });
  });

  test('that fails is retried after a backoff, up to its retry limit', async () => {
    const retry = { attempts: 3, backoffMs: 1, maxBackoffMs: 5, jitter: 0 };
    const run = 'echo x >> DIR/tries; echo "no such thing" >&2; exit 3';
    const { runner, context, file } = namedRunner([namedHandler('h', { run, retry })]);
    deliver(runner, user('u', 1));
    await until('three tries', () => runner.handlers[0]?.status.runs === 3);
    await runner.stop();
    expect(file('tries')).toBe('x\nx\nx\n');
    expect(runner.history.of('h').map(({ attempt }) => attempt)).toEqual([3, 2, 1]);
    expect(context.lines).toContain(
      "[ERR] Handler 'h' failed on user-event: u: exit status 3: no such thing",
    );
  });

  test('that succeeds on the second attempt is not retried again', async () => {
    const retry = { attempts: 0, backoffMs: 1, maxBackoffMs: 5, jitter: 0 };
    const run = 'if [ -e DIR/once ]; then echo done; else touch DIR/once; exit 1; fi';
    const { runner } = namedRunner([namedHandler('h', { run, retry })]);
    deliver(runner, user('u', 1));
    await until('the second try', () => runner.history.last('h')?.state === 'ok');
    await runner.stop();
    expect(runner.handlers[0]?.status).toMatchObject({ runs: 2, failures: 1 });
  });

  test('that is waiting for a retry does not prevent the agent from stopping', async () => {
    const retry = { attempts: 0, backoffMs: 3_600_000, maxBackoffMs: 3_600_000, jitter: 0 };
    const { runner } = namedRunner([namedHandler('h', { run: 'exit 1', retry })], {
      limits: { stopWaitMs: 20 },
    });
    deliver(runner, user('u', 1));
    await until('the first try', () => runner.handlers[0]?.status.runs === 1);
    await runner.stop();
    expect(runner.handlers[0]?.status).toMatchObject({ runs: 1, failures: 1 });
  });

  test('that a reload removed is not retried', async () => {
    const retry = { attempts: 0, backoffMs: 5, maxBackoffMs: 5, jitter: 0 };
    const run = 'while [ ! -e DIR/go ]; do sleep 0.01; done; echo x >> DIR/tries; exit 1';
    const { runner, folder, file } = namedRunner([namedHandler('h', { run, retry })]);
    deliver(runner, user('u', 1));
    const [handler] = runner.handlers;
    runner.replace([], []);
    writeFileSync(`${folder}/go`, '');
    await handler?.finish();
    expect(file('tries')).toBe('x\n');
  });

  test('runs concurrently up to its limit', async () => {
    const run = 'read n; touch DIR/started-$n; while [ ! -e DIR/go ]; do sleep 0.01; done';
    const { runner, folder } = namedRunner([namedHandler('h', { run, concurrency: 2 })]);
    for (const n of [1, 2, 3]) deliver(runner, user('u', n, payload(String(n))));
    await until('two at once', () => existsSync(`${folder}/started-1`) && existsSync(`${folder}/started-2`));
    expect(existsSync(`${folder}/started-3`)).toBe(false);
    expect(runner.handlers[0]?.status).toMatchObject({ running: 2, queued: 1 });
    writeFileSync(`${folder}/go`, '');
    await runner.stop();
    expect(existsSync(`${folder}/started-3`)).toBe(true);
  });

  test('drops the newest event if its overflow policy is drop-newest', async () => {
    const run = 'read n; echo $n >> DIR/out; while [ ! -e DIR/go ]; do sleep 0.01; done';
    const queue = { limit: 2, overflow: 'drop-newest' } as const;
    const { runner, folder, file } = namedRunner([namedHandler('h', { run, queue })]);
    for (let n = 1; n <= 5; n += 1) deliver(runner, user('u', n, payload(String(n))));
    expect(runner.handlers[0]?.status).toMatchObject({ queued: 2, dropped: 2 });
    writeFileSync(`${folder}/go`, '');
    await runner.stop();
    expect(file('out')).toBe('1\n2\n3\n');
  });

  test('is terminated with its process group after its own timeout', async () => {
    const run = 'sleep 30 & echo $! > DIR/pid; wait';
    const timeout = holdTimers(600);
    const { runner, context, file } = namedRunner([namedHandler('h', { run, timeoutMs: 600 })]);
    deliver(runner, user('u', 1));
    await until('the start', () => file('pid') !== '');
    await timeout.expire();
    await runner.stop();
    await until('the end of the child', () => !alive(Number(file('pid'))));
    expect(context.lines.at(-1)).toBe(
      "[ERR] Handler 'h' failed on user-event: u: ended after its timeout of 0.6s",
    );
  });

  test('runs only for the members that it selects, and receives only those members', async () => {
    const members = viewFilter({ name: 'web-.*' });
    const { runner, file } = namedRunner([namedHandler('h', { run: 'cut -f1 >> DIR/out', members })]);
    deliver(runner, { type: 'member-join', members: [member('db-1'), member('web-1')] });
    deliver(runner, { type: 'member-join', members: [member('db-2')] });
    await runner.stop();
    expect(file('out')).toBe('web-1\n');
    expect(runner.handlers[0]?.status.runs).toBe(1);
  });

  test('runs in its configured directory, and logs the path if that directory is missing', async () => {
    const here = namedHandler('here', { run: 'pwd', directory: '/usr/lib' });
    const nowhere = namedHandler('nowhere', { run: 'pwd', directory: '/no/such' });
    const { runner, context } = namedRunner([here, nowhere]);
    deliver(runner, user('u', 1));
    await runner.stop();
    expect(runner.history.last('here')?.stdout).toBe('/usr/lib\n');
    expect(context.lines).toContain(
      "[ERR] Handler 'nowhere' failed on user-event: u: directory '/no/such' does not exist",
    );
  });

  test('inherits only the allowed environment variables, and never a secret', async () => {
    process.env['HARMLESS'] = 'yes';
    process.env['REEVE_ENCRYPT_KEY'] = 'hidden-1';
    process.env['SERF_RPC_AUTH'] = 'hidden-2';
    const inherit = ['PATH', 'HARMLESS'];
    const listed = namedHandler('listed', {
      run: 'env',
      environment: { inherit, set: new Map([['MODE', 'fast']]) },
    });
    const all = namedHandler('all', { run: 'echo "$HARMLESS"; env | grep hidden' });
    const { runner } = namedRunner([listed, all]);
    deliver(runner, user('u', 1));
    await runner.stop();
    for (const name of ['HARMLESS', 'REEVE_ENCRYPT_KEY', 'SERF_RPC_AUTH']) delete process.env[name];
    const seen = runner.history.last('listed')?.stdout ?? '';
    const names = seen.split('\n').flatMap((line) => (line === '' ? [] : [line.split('=')[0]]));
    const own = [
      'SERF_SELF_NAME',
      'SERF_SELF_ROLE',
      'SERF_TAG_ROLE',
      'SERF_EVENT',
      'SERF_USER_EVENT',
      'SERF_USER_LTIME',
    ];
    expect(new Set(names)).toEqual(new Set(['PATH', 'HARMLESS', 'MODE', 'PWD', 'REEVE_HANDLER', ...own]));
    expect(seen).toContain('MODE=fast');
    expect(runner.history.last('all')?.stdout).toBe('yes\n');
  });

  test(
    'runs as another user with all groups of that user, and can still open its streams',
    needs('root'),
    async () => {
      const mail = { name: 'games', uid: 5, gid: 60, home: '/usr/games' };
      const run = 'id -u; id -g; echo "$HOME $USER"; cat /dev/stdin; echo err > /dev/stderr';
      const { runner } = namedRunner([namedHandler('h', { run, user: mail })]);
      deliver(runner, user('u', 1, payload('in')));
      await runner.stop();
      expect(runner.history.last('h')).toMatchObject({
        stdout: '5\n60\n/usr/games games\nin\n',
        stderr: 'err\n',
        state: 'ok',
      });
    },
  );
});

const WITHOUT_LEAVE = 'member-join\nmember-update\n';
const WITH_LEAVE = `${WITHOUT_LEAVE}member-leave\n`;

test.each([
  ['the same command', {}, WITHOUT_LEAVE],
  ['another command', { run: 'true' }, WITH_LEAVE],
  ['another variable', { environment: { inherit: undefined, set: new Map([['LIST', 'db']]) } }, WITH_LEAVE],
  ['another working directory', { directory: '/' }, WITH_LEAVE],
])(
  'if a member moves to the selection of a handler with %s, runs the expected events',
  async (_, fields, runs) => {
    const run = 'echo $SERF_EVENT >> DIR/$REEVE_HANDLER';
    const selecting = (role: string) => ({ members: viewFilter({ tags: new Map([['role', role]]) }) });
    const { runner, file } = namedRunner([
      namedHandler('web', { run, ...selecting('web') }),
      namedHandler('db', { run, ...fields, ...selecting('db') }),
    ]);
    deliver(runner, { type: 'member-join', members: [member('a', { tags: new Map([['role', 'web']]) })] });
    deliver(runner, { type: 'member-update', members: [member('a', { tags: new Map([['role', 'db']]) })] });
    await runner.stop();
    expect(file('web')).toBe(runs);
  },
);
