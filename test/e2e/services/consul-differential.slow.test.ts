import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { type Daemon, LAN, startReeve, stopAll, waitForMember } from '../../support/agents.ts';
import { conda } from '../../support/consul.ts';
import { DIFFERENCES, differencesOf } from '../../support/consul-differences.ts';
import { folderOfFile } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

const CONSUL = conda('consul');
const folder = folderOfFile();
const consulIp = (n: number): string => `127.87.93.${n}`;
const reeveIp = (n: number): string => `127.87.93.1${n}`;
const TARGET = '127.87.93.20';

interface Service {
  readonly id: string;
  readonly name: string;
  readonly port: number;
  readonly tags: readonly string[];
  /** The HTTP status that each check of the service gets. */
  readonly checks: readonly number[];
  readonly address?: string;
  readonly weight?: number;
}

const NODES: readonly { meta: Record<string, string>; services: readonly Service[] }[] = [
  {
    meta: { rack: 'a', zone: 'east' },
    services: [
      { id: 'web-1', name: 'web', port: 80, tags: ['blue', 'v1'], checks: [200] },
      { id: 'web-2', name: 'web', port: 81, tags: ['green'], checks: [429], address: '192.0.2.7', weight: 5 },
      { id: 'db', name: 'db', port: 5_432, tags: [], checks: [500] },
      { id: 'cache', name: 'cache', port: 6_379, tags: [], checks: [] },
    ],
  },
  {
    meta: { rack: 'b' },
    services: [
      { id: 'web', name: 'web', port: 80, tags: ['blue'], checks: [200] },
      { id: 'api', name: 'api', port: 9_000, tags: [], checks: [200, 500] },
    ],
  },
];
const KEYS = { 'app/name': 'shop', 'app/db/host': 'grüße', 'app/db/port': '5432', top: '{"a":1}' };

const withEach = (path: string, ...ends: string[]): string[] => ends.map((end) => path + end);
const NODE_FILTERS = ['', '?node-meta=rack:a', '?node-meta=rack:a&node-meta=zone:west', '?node-meta=rack'];
const NEAR = ['?near=_agent', '?near=nobody'];
const TAGS = ['?tag=blue', '?tag=BLUE', '?tag=blue&tag=v1', '?tag=red', '?tag='];
const SERVICES = ['db', 'cache', 'api', 'WEB', 'unknown', 'consul', ''];
const NODE_NAMES = ['n1', 'n2', 'N2', 'unknown', ''];
const COMMON = [
  'dc=dc1',
  'dc=DC1',
  'dc=other',
  'stale',
  'cached',
  'consistent',
  'stale&consistent',
  'pretty',
];
const BLOCKING = ['index=1&wait=10ms', 'index=x', 'index=1&wait=x'];
const OTHER = ['token=any', 'filter=', 'filter=Node.Node==n1', 'unknown=1', 'recurse'];

const REQUESTS = [
  ...withEach('catalog/services', ...NODE_FILTERS, '?stale', '?cached', '?consistent', '?dc=other'),
  ...withEach('catalog/service/', ...SERVICES),
  ...withEach('catalog/service/web', ...NODE_FILTERS, ...NEAR, ...TAGS),
  ...withEach('catalog/nodes', ...NODE_FILTERS, ...NEAR),
  ...withEach('catalog/node/', ...NODE_NAMES),
  'catalog/datacenters',
  ...withEach('health/service/', ...SERVICES, 'db?passing', 'cache?passing', 'api?passing'),
  ...withEach('health/service/web', ...NODE_FILTERS, ...NEAR, ...TAGS),
  ...withEach('health/service/web?passing', '', '=1', '=true', '=false', '=x', '&tag=blue'),
  ...withEach('health/service/web?', ...COMMON, ...BLOCKING, ...OTHER),
  ...withEach('health/checks/', ...SERVICES),
  ...withEach('health/checks/web', ...NODE_FILTERS, ...NEAR),
  ...withEach('health/node/', ...NODE_NAMES),
  ...withEach('health/state/', 'passing', 'warning', 'critical', 'unknown', 'other', ''),
  ...withEach('health/state/any', ...NODE_FILTERS, ...NEAR),
  ...withEach('agent/', 'self', 'members', 'services', 'checks'),
  ...withEach(
    'kv/',
    'top',
    'top?raw',
    'app/db/host',
    'app/db/host?raw',
    'app',
    'TOP',
    'unknown',
    'unknown?raw',
    '',
  ),
  ...withEach('kv/', '?recurse', 'app/?recurse', 'app/d?recurse', 'top?recurse&raw', 'unknown?recurse'),
  ...withEach('kv/', '?keys', '?keys&separator=/', 'app/?keys&separator=/', 'unknown?keys'),
  ...withEach('kv/top?', 'stale', 'consistent', 'dc=other', ...BLOCKING),
  'status/leader',
  'status/peers',
  'session/list',
  'unknown',
  'PUT session/create',
  'DELETE kv/unknown',
];

