// Measures the latency, the traffic and the CPU time of a steady stream of events that do not coalesce.

import { execFileSync } from 'node:child_process';
import { readArguments, wholeNumber } from '../../../scripts/lib/arguments.ts';
import { ascending, quantile } from '../../../src/base/math.ts';
import { isolated } from '../changes/hosts.ts';
import { sleep, stopAll } from '../fleet.ts';
import { print } from '../isolated.ts';
import { cpuMs, type Fleet, formFleets, SETTLE_MS } from './side-by-side.ts';

const USAGE = `npm run bench -- event-stream --nodes 24     the agents in each cluster
                              --senders 1    the agents that send in turn
                              --rate 20      the events per second
                              --seconds 20   the length of a stream
                              --rounds 3     the streams in each cluster`;

const { values } = readArguments(USAGE, {
  nodes: { type: 'string', default: '24' },
  senders: { type: 'string', default: '1' },
  rate: { type: 'string', default: '20' },
  seconds: { type: 'string', default: '20' },
  rounds: { type: 'string', default: '3' },
});
const size = wholeNumber(USAGE, 'nodes', values.nodes, 2);
const senders = Math.min(size, wholeNumber(USAGE, 'senders', values.senders, 1));
const rate = wholeNumber(USAGE, 'rate', values.rate, 1);
const count = rate * wholeNumber(USAGE, 'seconds', values.seconds, 1);
const rounds = wholeNumber(USAGE, 'rounds', values.rounds, 1);

const PAYLOAD = new Uint8Array(10);

/** The events of the current stream, by name. */
const sentAt = new Map<string, number>();
const latencies: number[] = [];

const nft = (script: string): string => execFileSync('nft', [script], { encoding: 'utf8' });

function countDatagrams({ kind, block }: Fleet): void {
  nft(`add table ip ${kind}
    add chain ip ${kind} sent { type filter hook output priority 0; }
    add rule ip ${kind} sent ip daddr ${block}.0/24 meta l4proto udp counter`);
}

/** The totals of all agents. The bytes include the IP and UDP headers. */
function spent(fleet: Fleet): { datagrams: number; bytes: number; cpuMs: number } {
  const counter = /packets (\d+) bytes (\d+)/.exec(nft(`list table ip ${fleet.kind}`));
  return { datagrams: Number(counter?.[1]), bytes: Number(counter?.[2]), cpuMs: cpuMs(fleet) };
}

async function recordLatencies({ clients }: Fleet): Promise<void> {
  for (const client of clients) {
    const events = await client.stream('user');
    void (async () => {
      for await (const event of events) {
        const at = 'name' in event ? sentAt.get(event.name) : undefined;
        if (at !== undefined) latencies.push(performance.now() - at);
      }
    })().catch(() => {});
  }
}

async function measure(fleet: Fleet, round: number): Promise<void> {
  sentAt.clear();
  latencies.length = 0;
  const before = spent(fleet);
  const began = performance.now();
  for (let n = 0; n < count; n += 1) {
    await sleep(Math.max(0, began + (n * 1000) / rate - performance.now()));
    const name = `${fleet.kind}-${round}-${n}`;
    sentAt.set(name, performance.now());
    await fleet.clients[n % senders]?.event(name, PAYLOAD, false);
  }
  await sleep(SETTLE_MS);
  const after = spent(fleet);
  const sorted = ascending(latencies);
  const expected = count * size;
  const cells = [
    ((100 * sorted.length) / expected).toFixed(2),
    quantile(sorted, 0.5)?.toFixed(0),
    quantile(sorted, 0.99)?.toFixed(0),
    ((after.datagrams - before.datagrams) / expected).toFixed(3),
    ((after.bytes - before.bytes) / expected).toFixed(0),
    ((after.cpuMs - before.cpuMs) / expected).toFixed(3),
  ];
  print(`| ${round} | ${fleet.kind} | ${cells.join(' | ')} |`);
}

await isolated(import.meta.url, async () => {
  try {
    const fleets = await formFleets('127.26', size);
    for (const fleet of fleets) {
      countDatagrams(fleet);
      await recordLatencies(fleet);
    }
    print(`${rate} events per second from ${senders} of ${size} agents; costs are per agent and event\n`);
    print('| Round | Agent | Delivered (%) | p50 (ms) | p99 (ms) | Datagrams | Bytes | CPU time (ms) |');
    print('|---:|---|---:|---:|---:|---:|---:|---:|');
    for (let round = 1; round <= rounds; round += 1) for (const fleet of fleets) await measure(fleet, round);
  } finally {
    await stopAll();
  }
  process.exit(0);
});
