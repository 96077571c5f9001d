// Written for release 839ac7f3. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import { setTimeout } from 'node:timers/promises';
import { RpcClient } from 'reeve';
import type { ReplyOf, RequestOf } from 'reeve';

/** The last argument is the RPC socket of the agent `web1`. */
const [, , path = ''] = process.argv.slice(2);

export const NO_IMPACT: ReplyOf<'leave-impact'> = { node: '', voter: [], possible_voter: [], last_candidate: [] };

const client = await RpcClient.connect({ address: { path }, timeoutMs: 30_000 });
let sent = await client.call('event-send', { name: 'deploy', payload: btoa('v42'), coalesce: false, timeoutMs: 30_000 });
while (!sent.finished) {
  await setTimeout(50);
  sent = await client.call('event-results', { id: sent.id });
}
const request: RequestOf<'event-find'> = { name: 'deploy', timeoutMs: 30_000 };
const found: ReplyOf<'event-find'> = await client.call('event-find', request);
assert.deepEqual([found.name, atob(found.payload), found.event_id], ['deploy', 'v42', sent.event_id]);
assert.deepEqual((await client.call('handler-dismiss', { event: 'deploy' })).handlers, []);
assert.equal((await client.call('handler-caller', { callers: [] })).handler, undefined);
assert.equal((await client.call('leave-impact', {})).node, 'web1');

await client.close();
process.stdout.write('done\n');
