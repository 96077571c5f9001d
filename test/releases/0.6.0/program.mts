// Written for release a5a380d7. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import { Cluster, CodedError, eventJson, RpcClient } from 'reeve';
import type { EventJson, MemberEvent, ReplyOf, RequestOf } from 'reeve';

/** The address of this node, the address of the agent `web1`, and that agent's RPC socket. */
const [ip = '', , path = ''] = process.argv.slice(2);

export const syncSummary = ({ removed, live, finished, failed, problems }: ReplyOf<'handler-sync'>): string =>
  finished ? [...removed, ...live, ...failed, ...problems].join(' ') : 'running';

const client = await RpcClient.connect({ address: { path }, timeoutMs: 30_000 });
const { node, hasFile, paths }: ReplyOf<'tag-sources'> = await client.call('tag-sources');
assert.deepEqual([node, typeof hasFile, Array.isArray(paths)], ['web1', 'boolean', true]);
const request: RequestOf<'handler-sync'> = { name: 'unknown' };
await assert.rejects(client.call('handler-sync', request), CodedError);

const key = Buffer.from('1'.repeat(32));
const cluster = await Cluster.start({ nodeName: 'program', bind: { ip }, profile: 'lan', keys: [key] });
const keys: readonly Uint8Array[] = cluster.installedKeys();
assert.deepEqual(keys.map((bytes) => Buffer.from(bytes)), [key]);

const event: MemberEvent = { type: 'member-join', members: cluster.members(), catchUp: true };
const json: EventJson = eventJson(event);
assert.ok(json.event === 'member-join');
assert.equal(json.catch_up, true);

await client.close();
await cluster.shutdown();
process.stdout.write('done\n');
