import { expect, it } from 'vitest';
import { RpcClient } from '../../../../../src/servers/rpc/client/client.ts';
import { FakeBackend } from '../fake-backend.ts';
import { rig } from '../harness.ts';

async function received(status: object): Promise<unknown> {
  const backend = new FakeBackend();
  Object.assign(backend.operations, { 'job-status': () => status });
  await using server = await rig({ authKey: 'k' }, backend);
  await using client = await RpcClient.connect({ address: server.address, authKey: 'k' });
  return await client.call('job-status', { id: '1', version: 0, waitMs: 0 });
}

const OVERWRITE = "the job was not repeated: overwrite the host with 'reeve job resume -overwrite 1'";

it('marks a run as superseded if an agent of 3.0.0 says so in words', async () => {
  const status = { reason: 'the run stopped because web1 has executed the later run 2', targets: [] };
  expect(await received(status)).toEqual({ ...status, isSuperseded: true });
});

it('adds the cause to a refusal that release 0.3.0 has stored', async () => {
  const target = { node: 'web1', state: 'failed', reason: OVERWRITE };
  expect(await received({ targets: [target] })).toEqual({ targets: [{ ...target, cause: 'later-run' }] });
});

it.each([
  { reason: 'a target was busy', targets: [{ node: 'web1', state: 'failed', reason: 'exit status 1' }] },
  { reason: 'in any words', isSuperseded: true, targets: [] },
  { targets: [{ node: 'web1', state: 'refused', reason: OVERWRITE, cause: 'busy' }] },
  { targets: [{ node: 'web1', state: 'waiting', reason: OVERWRITE }] },
])('leaves the status %j unchanged', async (status) => {
  expect(await received(status)).toEqual(status);
});
