import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { reeveOutput } from '../support/agents.ts';
import { HAPROXY_BIN, SERF_BIN } from '../support/interop.ts';
import { removeFolder } from '../support/remove-folder.ts';
import { until } from '../support/until.ts';
import { type Agent, connect, median, sleep, startAgent, statuses, stopAll, timeUntil } from './fleet.ts';
import { print } from './isolated.ts';

/**
 * Measures how new servers reach HAProxy's file: reeve with the defaults of the haproxy recipe, and Serf with a plain
 * handler. The reload command only counts its calls. Run: npm run bench -- replace. ROUNDS sets the number of lone joins.
 */

const ROUNDS = Number(process.env['ROUNDS'] ?? 5);
const BURST_JOINS = 50;
const BURST_GAP_MS = 300;
/** The pause that makes a join a lone one. It also lets a balancer detect killed servers. */
const REST_MS = 11_000;
const POLL_MS = 5;
const MAX_WAIT_MS = 60_000;
const MAX_TIME_RATIO = 0.5;
const MAX_RELOADS = 5;

const BASE_CONFIG = `defaults
    mode http
    timeout connect 5s
    timeout client 50s
    timeout server 50s
frontend site
    bind 127.0.0.1:8000
    default_backend web
`;

/** A balancer and its servers. */
class Site {
  readonly #kind: Agent['kind'];
  readonly #block: string;
  readonly #folder: string;
  readonly #file: string;
  #hosts = 0;

  constructor(kind: Agent['kind'], block: string, root: string) {
    this.#kind = kind;
    this.#block = block;
    this.#folder = join(root, kind);
    this.#file = join(this.#folder, 'haproxy.cfg');
  }

