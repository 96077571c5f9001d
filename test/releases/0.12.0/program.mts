// Written for release f8b4fb69. Do not edit: if this file no longer compiles or runs, the library has broken a user's program.
import { strict as assert } from 'node:assert';
import type { PersistentEventJson, StateInput } from 'reeve';

/** The input of a state handler. */
const addresses = (input: StateInput): string[] => input.members.map(({ name, addr }) => `${addr} ${name}`);
assert.deepEqual(addresses(JSON.parse('{"members":[{"name":"web1","addr":"10.0.0.2"}]}')), ['10.0.0.2 web1']);

/** One line of a persistent handler's input. */
const nameOf = (line: PersistentEventJson): string => (line.event === 'user' ? line.name : line.event);
assert.equal(nameOf(JSON.parse('{"event":"user","name":"deploy"}')), 'deploy');

process.stdout.write('done\n');
