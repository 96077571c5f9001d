// Written for release 0862bf21. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import { RpcClient } from 'reeve';
import type { ReplyOf } from 'reeve';

/** The last argument is the RPC socket of the agent `web1`. */
const [, , path = ''] = process.argv.slice(2);
const client = await RpcClient.connect({ address: { path }, timeoutMs: 30_000 });

// A host without a load balancer's file has no listings, and shows the member's tags instead.
const answer: ReplyOf<'why'> = await client.call('why', { name: 'web1' });
const listings: { renderer: string; target: string; listed: boolean | null; text: string }[] = [...(answer.listings ?? [])];
assert.deepEqual(listings, []);
assert.match(answer.sentences.join(' '), /web1 has (?:the|no) tags/);

await client.close();
process.stdout.write('done\n');
