import { expect, it, vi } from 'vitest';
import { selectRequired } from '../../../../src/cli/commands/event/required.ts';
import { member, run } from '../fake-context.ts';

const success = (unfiltered: boolean) => ({
  result: 'succeeded',
  handlers: [{ name: 'sh', result: 'succeeded', unfiltered }],
});
const KINDS = {
  named: success(false),
  unfiltered: success(true),
  both: { result: 'succeeded', handlers: [...success(false).handlers, ...success(true).handlers] },
  none: { result: 'no handler' },
  ephemeral: { result: 'absent', ephemeral: true },
};

/** `web` has the results of the members that match, and `others` those of the rest. */
async function deploy(flags: string, web: string[], others: string[]) {
  const members = [...web, ...others]
    .map((result, at) => ({ name: `m${at}`, result, final: true, handlers: [], ...KINDS[result] }))
    .filter(({ result }) => result !== 'joined');
  const call = vi.fn(async () => ({ event_id: '7-ab', name: 'deploy', payload: '', age_ms: 1, members }));
  const membersFiltered = async (filter) => {
    expect(filter).toEqual({ tags: new Map([['role', 'web']]), absent: true });
    return [...web.map((_, at) => member(`m${at}`)), member('gone', { status: 'left' })];
  };
  return {
    call,
    ...(await run(['event', ...flags.split(' '), 'deploy'], { client: { call, membersFiltered } })),
  };
}

it.each([
  ['-wait', ['named', 'ephemeral'], ['none', 'unfiltered'], 0, ''],
  ['-wait -allow-absent', ['named', 'absent'], [], 0, ''],
  ['-wait', ['both'], [], 0, ''],
  ['-wait', ['named', 'none'], [], 1, 'user:deploy'],
  ['-wait', ['named', 'unfiltered'], [], 1, 'on m1'],
  ['-results -json', ['unknown', 'unfiltered'], [], 1, 'user:deploy'],
  ['-wait', ['ephemeral'], ['named'], 1, 'every matching member was absent'],
  ['-wait', ['named'], ['failed'], 1, ''],
  ['-wait', ['absent'], ['named'], 2, '-results -require=role=web'],
  ['-results', ['named', 'joined'], [], 2, 'not a member'],
])('%s with the required results %j beside %j exits with %i', async (flags, web, others, expected, text) => {
  const { code, stdout, stderr } = await deploy(`${flags} -require role=web`, web, others);
  expect([code, stdout + stderr]).toEqual([expected, expect.stringContaining(text)]);
});

it('does not blame absence if a required member has failed', async () => {
  const { code, stdout, stderr } = await deploy('-wait -require role=web', ['failed', 'ephemeral'], []);
  expect([code, (stdout + stderr).includes('every matching member')]).toEqual([1, false]);
});

it('requires a member that has left only if it is expected back', async () => {
  const membersFiltered = async () => [
    member('running'),
    member('stopped', { status: 'left', expectedBack: true }),
    member('gone', { status: 'left' }),
  ];
  expect([...(await selectRequired({ membersFiltered }, ['role=web']))]).toEqual(['running', 'stopped']);
});

it('sends nothing if -require repeats a tag with another value', async () => {
  const { code, call, stderr } = await deploy('-wait -require role=api -require role=web', ['named'], []);
  expect([code, call.mock.calls, stderr]).toEqual([1, [], expect.stringContaining('role=(web|api)')]);
});

it('sends nothing if -require matches no member', async () => {
  const { code, call } = await deploy('-wait -require role=web', [], ['named']);
  expect([code, call.mock.calls]).toEqual([1, []]);
});

it.each([
  ['-wait', ['unfiltered'], 2],
  ['-wait -allow-absent', ['unfiltered'], 0],
  ['-wait', ['unfiltered', 'unfiltered'], 0],
  ['-wait', ['named'], 0],
  ['-wait', ['both'], 0],
])('%s with an absent ephemeral member beside %j exits with %i', async (flags, others, expected) => {
  const { code, stdout } = await deploy(flags, ['ephemeral'], others);
  expect([code, stdout.includes('does not change the exit code')]).toEqual([expected, expected === 0]);
});
