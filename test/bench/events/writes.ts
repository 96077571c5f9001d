import { readFileSync } from 'node:fs';
import { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import { AGENT, launch, stopAll } from '../../support/agents.ts';
import { until } from '../../support/until.ts';
import { ENV, sleep } from '../fleet.ts';
import { cleanUp, configFile, line, path } from '../handlers-tools.ts';

/**
 * The bytes that an agent sends to the disk while a named handler works through user events, for this build and for others.
 * Run: npm run bench -- event-writes [OTHER/dist/bin/agent.js…]
 */

const SLOW_ACKNOWLEDGER = `
  let turn = Promise.resolve();
  require('node:readline').createInterface(process.stdin).on('line', (line) => {
    turn = turn.then(() => new Promise((done) => setTimeout(done, 10))).then(() => console.log('{"ack":' + JSON.parse(line).id + '}'));
  });`;
const CLASSIC = { run: 'sleep 0.01' };
const PERSISTENT = {
  kind: 'persistent',
  acknowledge: true,
  command: [process.execPath, '-e', SLOW_ACKNOWLEDGER],
};

const WORKLOADS = [
  { title: '1,000 events of 20 bytes at once', handler: CLASSIC, count: 1_000, bytes: 20, gapMs: 0 },
  { title: '1,000 events of 400 bytes at once', handler: CLASSIC, count: 1_000, bytes: 400, gapMs: 0 },
  { title: '5,000 events, most of which are dropped', handler: CLASSIC, count: 5_000, bytes: 20, gapMs: 0 },
  { title: '100 events, 100 ms apart', handler: CLASSIC, count: 100, bytes: 20, gapMs: 100 },
  { title: '1,000 events for a persistent handler', handler: PERSISTENT, count: 1_000, bytes: 20, gapMs: 0 },
];

/** Linux counts each page that a process makes dirty. The number includes the handler's runs, which write nothing. */
function writtenBytes(pid: number | undefined): number {
  return Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]);
}

async function measure(binary: string, ip: string, workload: (typeof WORKLOADS)[number]): Promise<number> {
  const config = configFile(ip, { purge: { ...workload.handler, events: ['user:purge'] } });
  const flags = [`-node=${ip}`, `-bind=${ip}`, `-rpc-addr=${ip}:7373`, `-state-dir=${path(`state-${ip}`)}`];
  const child = launch([process.execPath, binary, 'agent', '-log-level=ERR', ...flags, config], { env: ENV });
  child.stdout?.resume();
  const address = { host: ip, port: 7373 };
  const client = await until(() => RpcClient.connect({ address }).catch(() => undefined));
  await sleep(1_000);
  const before = writtenBytes(child.pid);
  for (let key = 0; key < workload.count; key += 1) {
    await client.event('purge', Buffer.from(String(key).padEnd(workload.bytes, 'x')), false);
    if (workload.gapMs > 0) await sleep(workload.gapMs);
  }
  const isIdle = async (): Promise<boolean> =>
    (await client.call('handlers')).every(
      ({ kind, queued, running, figures }) =>
        queued === 0 && !(kind === 'classic' ? running : figures.in_flight),
    );
  await until(isIdle, { limitMs: 300_000, pollMs: 500 });
  await sleep(1_000);
  await client.close();
  return writtenBytes(child.pid) - before;
}

try {
  const binaries = [AGENT, ...process.argv.slice(2)];
  line('KiB written by', binaries.join(', '));
  for (const [row, workload] of WORKLOADS.entries()) {
    const sizes = await Promise.all(
      binaries.map((binary, at) => measure(binary, `127.83.${row}.${at + 1}`, workload)),
    );
    line(workload.title, sizes.map((bytes) => Math.round(bytes / 1_024)).join(', '));
    await stopAll();
  }
} finally {
  await stopAll();
  cleanUp();
}
