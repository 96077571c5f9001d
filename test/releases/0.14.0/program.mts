// Written for release 0decb70d. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import { Cluster, type EventIterator, RpcClient } from 'reeve';

/** The arguments are a free address, the address of the agent `web1`, and its RPC socket. */
const [ip = '', , path = ''] = process.argv.slice(2);

// An iterator has a public type, which counts its drops.
const cluster = await Cluster.start({ nodeName: 'frozen', bind: { ip, port: 7946 } });
const events: EventIterator = cluster.events();
assert.equal(events.dropped, 0);
await cluster.shutdown();

// A script ends only the maintenance that it has begun.
const client = await RpcClient.connect({ address: { path }, timeoutMs: 30_000 });
const own = async (on: boolean, reason: string): Promise<boolean> =>
  (await client.call('maint-own', { on, reason, by: 'frozen', forMs: 0 })).on;
assert.deepEqual([await own(true, 'backup'), await own(false, 'deploy'), await own(false, 'backup')], [true, true, false]);

await client.close();
process.stdout.write('done\n');
