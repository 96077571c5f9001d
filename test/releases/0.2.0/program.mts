// Written for release e3e6a95d. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  Cluster,
  CodedError,
  type InstanceStatus,
  type ReplyOf,
  type RequestOf,
  RpcClient,
  type RpcOperationName,
  type ServiceCatalog,
  type ServiceInstance,
  type ServiceRecord,
} from 'reeve';

/** The address of this node, the address of an agent, and that agent's RPC socket. The agent has a job called `report`. */
const [ip = '', agent = '', path = ''] = process.argv.slice(2);

const client = await RpcClient.connect({ address: { path }, timeoutMs: 30_000 });

const change: ReplyOf<'setting-set'> = await client.call('setting-set', { key: 'color', value: 'green', by: 'program', timeoutMs: 5_000 });
assert.deepEqual([change.members, change.confirmed, change.missing, change.warnings], [1, 1, [], []]);
const { settings } = await client.call('settings');
assert.deepEqual(settings.map(({ key, value, by, node }) => [key, value, by, node]), [['color', 'green', 'program', 'web1']]);
assert.equal((await client.call('setting-delete', { key: 'color', by: 'program', timeoutMs: 5_000 })).value, undefined);

const { id, now, targets } = await client.call('job-targets', { job: 'report', nodes: [], tags: [], services: [] });
const input = Buffer.from('some input\n');
const request = {
  id,
  job: 'report',
  args: [],
  inputDigest: createHash('sha256').update(input).digest('hex'),
  targets: targets.map(({ node }) => node),
  round: 1,
  expires: new Date(Date.parse(now) + 3_600_000).toISOString(),
};
const plan = JSON.stringify({ request, rollout: { batch: 0, drainTimeoutMs: 120_000 }, by: 'program' });
let run = await client.call('job-start', { plan, input: input.toString('base64') });
while (run.state === 'running') run = await client.call('job-status', { id, version: run.version, waitMs: 1_000 });
assert.deepEqual([run.state, run.targets[0]?.exitCode], ['succeeded', 0]);
const { output } = await client.call('job-output', { id, node: 'web1' });
assert.equal(Buffer.from(output, 'base64').toString(), 'some input\n');

const registration: RequestOf<'service-register'> = { name: 'api', id: 'api-2', port: 9002, tags: ['blue'], weight: 5 };
assert.equal((await client.call('service-register', registration)).outcome, 'registered');
const records: readonly ServiceRecord[] = await client.services('api');
assert.deepEqual(records.map(({ name, total }) => [name, total]), [['api', 1]]);

const cluster = await Cluster.start({ nodeName: 'program', bind: { ip }, profile: 'lan' });
const catalog: ServiceCatalog = cluster.services;
let changes = 0;
const unsubscribe = catalog.onChange(() => void (changes += 1));
assert.equal(await cluster.join([agent]), 1);
async function instanceWith(status: InstanceStatus): Promise<ServiceInstance> {
  for (;;) {
    const [instance] = catalog.instances('api');
    if (instance?.status === status && changes > 0) return instance;
    await sleep(20);
  }
}
const { node, address, port, tags, weight, source, healthy } = await instanceWith('passing');
assert.deepEqual([node, address, port, tags, weight, source, healthy], ['web1', agent, 9002, ['blue'], 5, 'service', true]);
assert.deepEqual([catalog.names(), catalog.pending(), typeof catalog.version], [['api'], [], 'number']);
await client.call('service-maint', { service: 'api', on: true, reason: 'migration', by: 'program', forMs: 0 });
assert.equal((await instanceWith('maintenance')).healthy, false);
unsubscribe();

assert.equal((await client.call('maint-set', { on: true, reason: 'new disk', by: 'program', forMs: 0 })).on, true);
assert.equal((await client.call('maint')).reason, 'new disk');
await client.call('maint-set', { on: false, reason: '', by: 'program', forMs: 0 });

const listings = ['duties', 'health', 'jobs', 'local-services'] as const satisfies readonly RpcOperationName[];
for (const name of listings) assert.equal(typeof (await client.call(name)), 'object');
await assert.rejects(client.call('service-deregister', { id: 'none' }), (error) => error instanceof CodedError && error.code === 'ERR_RPC_REMOTE');

await client.close();
await cluster.shutdown();
process.stdout.write('done\n');
