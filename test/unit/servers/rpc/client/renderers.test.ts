import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { RpcClient } from '../../../../../src/servers/rpc/client/client.ts';
import type { RpcAddress } from '../../../../../src/servers/rpc/protocol.ts';
import { folderOfTest } from '../../../../support/folder.ts';
import { FakeBackend } from '../fake-backend.ts';
import { HOST, rig } from '../harness.ts';

let directory = '';
beforeEach(() => {
  directory = folderOfTest();
});

/** What a client that came this way gets. */
async function ask<T>(
  how: 'tcp' | 'tcp with a key' | 'unix',
  question: (client: RpcClient) => Promise<T>,
  backend = new FakeBackend(),
): Promise<T> {
  const listeners: readonly RpcAddress[] =
    how === 'unix' ? [{ path: join(directory, 's') }] : [{ host: HOST, port: 0 }];
  const authKey = how === 'tcp with a key' ? 'k' : '';
  await using server = await rig({ listeners, authKey }, backend);
  await using client = await RpcClient.connect({ address: server.address, authKey });
  return await question(client);
}

describe('renderers over RPC', () => {
  it.each(['tcp with a key', 'unix'] as const)('are run through %s', async (how) => {
    const backend = new FakeBackend();
    expect(await ask(how, (client) => client.runRenderer('hosts'), backend)).toEqual({ holds: [] });
    expect(backend.calls).toEqual([['runRenderer', 'hosts']]);
  });

  it('are hidden from unprivileged clients, which are pointed to the right socket', async () => {
    const path = join(directory, 's');
    const listeners = [{ host: HOST, port: 0 }, { path }];
    await using server = await rig({ listeners, others: 'all', userOf: async () => 4711 });
    await using client = await RpcClient.connect({ address: server.address });
    const refusal = `Permission denied: 'render' requires root or the agent's user. Run the command as one of those users, or connect through the agent's unix socket (-rpc-addr=unix:${path})`;
    await expect(client.runRenderer('hosts')).rejects.toThrow(refusal);
    await expect(client.previewRenderer('hosts')).rejects.toThrow('Permission denied');
    await expect(client.renderers()).rejects.toThrow('Permission denied');
    expect(server.backend.calls).toEqual([]);
  });

  it('report why the request failed', async () => {
    await expect(ask('tcp', (client) => client.previewRenderer('x'))).rejects.toThrow('no such renderer');
  });
});
