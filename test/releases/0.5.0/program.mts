// Written for release 6567635e. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster, eventJson, memberJson, RpcClient } from 'reeve';
import type { EventJson, MemberJson, ModuleContext, ModuleHandler, ReplyOf, RpcOperationName } from 'reeve';

/** The address of this node, the address of the agent `web1`, and that agent's RPC socket. */
const [ip = '', agent = '', path = ''] = process.argv.slice(2);

export const handle: ModuleHandler = (event, context: ModuleContext) => {
  context.signal.throwIfAborted();
  context.log(`${context.self.name} ${context.json.event}`);
  if (event.type === 'query') context.respond('ok');
};

const client = await RpcClient.connect({ address: { path }, timeoutMs: 30_000 });
const { skipped = [], absent = [] }: ReplyOf<'cluster-health'> = await client.call('cluster-health');
assert.deepEqual([skipped, absent.map(({ name, services, overdue }) => [name, services, overdue])], [[], []]);
['join-failed', 'accept-joins', 'dial-back'] satisfies RpcOperationName[];

const cluster = await Cluster.start({ nodeName: 'program', bind: { ip }, profile: 'lan' });
assert.equal(await cluster.join([agent]), 1);
cluster.requestSync();
while (!(await client.members()).some(({ name }) => name === 'program')) await sleep(20);

const members = (await client.members()).filter(({ name }) => name === 'program');
const plain: MemberJson[] = members.map((member) => memberJson(member));
assert.deepEqual(plain.map(({ name, addr, port, status }) => [name, addr, port, status]), [['program', ip, 7946, 'alive']]);
const joined: EventJson = eventJson({ type: 'member-join', members });
assert.ok(joined.event === 'member-join');
assert.deepEqual(joined.members, plain);

await client.close();
await cluster.shutdown();
process.stdout.write('done\n');
