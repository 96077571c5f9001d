import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { ascending, quantile } from '../../../src/base/math.ts';
import type { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import {
  type Agent,
  connect,
  formCluster,
  sleep,
  startAgent,
  statuses,
  stopAll,
  timeUntil,
  usage,
} from '../fleet.ts';
import { measureNews, measureStream, type NewsFigures } from './virtual.ts';

/**
 * How fast news travels, beside Serf: a cluster of ours and one of real Serf run at the same time, and take turns. Every
 * agent has its own address. Then the same in virtual time, beside ourselves without news at once.
 * Run: npm run bench -- fast [--nodes 24 --events 25 --seconds 10 --all]
 * `--singles`, `--changes`, `--streams` and `--virtual` choose some of its parts.
 */

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '24' },
    events: { type: 'string', default: '25' },
    seconds: { type: 'string', default: '10' },
    /** Idle agents, and one event at a time: first coalescing events, then `-coalesce=false`. */
    singles: { type: 'boolean', default: false },
    /** Queries and changes of members. */
    changes: { type: 'boolean', default: false },
    /** Many events a second. */
    streams: { type: 'boolean', default: false },
    /** Events in virtual time. */
    virtual: { type: 'boolean', default: false },
    /** Also runs the benchmarks in `OTHERS`, which takes about an hour. */
    all: { type: 'boolean', default: false },
  },
});
const PARTS = ['singles', 'changes', 'streams', 'virtual'] as const;
const wants = (part: (typeof PARTS)[number]): boolean => values[part] || !PARTS.some((each) => values[each]);
const SIZE = Number(values.nodes);
const EVENTS = Number(values.events);
const BURST_SECONDS = Number(values.seconds);
/** After a burst, what is late may still come for so long, and longer while the cluster works on. */
const SETTLE_MS = 4000;
const LONGEST_SETTLE_MS = 60_000;
/** So long after its start a cluster is idle: ours has collected its garbage by then. */
const CALM_MS = 10_000;
/** A cluster that takes less than this times its idle processor time is quiet again. */
const QUIET = 3;
/** How often each change of members and each query is made. */
const CHANGES = 4;
const CHANGE_LIMIT_MS = 15_000;
/** Between two changes, so that nobody merges them. */
const QUIET_MS = 1500;
const OTHERS = [
  ['killed.ts', '--nodes=8'],
  ['killed.ts', '--nodes=24'],
  ['killed.ts', '--nodes=64'],
  ['mixed.ts'],
  ['links.ts'],
  ['../handlers.ts', 'runs'],
  ['../startup.ts'],
  ['../memory.ts'],
] as const;
const KINDS = ['serf', 'reeve'] as const;
type Kind = (typeof KINDS)[number];

interface Fleet {
  readonly kind: Kind;
  readonly agents: readonly Agent[];
  readonly clients: readonly RpcClient[];
  /** When each event was sent, by its name. */
  readonly sent: Map<string, number>;
  /** Milliseconds to each agent, by event. */
  readonly heard: Map<string, number[]>;
}

/** A quantile; not a number where nothing was measured. */
const figure = (all: readonly number[], share: number): number => quantile(all, share) ?? Number.NaN;

/** What one measurement of a cluster came to. */
interface Figures {
  readonly each: readonly number[];
  readonly last: readonly number[];
  readonly delivered: number;
  readonly cpuPerDelivery: number;
}

async function form(kind: Kind, block: number): Promise<Fleet> {
  const agents = await formCluster(`127.21.${block}`, SIZE, () => kind);
  const clients = await Promise.all(agents.map(connect));
  const fleet: Fleet = { kind, agents, clients, sent: new Map(), heard: new Map() };
  await Promise.all(clients.map((client) => listen(fleet, client)));
  return fleet;
}

async function listen({ sent, heard }: Fleet, client: RpcClient): Promise<void> {
  const events = await client.stream('user');
  void (async () => {
    for await (const event of events) {
      if (!('name' in event)) continue;
      const at = sent.get(event.name);
      if (at !== undefined) heard.get(event.name)?.push(performance.now() - at);
    }
  })().catch(() => undefined);
}

