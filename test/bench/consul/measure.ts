import { mkdtempSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { runProgram, stopAll } from '../../support/agents.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { until } from '../../support/until.ts';
import {
  type AgentPlace,
  CHECK_PORT,
  type Server,
  startConsulAgent,
  startReeveAgent,
} from '../dns/servers.ts';
import { median, sleep } from '../fleet.ts';
import { installed, print, requireIsolation } from '../isolated.ts';

/** The measurements of the benchmark of the Consul API. main.ts runs this program in a network namespace. */

const { values } = parseArgs({
  options: { nodes: { type: 'string', default: '24' }, trials: { type: 'string', default: '5' } },
});
const SIZE = Number(values.nodes);
/** After joins or a failure, agents need this time to open their liveness connections and to drain their broadcast queues. */
const SETTLE_MS = 5_000;
const MAX_FORMING_MS = 90_000;

requireIsolation('consul');
const folder = mkdtempSync(join(tmpdir(), 'reeve-bench-'));
const checks = createServer((_request, response) => response.end()).listen(CHECK_PORT, '127.0.0.1');
const [wrk, consul] = [installed('wrk'), installed('consul')];

async function passing(url: string, index = '0') {
  const response = await fetch(`${url}?passing&wait=30s&index=${index}`);
  const entries = (await response.json()) as unknown[];
  return { count: entries.length, index: response.headers.get('x-consul-index') ?? '0' };
}

async function throughput(program: string, url: string): Promise<number> {
  const run = () => runProgram([program, '--threads=1', '--connections=16', '--duration=5s', url]);
  // The first run gives the JIT compiler time to optimize the server's code.
  await run();
  const { stdout } = await run();
  if (stdout.includes('Non-2xx')) throw new Error(`Some requests failed:\n${stdout}`);
  return Math.round(Number(/Requests\/sec: +([\d.]+)/.exec(stdout)?.[1]));
}

/** Queries the first agent, which is Consul's server. Returns the median time from a kill until a blocking query returns. */
async function measure(label: string, block: string, start: (place: AgentPlace) => Server): Promise<number> {
  const seed = `${block}.1`;
  const agents = Array.from({ length: SIZE }, (_, n) => start({ ip: `${block}.${n + 1}`, seed, folder }));
  const url = `http://${seed}:8500/v1/health/service/web`;
  const isComplete = () =>
    passing(url).then(
      ({ count }) => count === SIZE,
      () => false,
    );
  await until(`${SIZE} passing instances`, isComplete, MAX_FORMING_MS);
  await sleep(SETTLE_MS);
  if (wrk !== undefined) print(`${label}: ${await throughput(wrk, url)} requests per second`);
  const times: number[] = [];
  for (const victim of agents.slice(-Number(values.trials))) {
    await sleep(SETTLE_MS);
    const before = await passing(url);
    const began = performance.now();
    victim.kill();
    for (let now = before; now.count >= before.count;) now = await passing(url, now.index);
    times.push(Math.round(performance.now() - began));
  }
  print(`${label}: kill -9 until a blocking query returns: median ${median(times)} ms (${times.join(', ')})`);
  await stopAll();
  return median(times);
}

try {
  const ours = await measure('reeve', '127.23.1', (place) =>
    startReeveAgent(place, { consul_addr: `${place.ip}:8500` }),
  );
  if (consul !== undefined) {
    const theirs = await measure('Consul', '127.23.2', (place) => startConsulAgent(consul, place));
    print(`reeve / Consul: ${(ours / theirs).toFixed(2)}`);
  }
} finally {
  await stopAll();
  checks.close().closeAllConnections();
  removeFolder(folder);
}
