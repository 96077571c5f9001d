import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { ascending, quantile } from '../../../src/base/math.ts';
import type { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import { type Agent, connect, formCluster, sleep, stopAll } from '../fleet.ts';

/**
 * News where half of the agents are real Serf's, beside a cluster of Serf alone: how fast it is among ours, how many datagrams
 * an event takes, and what Serf's agents complain of. Datagrams are counted by the kernel for the whole network namespace, so
 * nothing else may use it. Run: npm run bench -- mixed [--nodes 24 --events 40]
 */

const { values } = parseArgs({
  options: { nodes: { type: 'string', default: '24' }, events: { type: 'string', default: '40' } },
});
const SIZE = Number(values.nodes);
const EVENTS = Number(values.events);
const IDLE_MS = 10_000;
const EVENT_MS = 1_000;

/** Datagrams sent in this network namespace since it began. */
function datagrams(): number {
  const [names = '', figures = ''] = readFileSync('/proc/net/snmp', 'utf8')
    .split('\n')
    .filter((line) => line.startsWith('Udp: '));
  return Number(figures.split(' ')[names.split(' ').indexOf('OutDatagrams')]);
}

/** Warnings and errors, without dates, names and numbers, and how often each was said. */
function complaintsOf(agents: readonly Agent[]): Map<string, number> {
  const complaints = new Map<string, number>();
  for (const { output } of agents) {
    for (const [, text = ''] of output.matchAll(/(\[(?:WARN|ERR)\] .*)/g)) {
      const kind = text.replace(/(?:serf|reeve)-\d+/g, 'NODE').replace(/[\d.]+/g, 'N');
      complaints.set(kind, (complaints.get(kind) ?? 0) + 1);
    }
  }
  return complaints;
}

async function measure(title: string, agents: readonly Agent[], judged: Agent['kind']): Promise<void> {
  const ours = agents.filter(({ kind }) => kind === judged);
  const clients = await Promise.all(ours.map(connect));
  const times: number[] = [];
  let sentAt = 0;
  for (const client of clients) {
    const events = await client.stream('user');
    void (async () => {
      for await (const _event of events) times.push(performance.now() - sentAt);
    })().catch(() => undefined);
  }
  await sleep(IDLE_MS);
  const idleFrom = datagrams();
  await sleep(IDLE_MS);
  const idlePerMs = (datagrams() - idleFrom) / IDLE_MS;
  const [from, startedAt] = [datagrams(), performance.now()];
  for (let i = 0; i < EVENTS; i += 1) {
    sentAt = performance.now();
    await (clients[i % clients.length] as RpcClient).event(`event-${i}`, new Uint8Array(10), false);
    await sleep(EVENT_MS);
  }
  const sent = datagrams() - from - idlePerMs * (performance.now() - startedAt);
  const all = ascending(times);
  process.stdout.write(
    `${title}: each of ${ours.length} p50 ${quantile(all, 0.5)?.toFixed(0)} p99 ${quantile(all, 0.99)?.toFixed(0)} ms; ` +
      `delivered ${((100 * all.length) / EVENTS / ours.length).toFixed(1)} %; ` +
      `${(sent / EVENTS / SIZE).toFixed(2)} datagrams per node and event; idle ${((1000 * idlePerMs) / SIZE).toFixed(2)} a second\n`,
  );
  for (const [text, count] of complaintsOf(agents.filter(({ kind }) => kind === 'serf')))
    process.stdout.write(`  Serf said ${count} times: ${text}\n`);
}

try {
  await measure('Serf alone', await formCluster('127.23.1', SIZE, () => 'serf'), 'serf');
  await stopAll();
  await measure(
    'half are ours',
    await formCluster('127.23.2', SIZE, (n) => (n % 2 === 1 ? 'serf' : 'reeve')),
    'reeve',
  );
} finally {
  await stopAll();
}
process.exit();
