import { readdirSync, readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { ascending, quantile } from '../../../src/base/math.ts';
import type { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import { type Agent, connect, formCluster, sleep, stopAll } from '../fleet.ts';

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
const TIMEOUT_MS = 2_000;
const ANSWER = new TextEncoder().encode('0.25');

interface Fleet {
  readonly kind: Agent['kind'];
  readonly agents: readonly Agent[];
  readonly clients: readonly RpcClient[];
}

async function form(kind: Agent['kind'], block: number): Promise<Fleet> {
  const agents = await formCluster(`127.23.${block}`, SIZE, () => kind);
  for (const responder of await Promise.all(agents.map(connect))) {
    const events = await responder.stream('query');
    void (async () => {
      for await (const event of events)
        if ('id' in event) responder.respond(event.id, ANSWER).catch(() => {});
    })().catch(() => {});
  }
  return { kind, agents, clients: await Promise.all(agents.map(connect)) };
}

/** The CPU time of all threads of the agents. The scheduler's statistics are finer than the 10 ms ticks in `stat`. */
function cpuMs({ agents }: Fleet): number {
  const threads = agents.flatMap(({ pid }) =>
    readdirSync(`/proc/${pid}/task`).map((thread) => `/proc/${pid}/task/${thread}/schedstat`),
  );
  return threads.reduce((sum, file) => sum + Number.parseInt(readFileSync(file, 'utf8'), 10), 0) / 1e6;
}

/** Sends one query, and returns the latency of each response. */
async function ask(client: RpcClient): Promise<number[]> {
  const sentAt = performance.now();
  const latencies: number[] = [];
  for await (const { type } of await client.query({ name: 'load', timeoutMs: TIMEOUT_MS })) {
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
  const fleets = [await form('serf', 1), await form('reeve', 2)];
  // Let the gossip about the joins end.
  await sleep(5_000);
  process.stdout.write('| Round | Agent | Responses (%) | p50 (ms) | p99 (ms) | CPU per query (ms) |\n');
  for (let round = 1; round <= Number(values.rounds); round += 1) {
    for (const fleet of fleets) await measure(fleet, round);
  }
} finally {
  await stopAll();
}
process.exit(0);
