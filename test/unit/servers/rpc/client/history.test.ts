import { expect, it } from 'vitest';
import type { HistoryRequest } from '../../../../../src/api/history.ts';
import { RpcClient } from '../../../../../src/servers/rpc/client/client.ts';
import { member } from '../../../../support/member.ts';
import { FakeBackend } from '../fake-backend.ts';
import { HOST, rig } from '../harness.ts';

it('reads the history and an explanation over RPC with only the permission to list members', async () => {
  const backend = new FakeBackend();
  backend.problems = ['this node hears nobody'];
  backend.memberList = [member('db1', { status: 'failed' })];
  const { history } = backend;
  history.add({ type: 'join', node: 'web1' });
  const second = history.add({ type: 'failed', node: 'db1', by: 'web1' });
  const third = history.add({ type: 'event', name: 'deploy' });
  const listeners = [{ host: HOST, port: 0 }];
  await using server = await rig({ listeners, others: 'read', userOf: async () => 4711 }, backend);
  await using client = await RpcClient.connect({ address: server.address });
  const page = await client.call('history');
  expect(page).toMatchObject({ warnings: backend.problems, first: history.first, last: third.id });
  expect(page.entries).toEqual(history.entries());
  const types = async (request: HistoryRequest): Promise<string[]> =>
    (await client.call('history', request)).entries.map(({ type }) => type);
  expect(await types({ after: second.id })).toEqual(['event']);
  expect(await types({ node: 'web.' })).toEqual(['join', 'failed']);
  expect(await types({ types: ['failed', 'event'], limit: 1 })).toEqual(['event']);
  const [listed] = await client.membersFiltered({ since: true });
  expect(listed).toMatchObject({ name: 'db1', since: second.at, reportedBy: 'web1' });
  expect((await client.membersFiltered({}))[0]).toEqual(member('db1', { status: 'failed' }));
  await expect(client.call('history', { node: '(' })).rejects.toThrow('Failed to compile filter');
  expect(await client.call('why', { name: 'db1' })).toEqual({
    node: 'db1',
    status: 'failed',
    ...backend.explanation,
  });
  expect((await client.call('why', { name: 'bd1' })).status).toBeNull();
});
