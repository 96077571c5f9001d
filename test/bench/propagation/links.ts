import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { parseArgs } from 'node:util';
import { type HostNetwork, NO_NAMESPACES, namespaceNetwork } from '../../support/host/network.ts';
import { type Agent, median, sleep, startAgent, stopAll, timeUntil } from '../fleet.ts';

/**
 * Links that break, with real agents and a network namespace for each: a partition that heals, hosts that fall silent, and a
 * link that flips. Serf's agents, ours, and half of each. Run: npm run bench -- links [--nodes 40]
 */

const { values } = parseArgs({ options: { nodes: { type: 'string', default: '40' } } });
const HOSTS = Array.from({ length: Number(values.nodes) }, (_, i) => `n${i + 1}`);
const CUT_MS = 60_000;
const FLIP_MS = 20_000;
const FLIPS = 4;
const SILENT_HOSTS = 5;
const SETTLE_MS = 15_000;
const GIVE_UP_MS = 180_000;

/** Prints each member of an event into the agent's log, where it can be read from outside of the namespace. */
const HANDLER = '-event-handler=member-failed=echo told $(cut -f1)';

/** What an agent has said so far. */
interface Witness {
  readonly name: string;
  readonly alive: Set<string>;
  /** Failures as its log has them, and as its handler was told. */
  readonly failed: string[];
  readonly told: string[];
}

function start(net: HostNetwork, name: string, kind: Agent['kind']): Witness {
  const join = name === 'n1' ? [] : [`-retry-join=${net.address('n1')}`, '-retry-interval=1s'];
  const args = [...join, HANDLER, '-log-level=debug'];
  const agent = startAgent(kind, name, net.address(name), args, [], { enter: net.enter(name) });
  const witness: Witness = { name, alive: new Set(), failed: [], told: [] };
  createInterface(agent.process.stdout as Readable).on('line', (line) => {
    const [, what, who = ''] =
      /(EventMemberJoin:|EventMemberFailed:|output: told)((?: n\d+)+)/.exec(line) ?? [];
    for (const member of who.split(' ').slice(1)) {
      if (what === 'EventMemberJoin:') witness.alive.add(member);
      else if (what === 'output: told') witness.told.push(member);
      else if (witness.alive.delete(member)) witness.failed.push(member);
    }
  });
  return witness;
}

async function whole(all: readonly Witness[]): Promise<void> {
  await timeUntil('all see all', async () => all.every(({ alive }) => alive.size === all.length), GIVE_UP_MS);
  await sleep(SETTLE_MS);
}

/** Reports of healthy members as failed, by healthy ones, when a quarter were cut off. */
async function partition(net: HostNetwork, all: readonly Witness[]): Promise<number> {
  const away = HOSTS.slice(0, HOSTS.length / 4);
  net.cut(away, 'everything');
  await sleep(CUT_MS);
  net.heal();
  await whole(all);
  return all.slice(away.length).flatMap(({ failed }) => failed.filter((name) => !away.includes(name))).length;
}

/** How often the handler of the middle agent heard that the host with the bad link has failed. */
async function flips(net: HostNetwork, all: readonly Witness[]): Promise<number> {
  const faulty = HOSTS.at(-1) as string;
  for (const { told } of all) told.length = 0;
  for (let flip = 0; flip < FLIPS; flip += 1) {
    net.cut([faulty], 'everything');
    await sleep(FLIP_MS);
    net.heal();
    await sleep(FLIP_MS);
  }
  await whole(all);
  return median(
    all.slice(0, HOSTS.length / 2).map(({ told }) => told.filter((name) => name === faulty).length),
  );
}

/** Median milliseconds until the last agent knows that a silent host has failed. */
async function silence(net: HostNetwork, all: readonly Witness[]): Promise<number> {
  const took: number[] = [];
  for (const [at, { name }] of all.slice(0, SILENT_HOSTS).entries()) {
    net.cut([name], 'everything');
    const isKnown = async (): Promise<boolean> => all.slice(at + 1).every(({ alive }) => !alive.has(name));
    took.push(await timeUntil(`${name} has failed`, isKnown, GIVE_UP_MS));
    await sleep(3_000);
  }
  return median(took);
}

if (NO_NAMESPACES !== undefined) {
  process.stdout.write(`Skipped: links that break, for no namespaces: ${NO_NAMESPACES}\n`);
  process.exit();
}
let serfMs: number | undefined;
for (const [who, ours] of [
  ['Serf', 0],
  ['ours', 1],
  ['half of each', 0.5],
] as const) {
  const net = await namespaceNetwork(HOSTS);
  try {
    const all: Witness[] = [];
    for (const [at, name] of HOSTS.entries()) {
      all.push(start(net, name, at < ours * HOSTS.length ? 'reeve' : 'serf'));
      await sleep(200);
    }
    await whole(all);
    const [wrong, told, silentMs] = [
      await partition(net, all),
      await flips(net, all),
      await silence(net, all),
    ];
    serfMs ??= silentMs;
    process.stdout.write(
      `${who}, ${HOSTS.length} hosts: ${wrong} false failures after a partition; ${told} failures told of ${FLIPS} flips; ` +
        `a silent host has failed after ${(silentMs / 1_000).toFixed(1)} s, ${(silentMs / serfMs).toFixed(2)} x Serf's\n`,
    );
  } finally {
    await stopAll();
    net.close();
  }
}
