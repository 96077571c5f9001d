import { describe, expect, it } from 'vitest';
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
    expect(requests).toEqual([{ name: 'deploy', coalesce, timeoutMs: 300_000 }]);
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

describe.each(['event a', 'query -strict a'])('%s', (line) => {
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

  it.each([
    ['reeve', {}, /^Warning: standard input is not read.*\n.*1 \w+ member.*rebooting/],
    ['serf', {}, /^$/],
    ['reeve', { SERF_EVENT: 'user' }, /^$/],
  ])('warns only an operator about unread input and absent members (%s, %j)', async (program, env, text) => {
    const { context, outcome } = fakeContext({ client, program, screen: { showsErrors: true } });
    expect(await main(line.split(' '), { ...context, env, hasPipedInput: () => true })).toBe(0);
    expect(outcome().stderr).toMatch(text);
  });
});
