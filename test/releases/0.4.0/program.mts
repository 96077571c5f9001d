// Written for release 5403d9bd. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster, type ReplyOf, type RequestOf, RpcClient, type RpcOperationName } from 'reeve';

/** The address of this node, the address of the agent `web1`, and that agent's RPC socket. */
const [ip = '', agent = '', path = ''] = process.argv.slice(2);

const client = await RpcClient.connect({ address: { path }, timeoutMs: 30_000 });

const maintenance: RequestOf<'maint-set'> = { on: true, reason: 'new disk', by: 'program', forMs: 0 };
await client.call('maint-set', maintenance);
const drained: ReplyOf<'maint-wait'> = await client.call('maint-wait', { timeoutMs: 20_000 });
assert.ok(Array.isArray(drained.notes));

const health: ReplyOf<'cluster-health'> = await client.call('cluster-health');
assert.deepEqual([health.node, health.silent, health.not_asked], ['web1', [], []]);
assert.deepEqual(health.problems.find(({ what }) => what === 'maint')?.members, ['web1']);
await client.call('maint-set', { ...maintenance, on: false });
['keyrings', 'maint-shutdown'] satisfies RpcOperationName[];

const cluster = await Cluster.start({ nodeName: 'program', bind: { ip }, profile: 'lan' });
assert.equal(await cluster.join([agent]), 1);
while (!(await client.members()).some(({ name }) => name === 'program')) await sleep(20);

await client.close();
await cluster.shutdown();
process.stdout.write('done\n');
