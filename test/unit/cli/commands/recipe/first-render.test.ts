import { expect, it } from 'vitest';
import { awaitRender } from '../../../../../src/cli/commands/recipe/first-render.ts';
import { fakeContext } from '../../fake-context.ts';

it('warns if the agent does not report on the render', async () => {
  const errors: string[] = [];
  const context = {
    program: 'reeve',
    env: {},
    screen: {},
    out: { error: (line: string) => errors.push(line) },
    connect: () => Promise.reject(new Error('connection refused')),
  };
  await awaitRender('hosts', { 'rpc-addr': '', 'rpc-auth': '' }, context as never);
  expect(errors).toEqual([
    expect.stringMatching(/^Warning: the agent did not report on hosts.*render -list/),
  ]);
});

it.each(['check', 'reload'])(
  'gives advice on the output of a failed %s only if that is the check',
  async (failed) => {
    const commands = ['check', 'reload'].map((step) => ({
      step,
      ok: step !== failed,
      stdout: '',
      stderr: step,
    }));
    const record = {
      name: 'lb',
      holds: [],
      leftOut: [],
      damped: [],
      attempts: [{ error: 'failed', commands }],
    };
    const { context } = fakeContext({ client: { renderers: async () => [record] } });
    const text = await awaitRender('lb', {}, context, (stderr) => `advice on ${stderr}`).catch(String);
    expect(text).toContain('does not work yet');
    expect(text.match(/advice on \w+/g)).toEqual(failed === 'check' ? ['advice on check'] : null);
  },
);

it.each([
  [{}, 2],
  [{ state: 'held' }, undefined],
  [{ state: 'waiting' }, undefined],
  [{ holds: [{ guard: 'min', text: 'too few', partial: true }] }, undefined],
  [{ attempts: [] }, undefined],
  [{ attempts: [{ code: 'ERR_RENDER_LOADING', error: 'loading', commands: [] }] }, undefined],
])('confirms only a file that is up to date: %j gives %s', async (change, expected) => {
  const idle = { name: 'lb', state: 'idle', members: 2, holds: [], leftOut: [], damped: [] };
  const record = { ...idle, attempts: [{ commands: [] }], ...change };
  const { context } = fakeContext({ client: { renderers: async () => [record] } });
  expect(await awaitRender('lb', {}, context)).toBe(expected);
});