async function send(fleet: Fleet, name: string, by: number, coalesce = false): Promise<void> {
  fleet.heard.set(name, []);
  fleet.sent.set(name, performance.now());
  await fleet.clients[by % SIZE]?.event(name, new Uint8Array(10), coalesce);
}

const cpuOf = ({ agents }: Fleet): number => agents.reduce((sum, { pid }) => sum + usage(pid).cpuSeconds, 0);

/** Processor seconds that a cluster takes in `SETTLE_MS`. */
async function cpuOfAWhile(fleet: Fleet): Promise<number> {
  const before = cpuOf(fleet);
  await sleep(SETTLE_MS);
  return cpuOf(fleet) - before;
}

/**
 * Lets `work` send events, waits, and sums up what came of them. After many events a cluster may work on for long: that is part
 * of their cost, and would slow down what is measured next.
 */
async function measure(fleet: Fleet, work: () => Promise<void>, settleMs?: number): Promise<Figures> {
  fleet.sent.clear();
  fleet.heard.clear();
  const idle = settleMs === undefined ? await cpuOfAWhile(fleet) : 0;
  const before = cpuOf(fleet);
  const from = performance.now();
  await work();
  if (settleMs === undefined) {
    await sleep(SETTLE_MS);
    const last = performance.now() + LONGEST_SETTLE_MS;
    while ((await cpuOfAWhile(fleet)) > QUIET * idle && performance.now() < last);
  } else {
    await sleep(settleMs);
  }
  const cpu = cpuOf(fleet) - before - (idle * (performance.now() - from)) / SETTLE_MS;
  const heard = [...fleet.heard.values()];
  const each = heard.flat();
  const last = heard.filter((times) => times.length === SIZE).map((times) => Math.max(...times));
  return {
    each: ascending(each),
    last: ascending(last),
    delivered: each.length / heard.length / SIZE,
    cpuPerDelivery: cpu / each.length,
  };
}

function row(label: string, { each, last, delivered, cpuPerDelivery }: Figures, serf?: Figures): void {
  const ms = (all: readonly number[], share: number): string => figure(all, share).toFixed(0).padStart(5);
  const ratio =
    serf === undefined
      ? ''
      : `, ${(cpuPerDelivery / serf.cpuPerDelivery).toFixed(2)} x Serf's; p50 ${(figure(each, 0.5) / figure(serf.each, 0.5)).toFixed(2)} x; last p50 ${(figure(last, 0.5) / figure(serf.last, 0.5)).toFixed(2)} x`;
  process.stdout.write(
    `${label.padEnd(28)} each p50 ${ms(each, 0.5)} p99 ${ms(each, 0.99)} ms; last p50 ${ms(last, 0.5)} ms; ` +
      `delivered ${(100 * delivered).toFixed(1)} %; CPU per delivery ${(1e6 * cpuPerDelivery).toFixed(0)} us${ratio}\n`,
  );
}

/** The same measurement in each cluster, Serf's first. */
async function compare(
  label: string,
  fleets: readonly Fleet[],
  work: (fleet: Fleet) => Promise<void>,
  settleMs: number,
): Promise<Figures[]> {
  const all: Figures[] = [];
  for (const fleet of fleets) {
    const figures = await measure(fleet, () => work(fleet), settleMs);
    row(`${label}, ${fleet.kind}`, figures, all[0]);
    all.push(figures);
  }
  return all;
}

/** What happened to members, as the agents of a cluster tell it: `TYPE NAME`, and when each agent said so. */
type Changes = Map<string, number[]>;

async function watchMembers({ clients }: Fleet): Promise<Changes> {
  const changes: Changes = new Map();
  for (const client of clients) {
    const events = await client.stream('member-join,member-leave,member-failed,member-update');
    void (async () => {
      for await (const event of events) {
        if (!('members' in event)) continue;
        for (const { name } of event.members) {
          const key = `${event.type} ${name}`;
          changes.set(key, [...(changes.get(key) ?? []), performance.now()]);
        }
      }
    })().catch(() => undefined);
  }
  return changes;
}

