// The load generator: `node load.mjs URL REQUESTS-A-SECOND`. Each request uses its own connection and starts
// on schedule, however long other requests take. Prints one JSON line per request: [start time, ms, outcome,
// number]. The outcome is the server's name, or `!` and an error. Exits when its standard input is closed.

import { get } from 'node:http';

process.stdin.on('end', () => process.exit()).resume();

const [url, rate] = process.argv.slice(2);
const pause = 1_000 / Number(rate);
const TIMEOUT_MS = 10_000;
const now = () => performance.timeOrigin + performance.now();

let begun = 0;
function ask() {
  const number = begun;
  begun += 1;
  const at = now();
  let reported = false;
  const report = (outcome) => {
    if (reported) return;
    reported = true;
    process.stdout.write(
      `${JSON.stringify([Math.round(at), Math.round((now() - at) * 10) / 10, outcome, number])}\n`,
    );
  };
  const request = get(url, { agent: false, timeout: TIMEOUT_MS }, (response) => {
    let body = '';
    response.on('data', (chunk) => {
      body += chunk;
    });
    response.on('end', () => report(response.statusCode === 200 ? body : `!${response.statusCode}`));
    response.on('error', (error) => report(`!${error.code ?? error.message}`));
  });
  request.on('timeout', () => request.destroy(new Error('timeout')));
  request.on('error', (error) => report(`!${error.code ?? error.message}`));
}

let due = performance.now();
function next() {
  const late = performance.now();
  // After a stall, the schedule restarts from now, because a burst would measure the client instead of the
  // site.
  due = Math.max(due + pause, late - pause);
  ask();
  setTimeout(next, Math.max(0, due - performance.now()));
}
next();
