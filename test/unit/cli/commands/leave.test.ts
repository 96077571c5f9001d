import { expect, it } from 'vitest';
import { member, run } from '../fake-context.ts';

it('warns if at least half of the members have failed, and still leaves', async () => {
  const failed = ['db1', 'db2'].map((name) => member(name, { status: 'failed' }));
  const client = {
    members: async () => [member('web1'), member('web2'), ...failed],
    leave: async () => undefined,
    call: async () => ({ node: 'web1', voter: [], possible_voter: [], last_candidate: [] }) as never,
  };
  expect(await run(['leave'], { client })).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/cannot reach db1 and db2.*force-leave/s),
  });
});
