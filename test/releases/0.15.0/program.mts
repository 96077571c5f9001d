// Written for release 0.15.0. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import { RpcClient } from 'reeve';

/** The arguments are a free address, the address of the agent `web1`, and its RPC socket. */
const [, , path = ''] = process.argv.slice(2);

// The result of a sync may have a warning. A state handler cannot be synced.
const client = await RpcClient.connect({ address: { path }, timeoutMs: 30_000 });
const warningOf = async (name: string): Promise<string | undefined> => (await client.call('handler-sync', { name })).warning;
await assert.rejects(warningOf('view'));

await client.close();
process.stdout.write('done\n');
