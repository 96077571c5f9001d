import { expect, it } from 'vitest';
import { run } from '../../cli/fake-context.ts';
import { member } from '../../events/samples.ts';

const at = (name, last) => member(name, { addr: Uint8Array.of(10, 0, 0, last), port: 7946 });
const client = {
  members: async () => [at('lb', 1), at('web1', 2)],
  stats: async () => new Map([['agent', new Map([['name', 'lb']])]]),
};

it.each([
  ['one name that has reached this agent twice', ['127.0.0.1'], 2, 7946],
  ['its own address and one that did not answer', ['10.0.0.1', '10.0.0.9'], 1, 7946],
  ["its own address and another member's", ['10.0.0.1', '10.0.0.2'], 2, undefined],
  ["another agent's port on this host", ['10.0.0.1:7947'], 1, undefined],
])('decides whether a join has reached only this agent, given %s', async (_, addresses, count, port) => {
  const { stderr } = await run(['join', '-rpc-addr=agent', ...addresses], {
    client: { ...client, join: async () => count },
  });
  expect(/only itself, on port (\d+)/.exec(stderr)?.[1]).toBe(port?.toString());
});

it.each([
  ['reeve', ['10.0.0.9'], /^Warning: .*only itself.*7946/],
  ['reeve', ['10.0.0.9', '--', '-replay'], /^Warning: -replay was taken as an address/],
  ['serf', ['10.0.0.9', '-replay'], /^$/],
])('%s join %j of an agent that stays alone succeeds, and prints %s', async (program, words, warning) => {
  const lone = { members: async () => [at('lb', 1)], join: async () => 1 };
  const { code, stderr } = await run(['join', '-rpc-addr=agent', ...words], { client: lone, program });
  expect([code, stderr]).toEqual([0, expect.stringMatching(warning)]);
});

it.each([
  ['failed', 'alive', true],
  ['alive', 'alive', false],
  ['failed', 'failed', false],
])('join -json with a member that was %s and is %s reports changed=%s', async (before, after, changed) => {
  let status = before;
  const members = async () => [at('lb', 1), { ...at('web1', 2), status }];
  const join = async () => {
    status = after;
    return 1;
  };
  const { stdout, closed } = await run(['join', '-rpc-addr=agent', '-json', '10.0.0.2'], {
    client: { ...client, members, join },
  });
  expect([JSON.parse(stdout), closed]).toEqual([{ changed }, 1]);
});
