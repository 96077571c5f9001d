// Written for release af3b0a62. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster, type ReplyOf, type RequestOf, RpcClient, type RpcOperationName } from 'reeve';

/** The address of this node, the address of an agent, and that agent's RPC socket. The agent has a renderer called `hosts`. */
const [ip = '', agent = '', path = ''] = process.argv.slice(2);

const client = await RpcClient.connect({ address: { path }, timeoutMs: 30_000 });

const info: ReplyOf<'join-info'> = await client.call('join-info');
assert.deepEqual([info.keys, info.label, info.addresses], [[], '', [`${agent}:7946`]]);

const reloaded: ReplyOf<'reload'> = await client.call('reload');
assert.deepEqual([reloaded.applied, reloaded.needs_restart, Array.isArray(reloaded.warnings)], [[], [], true]);
'restart-service' satisfies RpcOperationName;

const maintenance: RequestOf<'maint-set'> = { on: true, reason: 'new disk', by: 'program', forMs: 0 };
assert.equal((await client.call('maint-set', maintenance)).on, true);
assert.equal((await client.call('maint-set', { ...maintenance, on: false })).on, false);

const renderers = await client.renderers();
assert.deepEqual(renderers.map(({ name, holds }) => [name, Array.isArray(holds)]), [['hosts', true]]);

async function untilStatus(wanted: string): Promise<void> {
  while (!(await client.members()).some(({ name, status }) => name === 'program' && status === wanted)) await sleep(20);
}
const cluster = await Cluster.start({ nodeName: 'program', bind: { ip }, profile: 'lan' });
assert.equal(await cluster.join(info.addresses), 1);
await untilStatus('alive');
await cluster.leave();
await untilStatus('left');

await client.close();
await cluster.shutdown();
process.stdout.write('done\n');
