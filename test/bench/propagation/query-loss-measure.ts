import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { bytesOfText } from '../../../src/base/bytes.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { type Agent, connect, formCluster, sleep, stopAll } from '../fleet.ts';
import { print, requireIsolation } from '../isolated.ts';

/**
 * Measures the share of queries to which all six members respond under packet loss. Each sender and loss rate has its
 * own cluster, and all clusters run side by side. Exits 1 if a handler ran twice, or if a complete query was followed up.
 */

requireIsolation('queries');
const { values } = parseArgs({ options: { count: { type: 'string', default: '100' } } });
const COUNT = Number(values.count);
if (!Number.isInteger(COUNT) || COUNT < 1) throw new Error('--count must be a positive integer.');
const SIZE = 6;
const LOSS_PERCENTS = [0, 10, 30];
const SENDERS = ['reeve', 'Serf'] as const;
/** The members take turns, so each has one open query at most. Simultaneous queries of a Serf agent can share a Lamport time. */
const INTERVAL_MS = 1_200;
/** Lets the gossip about the joins, or about the last query, end. */
const SETTLE_MS = 5_000;
/** The key `Direct` follows the UDP header, the checksum, the message type and two msgpack headers (direct.md 2). */
const DIRECT_FRAME = `@th,${8 * (8 + 5 + 1 + 2)},48 0x${Buffer.from('Direct').toString('hex')}`;

interface Cluster {
  readonly sender: (typeof SENDERS)[number];
  readonly loss: number;
  readonly block: string;
  /** The name of the cluster's nftables table, and of the file in which its handlers record their runs. */
  readonly id: string;
  readonly agents: readonly Agent[];
}

const folder = mkdtempSync(join(tmpdir(), 'reeve-queries-'));
const nft = (script: string): string => execFileSync('nft', [script], { encoding: 'utf8' });

async function form(sender: Cluster['sender'], loss: number, index: number): Promise<Cluster> {
  const [id, block] = [`cluster${index}`, `127.24.${index}`];
  const handler = `-event-handler=query=read -r n; echo "$SERF_SELF_NAME $n" >> ${join(folder, id)}; echo ok`;
  const agents = await formCluster(block, SIZE, () => (sender === 'Serf' ? 'serf' : 'reeve'), [handler]);
  return { sender, loss, block, id, agents };
}

/** Counts the cluster's datagrams, and drops packets of the gossip port in both directions. RPC is unaffected. */
function startLoss({ id, block, loss }: Cluster): void {
  const drop = `numgen random mod 100 < ${loss} drop`;
  const rules = [
    `ip daddr ${block}.0/24 udp dport 7946 counter`,
    `ip daddr ${block}.0/24 udp dport 7946 ${DIRECT_FRAME} counter`,
    `ip daddr ${block}.0/24 meta l4proto { tcp, udp } th dport 7946 ${drop}`,
    `ip saddr ${block}.0/24 tcp sport 7946 ${drop}`,
  ];
  nft(`table ip ${id} { chain in { type filter hook input priority 0; ${rules.join('; ')}; }; }`);
}

/** Sends the request of `reeve query`, and returns true if every member responds. */
async function ask({ sender, agents }: Cluster, n: number): Promise<boolean> {
  await using client = await connect(agents[n % SIZE] as Agent);
  const records = await client.query({
    name: 'count',
    payload: bytesOfText(`${n}\n`),
    requestAck: true,
    until: 'responses',
    followsUp: sender === 'reeve',
  });
  const responders = new Set<string>();
  for await (const record of records) if (record.type === 'response') responders.add(record.from);
  return responders.size === SIZE;
}

async function measure(cluster: Cluster, delayMs: number) {
  const asked = Array.from({ length: COUNT }, (_, n) =>
    sleep(delayMs + n * INTERVAL_MS).then(() => ask(cluster, n)),
  );
  const complete = (await Promise.all(asked)).filter(Boolean).length;
  await sleep(SETTLE_MS);
  const runs = readFileSync(join(folder, cluster.id), 'utf8').trimEnd().split('\n');
  const counters = nft(`list table ip ${cluster.id}`).matchAll(/packets (\d+)/g);
  const [datagrams, direct] = [...counters].map(([, packets]) => Number(packets));
  return {
    ...cluster,
    complete,
    runs: runs.length,
    repeats: runs.length - new Set(runs).size,
    datagrams,
    direct,
  };
}

try {
  const clusters: Cluster[] = [];
  for (const loss of LOSS_PERCENTS)
    for (const sender of SENDERS) clusters.push(await form(sender, loss, clusters.length + 1));
  await sleep(SETTLE_MS);
  clusters.forEach(startLoss);
  const rows = await Promise.all(clusters.map((one, i) => measure(one, (i * INTERVAL_MS) / clusters.length)));
  print('| Loss (%) | Sender | Complete (%) | Handler runs | Repeated runs | Datagrams | Direct datagrams |');
  for (const { loss, sender, complete, runs, repeats, datagrams, direct } of rows) {
    const cells = [loss, sender, Math.round((100 * complete) / COUNT), runs, repeats, datagrams, direct];
    print(`| ${cells.join(' | ')} |`);
  }
  const ofReeve = rows.filter(({ sender }) => sender === 'reeve');
  const checks = {
    'No handler ran twice': rows.every(({ repeats }) => repeats === 0),
    "Without loss, all of reeve's queries were complete and cost no direct datagram": ofReeve.every(
      ({ loss, complete, direct }) => loss > 0 || (complete === COUNT && direct === 0),
    ),
    'With loss, the counter detected direct datagrams': ofReeve.some(
      ({ loss, direct }) => loss > 0 && direct,
    ),
  };
  for (const [claim, holds] of Object.entries(checks)) print(`${claim}: ${holds ? 'yes' : 'NO'}`);
  if (Object.values(checks).includes(false)) process.exitCode = 1;
} finally {
  await stopAll();
  removeFolder(folder);
}
