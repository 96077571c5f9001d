// Written for release 3.0.0. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import { Cluster } from 'reeve';

/** The arguments are a free address, the address of the agent `web1`, and its RPC socket. */
const [ip = ''] = process.argv.slice(2);

const tags = new Map([['env', 'preprod']]);
const cluster = await Cluster.start({ nodeName: 'app', bind: { ip, port: 0 }, tags });

const [self] = cluster.members();
assert.equal(self?.tags.get('env'), 'preprod');
await cluster.setTags(new Map([...tags, ['role', 'web']]));
assert.equal(self?.tags.has('role'), false);
assert.equal(cluster.members()[0]?.tags.get('role'), 'web');

async function acksFor(filter: string): Promise<string[]> {
  const names: string[] = [];
  const filterTags = new Map([['env', filter]]);
  for await (const reply of cluster.query({ name: 'up', filterTags, requestAck: true, until: 'acks' }))
    names.push(reply.from);
  return names;
}
await assert.rejects(acksFor('prod'), { code: 'ERR_ARGUMENT' });
assert.deepEqual(await acksFor('.*prod.*'), ['app']);

await cluster[Symbol.asyncDispose]();
process.stdout.write('done\n');
