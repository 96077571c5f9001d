// Written for release 9d4c87dc. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import { RpcClient } from 'reeve';
import type { ReplyOf } from 'reeve';

/** The last argument is the RPC socket of the agent `web1`. */
const [, , path = ''] = process.argv.slice(2);

const options = { address: { path }, timeoutMs: 30_000 };
const [client, operator] = [await RpcClient.connect(options), await RpcClient.connect(options)];

// A connected client continues with the agent's new process.
await operator.call('restart', {});
const impact: ReplyOf<'leave-impact'> = await client.call('leave-impact', {});
assert.equal(impact.node, 'web1');

await Promise.all([client.close(), operator.close()]);
await assert.rejects(client.call('leave-impact', {}), { code: 'ERR_RPC_CLOSED' });
process.stdout.write('done\n');
