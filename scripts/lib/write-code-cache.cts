/**
 * node --hash-seed=1 --random-seed=1 write-code-cache.cts COMMAND run|version: writes a V8 code cache next to the built command,
 * for the agent or for client commands. The seeds make the cache reproducible. V8 accepts a cache only if the current
 * V8 flags match the flags with which the cache was created, so this script resets the flags.
 */
require('node:v8').setFlagsFromString('--hash-seed=0');
process.execArgv.length = 0;
const [command = '', use = ''] = process.argv.splice(2);
process.argv.push(use);
require(command).compileAhead();