const consuls: ChildProcess[] = [];
const target = createServer(({ url = '' }, response) => response.writeHead(Number(url.slice(1))).end());
afterAll(async () => {
  const running = consuls.filter((child) => child.kill('SIGKILL'));
  await Promise.all([stopAll(), ...running.map((child) => once(child, 'exit'))]);
  target.close().closeAllConnections();
});

const checkOf = (status: number) => ({ http: `http://${TARGET}:8080/${status}`, interval: '1s' });

function configFile(name: string, config: object): string {
  const file = join(folder, `${name}.json`);
  writeFileSync(file, JSON.stringify(config));
  return `-config-file=${file}`;
}

function startConsul({ meta, services }: (typeof NODES)[number], n: number): void {
  const config = {
    node_name: `n${n}`,
    bind_addr: consulIp(n),
    client_addr: consulIp(n),
    data_dir: join(folder, `consul${n}`),
    disable_update_check: true,
    ports: { dns: -1 },
    node_meta: meta,
    ...(n === 1
      ? { server: true, bootstrap: true, performance: { raft_multiplier: 1 } }
      : { retry_join: [consulIp(1)], retry_interval: '1s' }),
    services: services.map(({ checks, weight = 1, ...service }) => ({
      ...service,
      weights: { passing: weight, warning: weight },
      checks: checks.map(checkOf),
    })),
  };
  consuls.push(spawn(CONSUL ?? '', ['agent', configFile(`consul${n}`, config)], { stdio: 'ignore' }));
}

function startAgent({ meta, services }: (typeof NODES)[number], n: number): Promise<Daemon> {
  const statuses = services.flatMap(({ checks }) => checks);
  const config = {
    consul_addr: `${reeveIp(n)}:8500`,
    tags: meta,
    ...(n === 1 ? {} : { retry_join: [reeveIp(1)], retry_interval: '1s' }),
    checks: Object.fromEntries(
      statuses.map((status) => [`c${status}`, { ...checkOf(status), warning: 429, passes: 1 }]),
    ),
    services: Object.fromEntries(
      services.map(({ id, checks, ...service }) => [
        id,
        { ...service, checks: checks.map((status) => `c${status}`) },
      ]),
    ),
  };
  return startReeve({ name: `n${n}`, ip: reeveIp(n), args: [LAN, configFile(`reeve${n}`, config)] });
}

const request = (ip: string, path: string, init: RequestInit = {}): Promise<Response> =>
  fetch(`http://${ip}:8500/v1/${path}`, { ...init, signal: AbortSignal.timeout(10_000) });

const put = (n: number, path: string, body = '') =>
  until(
    `Consul to accept ${path}`,
    async () => (await request(consulIp(n), path, { method: 'PUT', body })).ok,
  );

async function run(agent: Daemon, ...words: string[]): Promise<void> {
  expect(await agent.cli(words)).toMatchObject({ code: 0 });
}

/** Waits until both catalogs have these checks, written as `NODE/ID`, in this state. */
async function reach(state: string, ...checks: string[]): Promise<void> {
  for (const ip of [consulIp(1), reeveIp(1)]) {
    await until(`${ip} to list ${checks.join(', ')} as ${state}`, async () => {
      const list = (await (await request(ip, `health/state/${state}`)).json()) as Record<string, string>[];
      return checks.every((id) => list.some(({ Node, CheckID }) => `${Node}/${CheckID}` === id));
    });
  }
}

