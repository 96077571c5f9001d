/**
 * Usage: event-sender.cjs LIBRARY ADDRESS PREFIX COUNT INTERVAL_MS
 *
 * Sends numbered events on one connection, and prints each confirmed payload. Like a simple script, it ignores a plain
 * close. It exits with 0 after the last event, with 1 after an error, and with 3 if a request has ended silently.
 */
const { writeSync } = require('node:fs');

const [library, address, prefix, count, intervalMs] = process.argv.slice(2);
const [host, port] = address.split(':');
let client;
let sent = 0;
process.exitCode = 3;

function next(error) {
  if (error) process.exit(1);
  if (sent > 0) writeSync(1, `${prefix}-${sent}\n`);
  if (sent === Number(count)) process.exit(0);
  sent += 1;
  const event = { Name: 'count', Payload: `${prefix}-${sent}`, Coalesce: false };
  setTimeout(() => client.event(event, next), Number(intervalMs));
}

if (library === 'node-serf')
  client = require('node-serf').connect(port ? { host, port } : { path: address }, next);
else {
  client = require('serf-rpc')();
  client.connect(port ? { rpc_host: host, rpc_port: port } : { rpc_port: address }, next);
}
