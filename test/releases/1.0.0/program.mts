// Written for release 1.0.0. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import { RpcClient } from 'reeve';

/** The arguments are a free address, the address of the agent `web1`, and its RPC socket. */
const [, , path = ''] = process.argv.slice(2);

// A running copy of the host would be a problem of the kind `conflict`.
const client = await RpcClient.connect({ address: { path }, timeoutMs: 30_000 });
const { node, problems } = await client.call('health');
assert.equal(node, 'web1');
assert.deepEqual(problems.filter(({ what }) => what === 'conflict'), []);

await client.close();
process.stdout.write('done\n');
