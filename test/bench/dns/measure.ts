import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { runProgram, stopAll } from '../../support/agents.ts';
import { dnsQuery, parseResponse } from '../../support/dns.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { until } from '../../support/until.ts';
import { median, sleep, usage } from '../fleet.ts';
import { installed, print, requireIsolation } from '../isolated.ts';
import {
  type AgentPlace,
  CHECK_PORT,
  DNS_PORT,
  NAME,
  type Server,
  startConsulAgent,
  startDnsmasq,
  startReeveAgent,
} from './servers.ts';

/** The measurements of the DNS benchmark. main.ts runs this program in a network namespace. */

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '24' },
    trials: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '4' },
  },
});
const SIZE = Number(values.nodes);
const TRIALS = Number(values.trials);
/** After a burst of joins, agents need this time to open their liveness connections and to drain their broadcast queues. */
const SETTLE_MS = 10_000;
const MAX_WAIT_MS = 60_000;

requireIsolation('dns');
if (!(TRIALS >= 1 && SIZE >= 2 * TRIALS + 1 && SIZE <= 250)) {
  throw new Error('--nodes must be more than twice --trials, and at most 250.');
}

const folder = mkdtempSync(join(tmpdir(), 'reeve-bench-'));

const dnsperf = installed('dnsperf');
const dnsmasq = installed('dnsmasq');
const consul = installed('consul');

/** The addresses of the agents whose check fails, each with a callback for the moment of a failing response. */
const failing = new Map<string, () => void>();
const checks = createServer((request, response) => {
  const onFailure = failing.get(request.url?.slice(1) ?? '');
  response.writeHead(onFailure === undefined ? 200 : 500).end();
  onFailure?.();
}).listen(CHECK_PORT, '127.0.0.1');

/** Queries one server with EDNS. Rejects unless the response is a complete, successful answer. */
async function addressesAt(ip: string): Promise<string[]> {
  const socket = createSocket('udp4');
  try {
    socket.send(dnsQuery(NAME, 'a', { udpBytes: 8_192 }), DNS_PORT, ip);
    const [bytes] = await once(socket, 'message', { signal: AbortSignal.timeout(500) });
    const { rcode, isTruncated, answers } = parseResponse(bytes);
    if (rcode !== 'noerror' || isTruncated) throw new Error(`${ip} gave no complete answer`);
    return answers.map(({ data }) => data);
  } finally {
    socket.close();
  }
}

/**
 * Waits until the answer of every server satisfies `isExpected`. The servers are polled one after another, so that polling
 * takes little CPU time from them.
 */
async function untilAll(servers: readonly Server[], isExpected: (ips: string[]) => boolean, pollMs = 2) {
  for (const { ip } of servers)
    await until(`the expected answer from ${ip}`, () => addressesAt(ip).then(isExpected), {
      limitMs: MAX_WAIT_MS,
      pollMs,
    });
}

/** Returns the answers per second. Only NOERROR responses count. */
async function throughput(label: string, { ip, pid }: Server): Promise<number> {
  if (dnsperf === undefined) return Number.NaN;
  const queries = join(folder, 'queries');
  writeFileSync(queries, `${NAME} A\n`);
  // Without EDNS (-e), Consul would answer with only three records.
  const flags = ['-e', '-s', ip, '-p', String(DNS_PORT), '-d', queries, '-l'];
  // The first run is not measured. It gives the JIT compiler time to optimize the server's code.
  await runProgram([dnsperf, ...flags, values.seconds]);
  const cpuBefore = usage(pid).cpuSeconds;
  const { stdout, stderr } = await runProgram([dnsperf, ...flags, values.seconds]);
  const cpuMicros = (usage(pid).cpuSeconds - cpuBefore) * 1e6;
  const figure = (pattern: RegExp): number => Number(pattern.exec(stdout)?.[1]);
  const rate = figure(/NOERROR (\d+)/) / figure(/Run time \(s\):\s+([\d.]+)/);
  if (Number.isNaN(rate)) throw new Error(`dnsperf received no answers from ${label}:\n${stdout}${stderr}`);
  const details = `${figure(/response (\d+)/)} bytes each, ${figure(/Queries lost:\s+(\d+)/)} queries lost`;
  print(`${label}: ${Math.round(rate)} answers per second (${details})`);
  print(`${label}: ${(cpuMicros / figure(/NOERROR (\d+)/)).toFixed(1)} µs of CPU time per answer`);
  return rate;
}

/** Removes one instance in each trial, and prints the time from the end of `remove` until no agent lists the instance. */
async function removalTimes(label: string, agents: Server[], remove: (victim: Server) => Promise<void>) {
  const times: number[] = [];
  for (const victim of agents.slice(-TRIALS)) {
    await remove(victim);
    const began = performance.now();
    await untilAll(agents, (ips) => !ips.includes(victim.ip));
    times.push(Math.round(performance.now() - began));
    failing.delete(victim.ip);
    if (agents.includes(victim)) await untilAll(agents, (ips) => ips.includes(victim.ip), 50);
    await sleep(500);
  }
  print(`${label}: median ${median(times)} ms (${times.join(', ')})`);
}

async function formCluster(block: string, start: (place: AgentPlace) => Server) {
  const seed = start({ ip: `${block}.1`, seed: `${block}.1`, folder });
  const others = Array.from({ length: SIZE - 1 }, (_, index) => `${block}.${index + 2}`);
  const agents = [seed, ...others.map((ip) => start({ ip, seed: seed.ip, folder }))];
  await untilAll(agents, (ips) => ips.length === SIZE, 200);
  return { seed, agents };
}

async function measureChanges(label: string, agents: Server[]): Promise<void> {
  await removalTimes(
    `${label}: failing check until all agents omit the instance`,
    agents,
    ({ ip }) => new Promise((resolve) => failing.set(ip, resolve)),
  );
  await removalTimes(`${label}: kill -9 until all agents omit the instance`, agents, async (victim) => {
    agents.splice(agents.indexOf(victim), 1);
    victim.kill();
  });
}

try {
  print(`${SIZE} agents, ${SIZE} A records; load average ${loadavg()[0]?.toFixed(1)}`);
  const reeve = await formCluster('127.23.1', startReeveAgent);
  await sleep(SETTLE_MS);
  const rate = await throughput('reeve', reeve.seed);
  if (dnsmasq !== undefined && dnsperf !== undefined) {
    const addresses = reeve.agents.map(({ ip }) => ip);
    const server = startDnsmasq(dnsmasq, '127.0.0.1', addresses);
    await untilAll([server], (ips) => ips.length === SIZE, 50);
    print(`reeve / dnsmasq: ${(rate / (await throughput('dnsmasq', server))).toFixed(2)}`);
  }
  await measureChanges('reeve', reeve.agents);
  await stopAll();
  if (consul !== undefined) {
    const label = (await runProgram([consul, 'version'])).stdout.split('\n')[0] ?? 'Consul';
    const { seed, agents } = await formCluster('127.23.2', (place) => startConsulAgent(consul, place));
    await throughput(label, seed);
    await measureChanges(label, agents);
  }
  print(`Finished after ${Math.round(process.uptime())} s; load average ${loadavg()[0]?.toFixed(1)}`);
} finally {
  await stopAll();
  checks.close().closeAllConnections();
  removeFolder(folder);
}
