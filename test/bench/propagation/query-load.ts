import { parseArgs } from 'node:util';
import { ascending, quantile } from '../../../src/base/math.ts';
import type { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import { sleep, stopAll } from '../fleet.ts';
import { answerQueries, cpuMs, type Fleet, formFleets, QUERY_TIMEOUT_MS } from './side-by-side.ts';

/**
 * Measures the CPU time and latency of a steady stream of queries that every agent answers through its RPC stream. A
 * reeve cluster and a Serf cluster take turns, so that both see the same machine.
 * Run: npm run bench -- query-load [--nodes 24 --rate 20 --seconds 10 --rounds 3]
 */

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '24' },
    rate: { type: 'string', default: '20' },
    seconds: { type: 'string', default: '10' },
    rounds: { type: 'string', default: '3' },
  },
});
const SIZE = Number(values.nodes);
const RATE = Number(values.rate);
const QUERIES = RATE * Number(values.seconds);

/** Sends one query, and returns the latency of each response. */
async function ask(client: RpcClient): Promise<number[]> {
  const sentAt = performance.now();
  const latencies: number[] = [];
  for await (const { type } of await client.query({ name: 'load', timeoutMs: QUERY_TIMEOUT_MS })) {
    if (type === 'response') latencies.push(performance.now() - sentAt);
  }
  return latencies;
}

async function measure(fleet: Fleet, round: number): Promise<void> {
  const before = cpuMs(fleet);
  const began = performance.now();
  const asked: Promise<number[]>[] = [];
  for (let n = 0; n < QUERIES; n += 1) {
    await sleep(Math.max(0, began + (n * 1000) / RATE - performance.now()));
    asked.push(ask(fleet.clients[0] as RpcClient));
  }
  const latencies = ascending((await Promise.all(asked)).flat());
  const cells = [
    ((100 * latencies.length) / (QUERIES * SIZE)).toFixed(2),
    quantile(latencies, 0.5)?.toFixed(1),
    quantile(latencies, 0.99)?.toFixed(1),
    ((cpuMs(fleet) - before) / QUERIES).toFixed(2),
  ];
  process.stdout.write(`| ${round} | ${fleet.kind} | ${cells.join(' | ')} |\n`);
}

try {
  const fleets = await formFleets('127.23', SIZE);
  for (const fleet of fleets) await answerQueries(fleet);
  process.stdout.write('| Round | Agent | Responses (%) | p50 (ms) | p99 (ms) | CPU per query (ms) |\n');
  for (let round = 1; round <= Number(values.rounds); round += 1) {
    for (const fleet of fleets) await measure(fleet, round);
  }
} finally {
  await stopAll();
}
process.exit(0);
