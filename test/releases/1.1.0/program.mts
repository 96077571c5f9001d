// Written for release 1.1.0. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import { type ClientEventOptions, Cluster, RpcClient, type StreamedEvent } from 'reeve';

/** The arguments are a free address, the address of the agent `web1`, and its RPC socket. */
const [ip = '', , path = ''] = process.argv.slice(2);

const client = await RpcClient.connect({ address: { path }, timeoutMs: 30_000 });
const stream = await client.stream('user:invalidate');
await assert.rejects(client.updateTags({ port: 80 } as never), { code: 'ERR_ARGUMENT' });
const options: ClientEventOptions = { coalesce: false };
for (const key of ['a', 'b']) await client.event('invalidate', Buffer.from(key), options);
const keyOf = (event: StreamedEvent): string => (event.type === 'user' ? Buffer.from(event.payload ?? []).toString() : '');
const keys: string[] = [];
for await (const event of stream) if (keys.push(keyOf(event)) === 2) break;
assert.deepEqual(keys, ['a', 'b']);
await client.close();

const cluster = await Cluster.start({ nodeName: 'app', bind: { ip, port: 0 } });
const events = cluster.subscribe({ filter: [{ type: 'user', name: 'invalidate' }] });
const payload = Buffer.from('c');
cluster.userEvent('invalidate', payload);
payload.fill(0);
assert.equal(keyOf((await events.next()).value), 'c');
await cluster.shutdown();

process.stdout.write('done\n');
