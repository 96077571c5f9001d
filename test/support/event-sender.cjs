/**
 * Usage: event-sender.cjs LIBRARY ADDRESS PREFIX COUNT INTERVAL_MS
 *
 * Sends numbered events on one connection, and prints each confirmed payload. Like a simple script, it ignores a plain
 * close. It exits with 0 after the last event, with 1 after an error, and with 3 if a request has ended silently.
 * The code 4 means that it was not scheduled between a reply and the end. Node.js then reports even a reset as a close.
 */
const { writeSync } = require('node:fs');
const { Socket } = require('node:net');

const [library, address, prefix, count, intervalMs] = process.argv.slice(2);
const [host, port] = address.split(':');
let client;
let sent = 0;
let isReplyFresh = false;
process.exitCode = 3;

const { emit } = Socket.prototype;
Socket.prototype.emit = function (name, ...rest) {
  if (name === 'end' && isReplyFresh) process.exitCode = 4;
  return emit.call(this, name, ...rest);
};

function next(error) {
  if (error) process.exit(1);
  if (sent > 0) writeSync(1, `${prefix}-${sent}\n`);
  if (sent === Number(count)) process.exit(0);
  sent += 1;
  isReplyFresh = true;
  setImmediate(() => {
    isReplyFresh = false;
  });
  const event = { Name: 'count', Payload: `${prefix}-${sent}`, Coalesce: false };
  setTimeout(() => client.event(event, next), Number(intervalMs));
}

if (library === 'node-serf')
  client = require('node-serf').connect(port ? { host, port } : { path: address }, next);
else {
  client = require('serf-rpc')();
  client.connect(port ? { rpc_host: host, rpc_port: port } : { rpc_port: address }, next);
}
