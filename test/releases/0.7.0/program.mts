// Written for release fd83e406. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import { setTimeout } from 'node:timers/promises';
import { CodedError, RpcClient } from 'reeve';
import type { ReplyOf, RequestOf } from 'reeve';

/** The last argument is the RPC socket of the agent `web1`. */
const [, , path = ''] = process.argv.slice(2);

export const NO_REPORT: ReplyOf<'event-results'> = { id: '', ltime: 0, finished: true, members: [] };

const client = await RpcClient.connect({ address: { path }, timeoutMs: 30_000 });
const request: RequestOf<'event-send'> = { name: 'deploy', payload: btoa('v42'), coalesce: false, timeoutMs: 30_000 };
let report: ReplyOf<'event-send'> = await client.call('event-send', request);
while (!report.finished) {
  await setTimeout(50);
  report = await client.call('event-results', { id: report.id });
}
assert.deepEqual(
  report.members.map(({ name, result, final, handlers }) => [name, result, final, handlers[0]?.unfiltered]),
  [['web1', 'succeeded', true, false]],
);
await assert.rejects(client.call('handler-rerun', { name: 'deploy', run: 0, lost: 'deploy' }), CodedError);

await client.close();
process.stdout.write('done\n');