/** Returns the differences. The rest of each catalog is updated asynchronously, so this polls until all are listed. */
async function compare(phase: 'normal' | 'maintenance'): Promise<string[]> {
  let found: string[] = [];
  const unlisted = async (): Promise<string[]> => {
    found = [];
    for (const line of REQUESTS) {
      const [path = '', method = 'GET'] = line.split(' ').reverse();
      const ask = (ip: string) => request(ip, path, { method });
      const answers = await Promise.all([ask(consulIp(1)), ask(reeveIp(1))]);
      found.push(...(await differencesOf(`${phase} ${path}`, ...answers)));
    }
    return found.filter((line) => !Object.values(DIFFERENCES).some((patterns) => matches(patterns, line)));
  };
  await expect.poll(unlisted, { timeout: 30_000, interval: 500 }).toEqual([]);
  return found;
}

const matches = (patterns: readonly RegExp[], line: string): boolean =>
  patterns.some((one) => one.test(line));

async function expectToBlock(ip: string, path: string): Promise<void> {
  const indexOf = async (query: string) => (await request(ip, path + query)).headers.get('x-consul-index');
  // The first result of a check may still change the index.
  await until(`${ip} to block on ${path}`, async () => {
    const index = await indexOf('');
    const start = performance.now();
    return (await indexOf(`?index=${index}&wait=200ms`)) === index && performance.now() - start > 190;
  });
}

describe.skipIf(CONSUL === undefined)('next to Consul 1.7.3', () => {
  it('differs only in the listed ways, before and during maintenance', async () => {
    await once(target.listen(8_080, TARGET), 'listening');
    for (const [at, node] of NODES.entries()) {
      startConsul(node, at + 1);
      // A client that finds no leader waits for up to 30 seconds before it registers its services again.
      await until(
        'a leader',
        async () => (await (await request(consulIp(1), 'status/leader')).json()) !== '',
      );
    }
    const [first, second] = (await Promise.all(NODES.map((node, at) => startAgent(node, at + 1)))) as [
      Daemon,
      Daemon,
    ];
    await Promise.all([waitForMember(first, 'n2', 'alive'), waitForMember(second, 'n1', 'alive')]);
    await Promise.all(
      Object.entries(KEYS).flatMap(([key, value]) => [
        put(1, `kv/${key}`, value),
        run(first, 'setting', 'set', '-timeout=30s', key, value),
      ]),
    );
    await reach('passing', 'n1/service:web-1', 'n2/service:web');
    await reach('warning', 'n1/service:web-2');
    const before = await compare('normal');
    const watched = ['catalog/services', 'health/service/web', 'health/state/any', 'kv/top'];
    await Promise.all(
      [consulIp(1), reeveIp(1)].flatMap((ip) => watched.map((path) => expectToBlock(ip, path))),
    );

    await Promise.all([
      put(1, 'agent/service/maintenance/web-1?enable=true&reason=deploy'),
      put(2, 'agent/maintenance?enable=true&reason=kernel'),
      run(first, 'maint', 'on', '-service=web-1', 'deploy'),
      run(second, 'maint', 'on', 'kernel'),
    ]);
    await reach('critical', 'n1/_service_maintenance:web-1', 'n2/_node_maintenance');
    const found = [...before, ...(await compare('maintenance'))];
    const outdated = Object.values(DIFFERENCES)
      .flat()
      .filter((pattern) => !found.some((line) => pattern.test(line)));
    expect(outdated).toEqual([]);
  });
});

it('lists the same differences as the guide', () => {
  const guide = readFileSync(join(import.meta.dirname, '../../../docs/coming-from-consul.md'), 'utf8');
  const [, section = ''] = /^## Differences\n(.*)/ms.exec(guide) ?? [];
  const names = [...section.matchAll(/^\| (.+?) \|/gm)].map(([, name]) => name);
  expect(names.slice(1)).toEqual(Object.keys(DIFFERENCES));
});