/** Milliseconds until the last of the agents has told of a change that `act` makes; not a number when one does not. */
async function lastHears(changes: Changes, key: string, by: number, act: () => unknown): Promise<number> {
  changes.delete(key);
  const from = performance.now();
  await act();
  const isKnown = async (): Promise<boolean> => (changes.get(key)?.length ?? 0) >= by;
  await timeUntil(key, isKnown, CHANGE_LIMIT_MS).catch(() => undefined);
  const times = changes.get(key) ?? [];
  return times.length < by ? Number.NaN : Math.max(...times) - from;
}

/** Milliseconds until a query has the acknowledgements of all agents. */
async function allAnswer({ clients }: Fleet, by: number): Promise<number> {
  const from = performance.now();
  const answers = await (clients[by % SIZE] as RpcClient).query({
    name: 'bench',
    requestAck: true,
    timeoutMs: 2000,
  });
  let acks = 0;
  let took = Number.NaN;
  for await (const { type } of answers) {
    if (type === 'ack') acks += 1;
    if (acks === SIZE && Number.isNaN(took)) took = performance.now() - from;
  }
  return took;
}

/** Tags, queries, joins and leaves, each as often and in turn; whoever joins and leaves is one agent more. */
async function compareChanges(fleets: readonly Fleet[]): Promise<void> {
  const serfs = new Map<string, number>();
  for (const fleet of fleets) {
    const { kind, clients, agents } = fleet;
    const changes = await watchMembers(fleet);
    const took = { query: [] as number[], tags: [] as number[], join: [] as number[], leave: [] as number[] };
    for (let i = 0; i < CHANGES; i += 1) {
      took.query.push(await allAnswer(fleet, 5 * i));
      const by = (3 * i + 1) % SIZE;
      const tags = new Map([['turn', String(i)]]);
      const update = `member-update ${kind}-${by + 1}`;
      took.tags.push(await lastHears(changes, update, SIZE, () => clients[by]?.updateTags(tags)));
      await sleep(QUIET_MS);
      const name = `${kind}-more-${i}`;
      const ip = (agents[0] as Agent).ip.replace(/\d+$/, String(100 + i));
      const more = startAgent(kind, name, ip);
      await timeUntil(`${name} answers`, async () => (await statuses(more)).size > 0, CHANGE_LIMIT_MS);
      await sleep(QUIET_MS);
      const client = await connect(more);
      const seed = [`${(agents[0] as Agent).ip}:7946`];
      took.join.push(await lastHears(changes, `member-join ${name}`, SIZE, () => client.join(seed, false)));
      await sleep(QUIET_MS);
      const leave = (): void => void client.leave().catch(() => undefined);
      took.leave.push(await lastHears(changes, `member-leave ${name}`, SIZE, leave));
      await sleep(QUIET_MS);
    }
    for (const [what, times] of Object.entries(took)) {
      const all = ascending(times.filter((ms) => !Number.isNaN(ms)));
      if (kind === 'serf') serfs.set(what, figure(all, 0.5));
      const ratio = figure(all, 0.5) / (serfs.get(what) ?? Number.NaN);
      process.stdout.write(
        `${what}, ${kind}: until the last agent p50 ${figure(all, 0.5).toFixed(0)}, longest ${figure(all, 1).toFixed(0)} ms; ` +
          `missed somebody ${times.length - all.length} of ${times.length}; ${ratio.toFixed(2)} x Serf's\n`,
      );
    }
  }
}

/**
 * Sends one event at a time. Serf's coalescing window is shared by all names, so a coalescing event is alone only after every
 * agent has delivered the previous event.
 */
