// Times a script that sends each query as soon as all agents have responded to the previous one.

import { readArguments, wholeNumber } from '../../../scripts/lib/arguments.ts';
import type { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import { median, sleep, stopAll } from '../fleet.ts';
import { print } from '../isolated.ts';
import { answerQueries, cpuMs, type Fleet, formFleets, QUERY_TIMEOUT_MS, SETTLE_MS } from './side-by-side.ts';

const USAGE = `npm run bench -- query-series --nodes 24     the agents in each cluster
                              --queries 20   the queries in a row
                              --rounds 5     the series in each cluster`;

const { values } = readArguments(USAGE, {
  nodes: { type: 'string', default: '24' },
  queries: { type: 'string', default: '20' },
  rounds: { type: 'string', default: '5' },
});
const size = wholeNumber(USAGE, 'nodes', values.nodes, 2);
const queries = wholeNumber(USAGE, 'queries', values.queries, 1);
const rounds = wholeNumber(USAGE, 'rounds', values.rounds, 1);

interface Series {
  readonly kind: Fleet['kind'];
  readonly elapsedMs: number;
  /** Includes the pause after the series, in which the agents retransmit the queries. */
  readonly cpuMs: number;
  /** The queries that timed out, because an agent did not respond. */
  readonly incomplete: number;
}

/** Returns true as soon as all agents have responded, or false at the timeout. */
async function ask(client: RpcClient): Promise<boolean> {
  let responses = 0;
  for await (const { type } of await client.query({ name: 'load', timeoutMs: QUERY_TIMEOUT_MS })) {
    if (type === 'response') responses += 1;
    if (responses === size) return true;
  }
  return false;
}

async function measure(fleet: Fleet, round: number): Promise<Series> {
  const client = fleet.clients[round % size] as RpcClient;
  const cpuBefore = cpuMs(fleet);
  const began = performance.now();
  let incomplete = 0;
  for (let n = 0; n < queries; n += 1) if (!(await ask(client))) incomplete += 1;
  const elapsedMs = performance.now() - began;
  await sleep(SETTLE_MS);
  return { kind: fleet.kind, elapsedMs, cpuMs: cpuMs(fleet) - cpuBefore, incomplete };
}

try {
  const fleets = await formFleets('127.25', size);
  for (const fleet of fleets) await answerQueries(fleet);
  const all: Series[] = [];
  for (let round = 0; round < rounds; round += 1)
    for (const fleet of fleets) all.push(await measure(fleet, round));
  print(`${queries} queries in a row among ${size} agents; medians of ${rounds} series\n`);
  print('| Agent | Time (ms) | CPU time (ms) | Incomplete queries in all series |\n|---|---:|---:|---:|');
  for (const { kind } of fleets) {
    const own = all.filter((series) => series.kind === kind);
    const cells = [
      median(own.map((series) => series.elapsedMs)),
      median(own.map((series) => series.cpuMs)),
      own.reduce((sum, series) => sum + series.incomplete, 0),
    ];
    print(`| ${kind} | ${cells.map(Math.round).join(' | ')} |`);
  }
} finally {
  await stopAll();
}
process.exit(0);
