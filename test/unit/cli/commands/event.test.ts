import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { CodedError } from '../../../../src/base/errors.ts';
import { main } from '../../../../src/cli/main.ts';
import { fakeContext, member, response, run, streamOf } from '../fake-context.ts';

const result = (name: string, result: string) => ({
  name,
  result,
  final: result !== 'running',
  handlers: [],
});
const RUNNING = {
  id: '1',
  ltime: 1,
  finished: false,
  members: [result('a', 'succeeded'), result('b', 'running')],
};

describe('event -wait', () => {
  it.each([
    [[], false],
    [['-coalesce'], true],
  ])('with the flags %j sets coalescing to %s', async (flags, coalesce) => {
    const requests = [];
    const call = async (_name, request) => requests.push(request) && { ...RUNNING, finished: true };
    await run(['event', '-wait', ...flags, 'deploy'], { client: { call } });
    expect(requests).toEqual([{ name: 'deploy', coalesce, callers: expect.any(Array), timeoutMs: 300_000 }]);
  });

  it('sends nothing through an agent that is too old', async () => {
    const call = () => Promise.reject(new Error('Unsupported command'));
    expect(await run(['event', '-wait', 'a'], { client: { call } })).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('nothing was sent'),
    });
  });

  it.each([
    ['Ctrl-C', AbortSignal.abort(), '1 succeeded, 1 running'],
    ['the loss of the local agent', undefined, '1 succeeded, 1 unknown'],
  ])('prints the results so far after %s', async (_, interrupted, summary) => {
    const call = async (name) =>
      name === 'event-send' ? RUNNING : Promise.reject(new Error('client closed'));
    expect(await run(['event', '-wait', 'a'], { client: { call }, interrupted })).toMatchObject({
      code: 2,
      stdout: expect.stringContaining(summary),
    });
  });

  it('continues with the same event after its agent has restarted, and keeps the final results', async () => {
    const requests = [];
    const members = [result('a', 'unknown'), result('b', 'succeeded'), result('new', 'failed')];
    const call = async (name, request) => {
      if (name === 'event-send') return { ...RUNNING, event_id: '7-ab' };
      if (name === 'event-results' || requests.push(request) === 1) throw new Error('client closed');
      return { ...RUNNING, finished: true, members };
    };
    expect(await run(['event', '-wait', 'a'], { client: { call } })).toMatchObject({ code: 0, stderr: '' });
    expect(requests).toMatchObject([{ id: '7-ab' }, { id: '7-ab' }]);
  });

  it.each([
    ['has forgotten the event', '5m', new CodedError('ERR_RPC_REMOTE', 'no such event')],
    ['stays down', '1ms', new Error('client closed')],
  ])('prints the command that asks again if its agent %s', async (_, timeout, error) => {
    const call = async (name) =>
      name === 'event-send' ? { ...RUNNING, event_id: '7-ab' } : Promise.reject(error);
    const words = ['event', '-wait', '-json', `-timeout=${timeout}`, '-coalesce', 'a', 'v1'];
    const { code, stdout, stderr } = await run(words, { client: { call } });
    expect([code, JSON.parse(stdout)]).toMatchObject([
      2,
      { id: '7-ab', members: [{}, { result: 'unknown' }] },
    ]);
    expect(stderr).toContain(`run: reeve event -results -json=true -timeout=${timeout} -id=7-ab a\n`);
  });

  it.each([
    [['succeeded', 'absent'], [], 2],
    [['succeeded', 'ephemeral'], [], 0],
    [['succeeded', 'absent'], ['-allow-absent'], 0],
    [['succeeded', 'unknown'], ['-allow-absent'], 2],
    [['no handler', 'absent'], ['-allow-absent'], 1],
    [['no handler', 'ephemeral'], [], 1],
    [['succeeded', 'dropped'], [], 1],
  ])('with the results %j and the flags %j exits with %i', async (results, flags, code) => {
    const members = results.map((one) =>
      one === 'ephemeral' ? { ...result(one, 'absent'), ephemeral: true } : result(one, one),
    );
    const client = { call: async () => ({ ...RUNNING, finished: true, members }) };
    expect((await run(['event', '-wait', ...flags, 'a'], { client })).code).toBe(code);
  });

  it.each([
    ['reeve event a -wait', 'waits', undefined],
    ['reeve event a v1 --wait', 'waits', 'v1'],
    ['reeve event -- a -wait', 'sends', '-wait'],
    ['serf event a -wait', 'sends', '-wait'],
    // A sudoers rule for 'event -wait deploy *' must allow no other flag.
    ['reeve event -wait deploy -results', 'refuses', undefined],
    ['reeve event -- a -results', 'sends', '-results'],
    ['serf event a -results', 'sends', '-results'],
    ['reeve event -wait deploy -- -wait', 'refuses', undefined],
    ['reeve event -wait deploy v1 -allow-absent', 'refuses', undefined],
  ])("'%s' %s, with the payload %s", async (line, action, payload) => {
    const [program, ...words] = line.split(' ');
    let seen = ['refuses', undefined];
    const call = async (name, request) => {
      seen = [name === 'event-send' && 'waits', request.payload && atob(request.payload)];
      return { ...RUNNING, finished: true };
    };
    const event = async (_name, bytes) => {
      seen = ['sends', Buffer.from(bytes).toString()];
    };
    await run(words, { program, client: { call, event } });
    expect(seen).toEqual([action, payload]);
  });

  it.each([
    [
      'a later poll has no answer',
      async () => ({ ...RUNNING, finished: true, members: [result('a', 'unknown')] }),
    ],
    ['its agent is lost', () => Promise.reject(new Error('client closed'))],
  ])('keeps a known failure if %s', async (_, poll) => {
    const members = [{ ...result('a', 'failed'), final: false }];
    const call = async (name) => (name === 'event-send' ? { ...RUNNING, members } : poll());
    expect((await run(['event', '-wait', 'a'], { client: { call } })).code).toBe(1);
  });

  it('reconnects for a limited time after the last answer, with the rest of its timeout', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'performance'] }).setTimerTickMode('nextTimerAsync');
    onTestFinished(() => void vi.useRealTimers());
    const left = [];
    const call = async (name, { timeoutMs }) => {
      if (name === 'event-find') left.push(timeoutMs);
      if (performance.now() >= 100_000) throw new Error('client closed');
      if (name === 'event-results') vi.advanceTimersByTime(100_000);
      return { ...RUNNING, event_id: '7-ab' };
    };
    const { code, closed } = await run(['event', '-wait', '-timeout=300s', 'a'], { client: { call } });
    expect([code, left[0], closed]).toEqual([2, 200_000, left.length + 1]);
    expect(left[0] - left.at(-1)).toSatisfy((ms) => ms > 5_000 && ms < 60_000);
  });

  it.each([
    [['succeeded', 'failed'], false],
    [['succeeded', 'absent'], true],
    [['failed', 'unknown'], true],
    [['failed', 'running'], true],
  ])(
    'with the results %j offers to ask again: %s, and prints only JSON to stdout',
    async (results, offers) => {
      const members = results.map((one) => result(one, one));
      const call = async (name) => ({
        ...RUNNING,
        event_id: '7-ab',
        members,
        finished: name !== 'event-send',
      });
      const words = ['event', '-wait', '-json', '-rpc-addr=127.0.0.1:1', '--', '-a'];
      const { stdout, stderr } = await run(words, { client: { call }, screen: { interactive: true } });
      expect(JSON.parse(stdout)).toMatchObject({ event: '-a', ltime: 1, members });
      expect(stderr.includes('-rpc-addr=127.0.0.1:1 -id=7-ab -- -a')).toBe(offers);
    },
  );

  it('counts the successes in which no handler names the event', async () => {
    const members = [
      ['succeeded', true],
      ['succeeded', true, false],
      ['failed', true],
    ].map(([one, ...flags], at) => ({
      ...result(`m${at}`, one),
      handlers: flags.map((unfiltered) => ({ unfiltered })),
    }));
    const { stdout } = await run(['event', '-wait', '-json', 'a'], {
      client: { call: async () => ({ ...RUNNING, members }) },
    });
    expect(JSON.parse(stdout).only_unfiltered).toBe(1);
  });

  it.each([
    ['sh (2)', '"sh (2)"'],
    ['$(x)', "'$(x)'"],
  ])('quotes the failed handler %j for a shell', async (name, word) => {
    const members = [
      { ...result('a', 'failed'), handlers: [result('ok', 'succeeded'), result(name, 'failed')] },
    ];
    const { stdout } = await run(['event', '-wait', 'a'], {
      client: { call: async () => ({ ...RUNNING, members }) },
    });
    expect(stdout).toContain(`handlers log ${word}`);
    expect(stdout).not.toContain('also failed');
  });

  it('names every failed handler of a member', async () => {
    const handlers = [result('deploy', 'failed'), result('migrate', 'failed'), result('log', 'succeeded')];
    const members = [{ ...result('a', 'failed'), reason: "handler 'deploy': exit status 1", handlers }];
    const { stdout } = await run(['event', '-wait', 'a'], {
      client: { call: async () => ({ ...RUNNING, members }) },
    });
    expect(stdout).toContain("handler 'deploy': exit status 1; handler 'migrate' also failed; on a, see");
  });

  it.each([true, false])('passes Ctrl-C on to the shell only on a terminal (%s)', async (showsErrors) => {
    const { context } = fakeContext({
      client: { call: async () => RUNNING },
      screen: { showsErrors },
      interrupted: AbortSignal.abort(),
    });
    const exitAsInterrupted = vi.fn();
    await main(['event', '-wait', 'a'], { ...context, exitAsInterrupted });
    expect(exitAsInterrupted).toHaveBeenCalledTimes(Number(showsErrors));
  });

  it.each(['-wait -id=1 a', '-timeout=1s a', '-json a', '-format=json a', '-allow-absent a', '-results'])(
    'refuses %j before it connects',
    async (line) => {
      const connect = vi.fn();
      expect([(await run(['event', ...line.split(' ')], { connect })).code, connect.mock.calls]).toEqual([
        1,
        [],
      ]);
    },
  );

  it('only counts the successes of a large cluster on a terminal', async () => {
    const members = [
      result('db', 'absent'),
      ...Array.from({ length: 30 }, (_, at) => result(`web${at}`, 'succeeded')),
    ];
    const client = { call: async () => ({ ...RUNNING, finished: true, members }) };
    const { stdout } = await run(['event', '-wait', 'a'], { client, screen: { interactive: true } });
    expect(stdout).toMatch(/db +absent\n.*force-leave.*\n30 succeeded, 1 absent/);
    expect(stdout).not.toContain('web');
    expect((await run(['event', '-wait', 'a'], { client })).stdout).toContain('web29');
  });
});