async function sendSingles(fleet: Fleet, coalesce: boolean): Promise<void> {
  for (let i = 0; i < EVENTS; i += 1) {
    const name = `${coalesce ? 'coalescing' : 'one'}-${i}`;
    await send(fleet, name, 7 * i, coalesce);
    await sleep(900 + 200 * Math.random());
    const isDelivered = async (): Promise<boolean> => fleet.heard.get(name)?.length === SIZE;
    if (coalesce) await timeUntil(name, isDelivered, SETTLE_MS).catch(() => undefined);
  }
}

async function compareSingles(fleets: readonly Fleet[]): Promise<void> {
  const compareIdle = async (when: string, seconds: number): Promise<void> => {
    const before = fleets.map(cpuOf);
    await sleep(1000 * seconds);
    const [serf = 0, ours = 0] = fleets.map((fleet, at) => cpuOf(fleet) - (before[at] ?? 0));
    process.stdout.write(
      `idle CPU of ${SIZE} agents in ${seconds} s, ${when}: Serf ${serf.toFixed(2)} s, ours ${ours.toFixed(2)} s, ${(ours / serf).toFixed(2)} x\n`,
    );
  };
  await compareIdle('just formed', 10);
  const [serf] = await compare('-coalesce', fleets, (fleet) => sendSingles(fleet, true), 1000);
  const [, reeve] = await compare('-coalesce=false', fleets, (fleet) => sendSingles(fleet, false), 1000);
  const ratio = figure(reeve?.each ?? [], 0.5) / figure(serf?.each ?? [], 0.5);
  process.stdout.write(`without flags, with which only Serf coalesces: p50 ${ratio.toFixed(3)} x Serf's\n`);
  await compareIdle('after the events', 40);
}

async function live(): Promise<void> {
  const fleets = [await form('serf', 1), await form('reeve', 2)];
  await sleep(3000);
  if (wants('singles')) await compareSingles(fleets);
  if (wants('changes')) await compareChanges(fleets);
}

/**
 * Many events a second, from one agent and from all in turn. Both clusters have 100 at the same time, for what the same work
 * costs changes by a quarter within minutes. At 500 two cores have no room for a second cluster, so each is alone.
 */
async function bursts(): Promise<void> {
  const serfs = new Map<string, Figures>();
  for (const [rate, kinds] of [
    [100, KINDS],
    [500, ['serf']],
    [500, ['reeve']],
  ] as const) {
    const fleets: Fleet[] = [];
    for (const kind of kinds) fleets.push(await form(kind, kind === 'serf' ? 3 : 4));
    await sleep(CALM_MS);
    for (const senders of [1, SIZE]) {
      const what = `${rate} events/s from ${senders}`;
      const all = await Promise.all(fleets.map((fleet) => measure(fleet, () => burst(fleet, rate, senders))));
      for (const [at, { kind }] of fleets.entries()) {
        row(`${what}, ${kind}`, all[at] as Figures, serfs.get(what));
        if (kind === 'serf') serfs.set(what, all[at] as Figures);
      }
    }
    await stopAll();
  }
}

async function burst(fleet: Fleet, rate: number, senders: number): Promise<void> {
  const from = performance.now();
  for (let i = 0; i < rate * BURST_SECONDS; i += 1) {
    const early = from + (1000 * i) / rate - performance.now();
    if (early > 1) await sleep(early);
    void send(fleet, `b${rate}-${senders}-${i}`, i % senders).catch(() => undefined);
  }
}

