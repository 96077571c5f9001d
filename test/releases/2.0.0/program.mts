// Written for release 2.0.0. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import { Cluster, RpcClient } from 'reeve';

/** The arguments are a free address, the address of the agent `web1`, and its RPC socket. */
const [ip = '', , path = ''] = process.argv.slice(2);

const client = await RpcClient.connect({ address: { path }, timeoutMs: 30_000 });
const stream = await client.stream('user:invalidate');
for (const key of ['a', 'b']) await client.event('invalidate', Buffer.from(key));
const keys: string[] = [];
for await (const event of stream) {
  if (event.type === 'gap') assert.fail(`missed ${event.dropped} events`);
  if (event.type === 'user' && keys.push(event.payload?.toString() ?? '') === 2) break;
}
assert.deepEqual(keys, ['a', 'b']);
await client.close();

const misspelt = { nodeName: 'app', bind: { ip, port: 0 }, key: Buffer.alloc(32) };
await assert.rejects(Cluster.start(misspelt), { code: 'ERR_ARGUMENT' });

const cluster = await Cluster.start({ nodeName: 'app', bind: { ip, port: 0 } });
assert.equal(await cluster.join([`${ip}:${cluster.bindAddress.port}`]), 0);
assert.equal(cluster.peerHealth().live, 1);
const events = cluster.events({ filter: 'user:invalidate' });
await cluster.pacedUserEvent('invalidate', Buffer.from('c'));
for await (const event of events) {
  const ltime: number | undefined = event.type === 'user' ? event.ltime : undefined;
  assert.equal(typeof ltime, 'number');
  break;
}
await cluster[Symbol.asyncDispose]();
assert.equal(cluster.state, 'shutdown');

process.stdout.write('done\n');
