/** What `npm start` prints: the agent's log, a welcome, and the effects of each event. */

import { relative } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { digCommand, PORTS } from '../lib/addresses.ts';
import { ROOT } from '../lib/project.ts';
import { textOf } from '../lib/text-of.ts';
import type { Trial } from './prepare.ts';

const POLL_MS = 100;

const isOn = (address: string): boolean => address !== '' && address !== 'none';
const print = (lines: readonly string[]): boolean =>
  process.stdout.write(lines.map((line) => `${line}\n`).join(''));

/** Prints the agent's output. Its banner names Serf for scripts that parse it, which would only confuse a new user. */
export function printLog(input: Readable): void {
  // After the terminal has closed, this process must keep running until the agent has left the cluster.
  process.stdout.on('error', () => undefined);
  createInterface({ input }).on('line', (line) => {
    if (!line.startsWith('==> Starting Serf agent'))
      print([line.replace(/^==> Serf agent/, '==> reeve agent')]);
  });
}

export function printWelcome({ settings, handler }: Trial, pid: number, domain = 'reeve'): void {
  const { node_name: name, rpc_addr: rpc, http_addr: http, dns_addr: dns } = settings;
  const address = isOn(rpc) ? rpc : `unix:${settings.rpc_socket}`;
  const flag = address === `127.0.0.1:${PORTS.rpc}` ? '' : ` -rpc-addr=${address}`;
  const commands = [
    ['npm start', 'add an agent'],
    [`npx reeve members${flag}`, 'list the members'],
    [`npx reeve event${flag} hello world`, 'run the handlers'],
    [`kill -9 ${pid}`, 'crash this agent'],
  ] as const;
  const width = Math.max(...commands.map(([command]) => command.length));
  print([
    `Agent ${name} is running; Ctrl-C stops it. In another terminal, try:`,
    ...commands.map(([command, effect]) => `  ${command.padEnd(width)}   # ${effect}`),
    `Handler to edit: ${relative(ROOT, handler)}`,
    ...(isOn(http) ? [`Web UI: http://${http}/`] : []),
    ...(isOn(dns) ? [`DNS: ${digCommand(dns, `${name}.node.${domain}`)}`] : []),
    '',
  ]);
}

/** Returns a function that calls `show` if the file has changed since the last call. */
function changesOf(path: string, show: (before: string, after: string) => void): () => void {
  let shown = textOf(path);
  return () => {
    const text = textOf(path);
    if (text !== shown) show(shown, text);
    shown = text;
  };
}

function printDiff(path: string, before: string, after: string): void {
  const old = before.split('\n');
  const now = after.split('\n');
  const only = (lines: string[], others: string[]): string[] =>
    lines.filter((line) => !others.includes(line)).map((line) => line.trim());
  print([
    `${relative(ROOT, path)}:`,
    ...only(old, now).map((line) => `  - ${line}`),
    ...only(now, old).map((line) => `  + ${line}`),
  ]);
}

/** Notes the files' contents. Returns a function that starts to print the handler's output and the files' changes since then. */
export function follower({ events, rendered }: Trial): () => void {
  const polls = [
    changesOf(events, (before, after) => process.stdout.write(after.slice(before.length))),
    ...rendered.map((path) => changesOf(path, (before, after) => printDiff(path, before, after))),
  ];
  return () => {
    for (const poll of polls) setInterval(poll, POLL_MS).unref();
  };
}