  async startBalancer(): Promise<void> {
    mkdirSync(this.#folder);
    writeFileSync(this.#file, BASE_CONFIG);
    writeFileSync(`${this.#folder}/reloads`, '');
    writeFileSync(`${this.#folder}/reload.sh`, `echo >>${this.#folder}/reloads\n`);
    await this.#start(this.#kind, this.#kind === 'reeve' ? this.#installRecipe() : this.#installHandler());
  }

  /** Starts agents without joining them, so that their startup time is not measured. */
  startServers(count: number, kind = this.#kind): Promise<Agent[]> {
    return Promise.all(Array.from({ length: count }, () => this.#start(kind, ['-tag=role=web'])));
  }

  /** Joins the servers, and returns the time from the last join until the file lists them all. */
  async add(servers: readonly Agent[], gapMs = 0): Promise<number> {
    const began = performance.now();
    let joinedAt = began;
    for (const [index, server] of servers.entries()) {
      await using client = await connect(server);
      await sleep(Math.max(0, began + index * gapMs - performance.now()));
      joinedAt = performance.now();
      await client.join([`${this.#block}.1`]);
    }
    const read = () => readFileSync(this.#file, 'utf8');
    const listsAll = (text: string) => servers.every(({ name }) => text.includes(`server ${name} `));
    const options = { limitMs: MAX_WAIT_MS, pollMs: POLL_MS, failFast: true, context: read };
    await until(`${this.#kind} to list the new servers`, () => listsAll(read()), options);
    return performance.now() - joinedAt;
  }

  get reloads(): number {
    return readFileSync(`${this.#folder}/reloads`).length;
  }

  async #start(kind: Agent['kind'], args: readonly string[]): Promise<Agent> {
    this.#hosts += 1;
    const agent = startAgent(kind, `host${this.#hosts}`, `${this.#block}.${this.#hosts}`, args, [], {
      serf: SERF_BIN,
    });
    await timeUntil(`${agent.ip} has started`, async () => (await statuses(agent)).size > 0, MAX_WAIT_MS);
    return agent;
  }

  #installRecipe(): string[] {
    const directory = `-config-dir=${this.#folder}/conf`;
    const commands = [`-set=check=${HAPROXY_BIN} -c -f {staged}`, `-set=reload=sh ${this.#folder}/reload.sh`];
    reeveOutput(['recipe', 'add', directory, `-target=${this.#file}`, ...commands, 'haproxy']);
    return [directory, `-state-dir=${this.#folder}/state`];
  }

  #installHandler(): string[] {
    const script = `cd ${this.#folder}
${SERF_BIN} members -rpc-addr=${this.#block}.1:7373 -status=alive -tag role=web | awk '{ print "server", $1, $2 }' >new
mv new haproxy.cfg && sh reload.sh
`;
    writeFileSync(`${this.#folder}/handler.sh`, script);
    return [`-event-handler=sh ${this.#folder}/handler.sh`];
  }
}

/** @param offsetMs keeps this site's timed joins apart from those of the other site */
async function measureJoins(site: Site, servers: readonly Agent[], offsetMs: number) {
  const [old, replacements] = [servers.slice(0, -2), servers.slice(-2)];
  const began = performance.now() + offsetMs;
  const turn = (round: number) => sleep(Math.max(0, began + round * REST_MS - performance.now()));
  const times: number[] = [];
  for (const [round, server] of old.entries()) {
    await turn(round);
    times.push(await site.add([server]));
  }
  for (const server of old) server.process.kill('SIGKILL');
  await turn(old.length);
  // The first join forms the cluster, so it is not counted.
  return {
    loneMs: median(times.slice(1)),
    slowestMs: Math.max(...times.slice(1)),
    replacedMs: await site.add(replacements),
  };
}

/** The servers are Serf agents on both sites, because fifty of those start within a second. */
async function measureBurst(site: Site): Promise<number> {
  const [servers] = await Promise.all([site.startServers(BURST_JOINS, 'serf'), sleep(REST_MS)]);
  const before = site.reloads;
  await site.add(servers, BURST_GAP_MS);
  // The last reload follows the change of the file.
  await sleep(2_000);
  return site.reloads - before;
}

if (HAPROXY_BIN === undefined || SERF_BIN === undefined)
  throw new Error('This benchmark needs haproxy and serf');
const root = mkdtempSync(join(tmpdir(), 'reeve-replace-'));
try {
  const sites = [new Site('reeve', '127.113.50', root), new Site('serf', '127.113.51', root)];
  for (const site of sites) await site.startBalancer();
  const servers = await Promise.all(sites.map((site) => site.startServers(ROUNDS + 3)));
  const joins = await Promise.all(
    sites.map((site, index) => measureJoins(site, servers[index], (index * REST_MS) / 2)),
  );
  const reloads = await Promise.all(sites.map(measureBurst));
  const row = (label: string, values: readonly number[]): void =>
    print(`| ${label} | ${values.map(Math.round).join(' | ')} |`);
  print('| Measurement | reeve | Serf |\n| --- | ---: | ---: |');
  const labels = [
    ['loneMs', `A lone join is listed, median of ${ROUNDS} (ms)`],
    ['slowestMs', 'A lone join is listed, slowest (ms)'],
    ['replacedMs', 'Two new servers are listed after all others were killed (ms)'],
  ] as const;
  for (const [key, label] of labels)
    row(
      label,
      joins.map((one) => one[key]),
    );
  row(`Reloads for ${BURST_JOINS} joins, ${BURST_GAP_MS} ms apart`, reloads);
  const ratio = joins[0].loneMs / joins[1].loneMs;
  print(`\nA lone join takes ${ratio.toFixed(2)} of Serf's time.`);
  if (ratio > MAX_TIME_RATIO || reloads[0] > MAX_RELOADS) {
    print(`FAILED: the limits are ${MAX_TIME_RATIO} of Serf's time and ${MAX_RELOADS} reloads.`);
    process.exitCode = 1;
  }
} finally {
  await stopAll();
  removeFolder(root);
}
