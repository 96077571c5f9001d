// Written for release 753285d3. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import { RpcClient } from 'reeve';
import type { ReplyOf } from 'reeve';

/** The last argument is the RPC socket of the agent `web1`. */
const [, , path = ''] = process.argv.slice(2);
const client = await RpcClient.connect({ address: { path }, timeoutMs: 30_000 });

// An agent that has never had a cluster sends the event without a warning.
const warnings: string[] = [];
await client.event('deploy', Buffer.from('v43'), false, (text: string) => void warnings.push(text));
assert.deepEqual(warnings, []);

// Only an active run has a process ID and a timeout.
let finished: ReplyOf<'handler-log'>[number] | undefined;
while (finished === undefined) {
  await sleep(100);
  finished = (await client.call('handler-log', { name: 'deploy', limit: 1 })).find(({ state }) => state === 'ok');
}
const active: (number | undefined)[] = [finished.pid, finished.timeout_ms];
assert.deepEqual(active, [undefined, undefined]);

await client.close();
process.stdout.write('done\n');
