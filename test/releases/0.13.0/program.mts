// Written for release be7fa6d5. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import { RpcClient } from 'reeve';

/** The last argument is the RPC socket of the agent `web1`. */
const [, , path = ''] = process.argv.slice(2);
const client = await RpcClient.connect({ address: { path }, timeoutMs: 30_000 });

// A reader that keeps up gets no `gap` record, and its iterator counts no drop.
const stream = await client.stream('user:frozen');
await client.event('frozen', Buffer.from('v1'), false);
for await (const record of stream) {
  const missed: number = record.type === 'gap' ? record.dropped : 0;
  assert.deepEqual([record.type, missed, stream.dropped], ['user', 0, 0]);
  break;
}

await client.close();
process.stdout.write('done\n');
