// Written for release 4.0.0. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import { Cluster } from 'reeve';

/** The arguments are a free address, the address of the agent `web1`, and its RPC socket. */
const [ip = ''] = process.argv.slice(2);

const cluster = await Cluster.start({ nodeName: 'app', bind: { ip, port: 0 }, plain: true });
assert.equal(cluster.members()[0]?.name, 'app');

await cluster[Symbol.asyncDispose]();
process.stdout.write('done\n');