function virtual(): void {
  process.stdout.write('\nin virtual time, delay 0.2 ms + exponential 0.3 ms; per node and event\n');
  for (const [nodes, loss, events, seeds] of [
    [8, 0, 100, 2],
    [24, 0, 100, 2],
    [24, 0.05, 100, 4],
    [24, 0.2, 100, 4],
    [64, 0.01, 40, 2],
    [300, 0, 30, 1],
    [1000, 0, 10, 1],
  ] as const) {
    for (const newsAtOnce of [false, true]) {
      const runs = Array.from({ length: seeds }, (_, i) =>
        measureNews({ nodes, events, loss, seed: i + 1, newsAtOnce, pushPull: true }),
      );
      const all = (pick: (run: NewsFigures) => readonly number[]): number[] => ascending(runs.flatMap(pick));
      const mean = (pick: (run: NewsFigures) => number): number =>
        runs.reduce((sum, run) => sum + pick(run), 0) / seeds;
      process.stdout.write(
        `${String(nodes).padStart(4)} nodes, loss ${String(100 * loss).padStart(2)} %, ${newsAtOnce ? 'at once' : 'rounds '}: ` +
          `p99 ${figure(
            all(({ each }) => each),
            0.99,
          ).toFixed(1)} ms, last p50 ${figure(
            all(({ last }) => last),
            0.5,
          ).toFixed(1)} ms; ` +
          `latest ${figure(
            all(({ each }) => each),
            1,
          ).toFixed(0)} ms; ` +
          `missed somebody ${seeds * mean(({ missing }) => missing)} of ${seeds * events}; ` +
          `${mean(({ packets }) => packets).toFixed(2)} packets, ${mean(({ bytes }) => bytes).toFixed(0)} bytes; ` +
          `idle ${mean(({ idle }) => idle[0]).toFixed(2)} packets, ${mean(({ idle }) => idle[1]).toFixed(0)} bytes a second\n`,
      );
    }
  }
}

function virtualStreams(): void {
  const clusters = [
    ['rounds', { newsAtOnce: false }],
    ['at once', { newsAtOnce: true }],
    ['half of each', { newsAtOnce: true, serfs: 12 }],
  ] as const;
  const streams = [1, 24].flatMap((senders) =>
    [2, 5, 20, 50, 100, 500].map((perSecond) => ({ senders, perSecond })),
  );
  for (const { senders, perSecond } of streams) {
    for (const [label, who] of clusters) {
      const run = measureStream({
        nodes: 24,
        senders,
        perSecond,
        seconds: perSecond < 100 ? 60 : 8,
        loss: 0,
        seed: 3,
        ...who,
      });
      const each = ascending(run.each);
      process.stdout.write(
        `${String(perSecond).padStart(3)} events/s from ${String(senders).padStart(2)} of 24, ${label.padEnd(12)}: ` +
          `p50 ${figure(each, 0.5).toFixed(0)} p99 ${figure(each, 0.99).toFixed(0)} ms; ` +
          `delivered ${(100 * run.delivered).toFixed(1)} %; ${run.packets.toFixed(3)} packets\n`,
      );
    }
  }
}

function virtualLossyStreams(): void {
  for (const perSecond of [20, 100]) {
    for (const newsAtOnce of [false, true]) {
      const run = { nodes: 24, perSecond, seconds: 30, loss: 0.2, newsAtOnce, pushPull: true };
      const runs = [1, 2, 3].map((seed) => measureStream({ ...run, seed }));
      const each = ascending(runs.flatMap((figures) => figures.each));
      const lost = runs.reduce((sum, { delivered }) => sum + 1 - delivered, 0) / runs.length;
      process.stdout.write(
        `${String(perSecond).padStart(3)} events/s, loss 20 %, ${newsAtOnce ? 'at once' : 'rounds '}: ` +
          `p99 ${figure(each, 0.99).toFixed(0)}, latest ${figure(each, 1).toFixed(0)} ms; ` +
          `never delivered ${(100 * lost).toFixed(4)} %\n`,
      );
    }
  }
}

try {
  if (wants('singles') || wants('changes')) await live();
  await stopAll();
  if (wants('streams')) await bursts();
  if (wants('virtual')) {
    virtual();
    virtualLossyStreams();
    virtualStreams();
  }
} finally {
  await stopAll();
}
for (const [file, ...args] of values.all ? OTHERS : []) {
  process.stdout.write(`\n${[file, ...args].join(' ')}\n`);
  spawnSync(process.execPath, [...process.execArgv, join(import.meta.dirname, file), ...args], {
    stdio: 'inherit',
  });
}
process.exit();
