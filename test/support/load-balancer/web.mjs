// A web server of the test site: `node web.mjs ADDRESS PORT NAME STATUS`. Each response contains the name,
// and takes a few milliseconds. Exits when its standard input is closed.

import { createServer } from 'node:http';

process.stdin.on('end', () => process.exit()).resume();

const [address, port, name, status = '200'] = process.argv.slice(2);
const server = createServer((_request, response) => {
  response.statusCode = Number(status);
  setTimeout(() => response.end(name), 3);
});
// Must exceed HAProxy's idle timeout. Otherwise, a request is lost if the server closes the connection while
// the request is in flight.
server.keepAliveTimeout = 75_000;
server.listen(Number(port), address, () => process.stdout.write('ready\n'));
