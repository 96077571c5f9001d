// Written for release 316f3049. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import { Cluster, type ClusterEvent, type KeyReport, RpcClient, type SubscribeOptions, type UserEvent } from 'reeve';

/** The address of this node, the address of an agent, and that agent's RPC socket. The agent has a renderer called `hosts`. */
const [ip = '', agent = '', path = ''] = process.argv.slice(2);

const findings: string[] = [];
const cluster = await Cluster.start({
  nodeName: 'program',
  bind: { ip },
  profile: 'local',
  serf: { eventMinTime: 0 as number | bigint, steadyMs: 45_000 },
  swim: { newsAtOnce: true, membersLimit: 100 },
  onFinding: ({ type }) => void findings.push(type),
});
assert.equal(await cluster.join([agent], { isGuest: false }), 1);
assert.ok(findings.includes('join'));
assert.deepEqual(cluster.joinFailures(), []);
assert.ok(cluster.loads().length > 0);
const { live, suspects, detours, flapping } = cluster.peerHealth();
assert.deepEqual([live, suspects.has('program'), detours.has('program'), flapping.size], [2, false, false, 0]);
await new Promise<void>((answered) => cluster.ping('web1', answered));

function timeOf(event: UserEvent): bigint {
  const time: number | bigint = event.ltime;
  return typeof time === 'bigint' ? time : BigInt(time);
}
const dropped: ClusterEvent[] = [];
const subscription: SubscribeOptions = { capacity: 64, onDrop: (event: UserEvent) => void dropped.push(event) };
const events = cluster.subscribe(subscription);
await cluster.pacedUserEvent('deploy', Buffer.from('v1'));
for await (const event of events) {
  if (event.type !== 'user') continue;
  assert.ok(timeOf(event) > 0n && event.ltime < 2n ** 64n);
  break;
}

const client = await RpcClient.connect({ address: { path }, beforeKeys: async () => undefined });
const reports: KeyReport[] = [await cluster.keys({ action: 'list' }), await client.keys({ action: 'list' })];
for (const { primaryKeys } of reports) assert.equal(typeof (primaryKeys?.size ?? 0), 'number');
const [listed] = await client.membersFiltered({ name: 'web1', agents: true }, () => undefined);
assert.match(listed?.agent ?? '', /^reeve/);
assert.match((await client.previewRenderer('hosts')).target, /hosts$/);

const stream = await client.stream('user:none');
stream.offer({ type: 'gap', dropped: 2 });
stream.offer({ type: 'user', name: 'far', ltime: 2n ** 60n, payload: null, coalesce: false });
stream.close();
const rest: string[] = [];
for await (const { type } of stream) rest.push(type);
assert.deepEqual([rest, stream.ended], [['gap', 'user'], true]);

await client.close();
await cluster.shutdown();
process.stdout.write('done\n');
