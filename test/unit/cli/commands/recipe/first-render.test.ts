import { expect, it } from 'vitest';
import { awaitRender } from '../../../../../src/cli/commands/recipe/first-render.ts';

it('warns if the agent does not report on the render', async () => {
  const errors: string[] = [];
  const context = {
    program: 'reeve',
    out: { error: (line: string) => errors.push(line) },
    connect: () => Promise.reject(new Error('connection refused')),
  };
  await awaitRender('hosts', { 'rpc-addr': '', 'rpc-auth': '' }, context as never);
  expect(errors).toEqual([
    expect.stringMatching(/^Warning: the agent did not report on hosts.*render -list/),
  ]);
});
