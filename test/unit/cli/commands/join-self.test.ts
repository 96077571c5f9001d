import { expect, it } from 'vitest';
import { portOfSelfJoin } from '../../../../src/cli/commands/join-self.ts';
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
  expect(await portOfSelfJoin(client, addresses, count)).toBe(port);
});
