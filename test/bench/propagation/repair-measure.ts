import { execFileSync } from 'node:child_process';
import { parseArgs } from 'node:util';
import { type Agent, connect, formCluster, median, sleep, stopAll, timeUntil } from '../fleet.ts';
import { installed, print, requireIsolation } from '../isolated.ts';

/**
 * Drops all UDP traffic of one agent for a second, sends an event in that second, and measures the time from the end of
 * the loss until the last agent delivers the event. The agent with the loss is a receiver or the sender of the event.
 */

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '24' },
    rounds: { type: 'string', default: '6' },
    clusters: { type: 'string', default: 'reeve,mixed,serf' },
  },
});
const SIZE = Number(values.nodes);
const ROUNDS = Number(values.rounds);
const LOSS_MS = 1_000;
/** Lets the gossip about the joins end. */
const SETTLE_MS = 5_000;
const MAX_DELIVERY_MS = 180_000;
/** In a mixed cluster, the agents with odd numbers run reeve. Only those agents lose packets. */
const KINDS: Readonly<Record<string, (n: number) => Agent['kind']>> = {
  reeve: () => 'reeve',
  mixed: (n) => (n % 2 === 1 ? 'reeve' : 'serf'),
  serf: () => 'serf',
};

const nft = (script: string): void => void execFileSync('nft', [script]);

function dropUdp({ ip }: Agent): void {
  const rules = ['saddr', 'daddr'].map((side) => `add rule ip loss in ip ${side} ${ip} ip protocol udp drop`);
  nft(
    ['add table ip loss', 'add chain ip loss in { type filter hook input priority 0; }', ...rules].join('; '),
  );
}

async function measure(label: string, agents: readonly Agent[]): Promise<void> {
  const clients = await Promise.all(agents.map(connect));
  const delivered = new Map<string, number[]>();
  for (const client of clients) {
    const events = await client.stream('user');
    void (async () => {
      for await (const event of events)
        if ('name' in event) delivered.get(event.name)?.push(performance.now());
    })().catch(() => undefined);
  }
  for (const role of ['receiver', 'sender']) {
    const seconds: number[] = [];
    for (let round = 0; round < ROUNDS; round += 1) {
      const victim = 2 * (round % Math.ceil(SIZE / 2));
      const name = `${role}-${round}`;
      const times: number[] = [];
      delivered.set(name, times);
      dropUdp(agents[victim] as Agent);
      const loss = sleep(LOSS_MS);
      await clients[role === 'sender' ? victim : (victim + 1) % SIZE]?.event(name, new Uint8Array(10), false);
      await loss;
      nft('delete table ip loss');
      const endedAt = performance.now();
      await timeUntil(`all agents deliver ${name}`, async () => times.length >= SIZE, MAX_DELIVERY_MS);
      seconds.push(Math.max(0, Math.max(...times) - endedAt) / 1000);
      await sleep(2_000 + 1_000 * Math.random());
    }
    print(
      `${label}, ${SIZE} agents, loss at the ${role}: median ${median(seconds).toFixed(2)} s, ` +
        `latest ${Math.max(...seconds).toFixed(2)} s after the loss ended (${seconds.map((s) => s.toFixed(2)).join(', ')})`,
    );
  }
}

requireIsolation('repair');
try {
  for (const [block, label] of values.clusters.split(',').entries()) {
    const kindOf = KINDS[label];
    if (kindOf === undefined)
      throw new Error(`Unknown cluster '${label}'. Use ${Object.keys(KINDS).join(', ')}.`);
    if (label !== 'reeve' && installed('serf') === undefined) continue;
    const agents = await formCluster(`127.23.${block + 1}`, SIZE, kindOf);
    await sleep(SETTLE_MS);
    await measure(label, agents);
    await stopAll();
  }
} finally {
  await stopAll();
}
process.exit();
