// Written for release 8a06eae (0.1.0). Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import {
  type Address,
  type ClientQuery,
  type ClientQueryRecord,
  Cluster,
  type ClusterEvent,
  type ClusterOptions,
  type ClusterQuery,
  type CoalesceOptions,
  CodedError,
  type ConnectOptions,
  type Coordinate,
  distance,
  type EventsOptions,
  type JoinOptions,
  type KeyReport,
  type KeyRequest,
  type MemberEvent,
  type MemberEventType,
  type MemberInfo,
  type MemberStatus,
  type PreviousNode,
  type ProfileName,
  type QueryEvent,
  type QueryReplies,
  type QueryReply,
  type QueryTally,
  RpcClient,
  type SerfConfig,
  type SnapshotOptions,
  type SubscribeOptions,
  type SwimConfig,
  type Trace,
  type TraceLevel,
  type TraceRecord,
  type UserEvent,
} from 'reeve';

export type OtherExports = [CoalesceOptions, MemberEvent, MemberEventType, SnapshotOptions, Trace, TraceLevel, TraceRecord];

/** The address of this node, the address of an agent, and that agent's RPC socket. The agent has a renderer called `hosts`. */
const [ip = '', agent = '', path = ''] = process.argv.slice(2);

const profile: ProfileName = 'local';
const serf: Partial<SerfConfig> = { eventMinTime: 0 };
const swim: Partial<SwimConfig> = { gossipNodes: 3 };
const options: ClusterOptions = { nodeName: 'program', bind: { ip }, profile, serf, swim, tags: new Map([['role', 'app']]) };
const cluster = await Cluster.start(options);
const address: Address = cluster.bindAddress;
assert.equal(address.port, 7946);
const joining: JoinOptions = { replay: false };
assert.equal(await cluster.join([agent], joining), 1);
const members: readonly MemberInfo[] = cluster.members();
const statuses: MemberStatus[] = members.map(({ status }) => status);
assert.deepEqual(statuses, ['alive', 'alive']);
const remembered: readonly PreviousNode[] = cluster.remembered();
assert.deepEqual(remembered, []);
const here: Coordinate | undefined = cluster.coordinate();
assert.ok(here !== undefined && distance(here, here) >= 0);

const { heardAt, suspects } = cluster.company();
assert.ok(heardAt === undefined || heardAt > 0);
assert.equal(suspects.has('program'), false);

const nextTime = (event: UserEvent | QueryEvent): number => Math.max(0, event.ltime) + 1;
const subscription: SubscribeOptions = { capacity: 64, overflow: 'drop-newest', onDrop: undefined };
export const logging: SubscribeOptions = { ...subscription, onDrop: (event) => void (event.type === 'user' && event.ltime + 1) };
const events: AsyncIterable<ClusterEvent> = cluster.subscribe(subscription);
cluster.userEvent('deploy', Buffer.from('v1'));
for await (const event of events) {
  if (event.type !== 'user') continue;
  assert.equal(nextTime(event), JSON.parse(JSON.stringify(event)).ltime + 1);
  break;
}

const onlyQueries: EventsOptions = { filter: 'query:load' };
const queries = cluster.events(onlyQueries);
const question: ClusterQuery = { name: 'load', filterNodes: ['program'], until: 'responses', timeoutMs: 30_000 };
const replies: QueryReplies = cluster.query(question);
for await (const event of queries) {
  if (event.type === 'query') cluster.respond(event.id, Buffer.from(nextTime(event).toFixed()));
  break;
}
const answers: QueryReply[] = [];
for await (const reply of replies) answers.push(reply);
const tally: QueryTally | undefined = replies.tally;
assert.deepEqual([answers.length, tally?.answered], [1, ['program']]);

const listing: KeyRequest = { action: 'list' };
const report: KeyReport = await cluster.keys(listing);
assert.equal(typeof report.primaryKeys.size, 'number');
assert.throws(
  () => cluster.userEvent('large', Buffer.alloc(100_000)),
  (error) => error instanceof CodedError && error.code !== 'ERR_TOO_MANY_QUERIES' && error.code === 'ERR_EVENT_SIZE',
);

const connection: ConnectOptions = { address: { path } };
const client = await RpcClient.connect(connection);
const isPublic: boolean = (await client.previewRenderer('hosts')).isPublic;
assert.equal(isPublic, true);

const stream = await client.stream('user:restart');
await client.event('restart', null, false);
const first = await stream.next();
assert.ok(!first.done && first.value.type === 'user' && nextTime(first.value) > 1);
stream.push({ type: 'gap', dropped: 2 });
stream.end();
const rest: string[] = [];
for await (const { type } of stream) rest.push(type);
assert.deepEqual([rest, stream.dropped], [['gap'], 0]);

const remote: ClientQuery = { name: 'ping', requestAck: true, filterNodes: ['web1'], until: 'acks', timeoutMs: 30_000 };
const records: ClientQueryRecord[] = [];
for await (const record of await client.query(remote)) records.push(record);
assert.deepEqual(records[0], { type: 'ack', from: 'web1' });

await client.close();
await cluster.shutdown();
process.stdout.write('done\n');