describe('with a stopped member that is expected back', () => {
  const absent = [
    member('rebooting', { status: 'left', expectedBack: true }),
    member('gone', { status: 'left' }),
  ];
  const client = {
    members: async () => [member('web')],
    membersFiltered: async () => [member('web'), ...absent],
    event: async () => undefined,
    query: async () => streamOf([response('web', 'ok')]),
  };

  async function send(line: string, program: string, env: object) {
    const { context, outcome } = fakeContext({ client, program, screen: { showsErrors: true } });
    const code = await main(line.split(' '), { ...context, env, hasPipedInput: () => true });
    return [code, outcome().stderr];
  }

  it.each([
    ['reeve', {}, /^Warning: standard input is not read.*\n {2}To send it: .*\n.*1 \w+ member.*rebooting/],
    ['serf', {}, /^$/],
    ['reeve', { SERF_EVENT: 'user' }, /^$/],
  ])(
    'event warns only an operator about unread input and the member (%s, %j)',
    async (program, env, text) => {
      expect(await send('event a', program, env)).toEqual([0, expect.stringMatching(text)]);
    },
  );

  it.each([
    [
      'reeve',
      {},
      /^Warning: standard input is not read.*\n {2}To send it: .*\n.*1 stopped member.*rebooting/,
    ],
    ['serf', {}, /^The query matches 1 stopped member.*rebooting/],
    ['reeve', { SERF_EVENT: 'user' }, /^The query matches 1 stopped member.*rebooting/],
  ])(
    'query -strict fails, and warns only an operator about unread input (%s, %j)',
    async (program, env, text) => {
      expect(await send('query -strict a', program, env)).toEqual([4, expect.stringMatching(text)]);
    },
  );
});
