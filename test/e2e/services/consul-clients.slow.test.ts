import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import Consul from 'consul';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Daemon, LAN, runProgram, startReeve, stopAll } from '../../support/agents.ts';
import { conda } from '../../support/consul.ts';
import { folderOfFile } from '../../support/folder.ts';
import {
  FRONT_PORT,
  startProgram,
  startTraefik,
  startWeb,
  TRAEFIK_TAGS,
  traefikBackends,
  WEB_PORT,
} from '../../support/load-balancer/traefik.ts';
import { until } from '../../support/until.ts';

/** Real clients of Consul read a cluster of three agents. They keep running while the third agent is killed. */

const [CONSUL, TRAEFIK, PROMETHEUS] = [conda('consul'), conda('traefik'), conda('prometheus')];
/** Debian's packages are visible only to Debian's interpreter. */
const PYTHON = '/usr/bin/python3';
const HAS_PYTHON = spawnSync(PYTHON, ['-c', 'import consul']).status === 0;
if (!HAS_PYTHON) {
  if (process.env['REEVE_REQUIRE_INTEROP'] === '1') throw new Error('not installed: python3-consul');
  process.stdout.write('     SKIPPED  tests with python3-consul: the package is not installed\n');
}

/** The Consul API of the second agent requires a token. */
const [OPEN, GUARDED, VICTIM] = ['127.87.141.1', '127.87.141.2', '127.87.141.3'] as const;
const ALL = [OPEN, GUARDED, VICTIM];
const TOKEN = 'a-token-for-the-clients-of-this-test';
const ENV = { CONSUL_HTTP_ADDR: `${OPEN}:8500`, CHECKPOINT_DISABLE: '1', no_proxy: '*' };
const POLL = { timeout: 30_000, interval: 100 };

const PYTHON_WATCH = `
import consul, json, sys
client = consul.Consul(host=sys.argv[1], token=sys.argv[2])
index = None
while True:
    index, entries = client.health.service('web', index=index, passing=True)
    print(json.dumps(entries), flush=True)
`;
const PYTHON_LIST = `
import consul, sys
print(*sorted(consul.Consul(host=sys.argv[1]).catalog.services()[1]))
`;

type Entries = readonly { Node: { Address: string } }[];
type Labels = Readonly<Record<string, string>>;

const folder = folderOfFile();
const agents: Daemon[] = [];
afterAll(stopAll);

const addressesOf = (entries: Entries): string[] => entries.map(({ Node }) => Node.Address).sort();

function write(name: string, content: string): string {
  writeFileSync(join(folder, name), content, { mode: 0o600 });
  return join(folder, name);
}

async function startAgent(ip: string, more: object): Promise<void> {
  const name = `n${agents.length + 1}`;
  const services = {
    web: { port: WEB_PORT, tags: TRAEFIK_TAGS },
    ...(ip === OPEN && { db: { port: 5432 } }),
  };
  const config = write(`${name}.json`, JSON.stringify({ services, ...more }));
  agents.push(await startReeve({ name, ip, args: [LAN, `-config-file=${config}`] }));
}

async function reeve(...args: string[]): Promise<void> {
  expect(await agents[0]!.cli(args)).toMatchObject({ code: 0 });
}

/** Returns the output of a `consul` command, or its error message. */
async function consul(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runProgram([CONSUL!, ...args], { env: ENV });
  return code === 0 ? stdout : stderr;
}

async function catalogNodes(): Promise<string[]> {
  return (await consul('catalog', 'nodes', '-service=web')).match(/127\.[\d.]+/g) ?? [];
}

/** The labels of the targets that Prometheus has discovered. */
async function prometheusTargets(): Promise<Labels[]> {
  const response = await fetch(`http://${OPEN}:9090/api/v1/targets`);
  const { data } = (await response.json()) as { data: { activeTargets: { discoveredLabels: Labels }[] } };
  return data.activeTargets.map(({ discoveredLabels }) => discoveredLabels);
}

/** Starts a program that prints a line of JSON for each answer. */
function followProgram(...command: string[]): () => string[] {
  const program = startProgram(command, ENV);
  return () => addressesOf(JSON.parse(program.output().split('\n').at(-2) ?? '[]'));
}

interface Follower {
  readonly name: string;
  readonly isInstalled: boolean;
  /** Starts the client. The result returns the addresses of the healthy instances of `web` that the client knows. */
  start(): () => string[] | Promise<string[]>;
}

let endNpmWatch = (): void => undefined;
afterAll(() => endNpmWatch());

const FOLLOWERS: readonly Follower[] = [
  {
    name: 'Traefik',
    isInstalled: TRAEFIK !== undefined,
    start() {
      startTraefik(TRAEFIK!, OPEN);
      return () => traefikBackends(OPEN);
    },
  },
  {
    name: 'Prometheus',
    isInstalled: PROMETHEUS !== undefined,
    start() {
      // By default, Prometheus waits 30 seconds between two blocking queries.
      const discovery = { server: `${OPEN}:8500`, refresh_interval: '1s' };
      const config = { scrape_configs: [{ job_name: 'consul', consul_sd_configs: [discovery] }] };
      startProgram([
        PROMETHEUS!,
        `--config.file=${write('prometheus.yml', JSON.stringify(config))}`,
        `--storage.tsdb.path=${join(folder, 'prometheus')}`,
        `--web.listen-address=${OPEN}:9090`,
      ]);
      return async () =>
        (await prometheusTargets())
          .filter(
            (one) => one['__meta_consul_service'] === 'web' && one['__meta_consul_health'] === 'passing',
          )
          .map((one) => one['__meta_consul_address'] ?? '')
          .sort();
    },
  },
  {
    name: 'consul watch',
    isInstalled: CONSUL !== undefined,
    start: () => followProgram(CONSUL!, 'watch', '-type=service', '-service=web', '-passingonly=true', 'cat'),
  },
  {
    name: 'python3-consul with a token',
    isInstalled: HAS_PYTHON,
    start: () => followProgram(PYTHON, '-c', PYTHON_WATCH, GUARDED, TOKEN),
  },
  {
    name: 'the npm package',
    isInstalled: true,
    start() {
      const client = new Consul({ host: OPEN });
      const watch = client.watch({
        method: client.health.service,
        options: { service: 'web', passing: 'true' },
      });
      let latest: Entries = [];
      watch.on('change', (entries: Entries) => {
        latest = entries;
      });
      // The watch retries after an error.
      watch.on('error', () => undefined);
      endNpmWatch = () => watch.end();
      return () => addressesOf(latest);
    },
  },
];

const healthy = new Map<string, ReturnType<Follower['start']>>();

function itFollows(title: string, expected: readonly string[]): void {
  for (const { name, isInstalled } of FOLLOWERS)
    it.skipIf(!isInstalled)(`${name} ${title}`, async () => {
      await expect.poll(healthy.get(name)!, POLL).toEqual(expected);
    });
}

beforeAll(async () => {
  await Promise.all(ALL.map((ip) => startWeb(ip, ip)));
  await startAgent(OPEN, { consul_addr: `${OPEN}:8500` });
  const guarded = { consul_addr: `${GUARDED}:8500`, http_token_file: write('token', TOKEN) };
  await startAgent(GUARDED, { ...guarded, start_join: [OPEN] });
  await startAgent(VICTIM, { start_join: [OPEN, GUARDED] });
  for (const host of [OPEN, GUARDED]) {
    const url = `http://${host}:8500/v1/health/service/web?passing&token=${TOKEN}`;
    const entries = async () => (await (await fetch(url)).json()) as Entries;
    await until(`${host} to list all instances`, async () => (await entries()).length === ALL.length);
  }
  for (const { name, isInstalled, start } of FOLLOWERS) if (isInstalled) healthy.set(name, start());
}, 120_000);

describe('while all agents run', () => {
  itFollows('finds all instances', ALL);

  it.skipIf(TRAEFIK === undefined)('Traefik routes by the service tags', async () => {
    const answers = new Set<string>();
    const ask = async (): Promise<string[]> => {
      answers.add(await (await fetch(`http://${OPEN}:${FRONT_PORT}/`)).text());
      return ALL.filter((ip) => answers.has(ip));
    };
    await expect.poll(ask, POLL).toEqual(ALL);
  });

  it.skipIf(PROMETHEUS === undefined)(
    'Prometheus has a target for each instance of each service',
    async () => {
      const targets = async () => (await prometheusTargets()).map((one) => one['__address__']).sort();
      await expect.poll(targets, POLL).toEqual([`${OPEN}:5432`, ...ALL.map((ip) => `${ip}:${WEB_PORT}`)]);
    },
  );

  it('the npm package lists the services, and sends its token', async () => {
    const services = { db: [], web: TRAEFIK_TAGS };
    expect(await new Consul({ host: OPEN }).catalog.service.list()).toEqual(services);
    const list = (token: string) => new Consul({ host: GUARDED, defaults: { token } }).catalog.service.list();
    expect(await list(TOKEN)).toEqual(services);
    await expect(list('wrong')).rejects.toMatchObject({ statusCode: 403 });
  });

  it.skipIf(!HAS_PYTHON)('python3-consul lists the services', async () => {
    const listed = await runProgram([PYTHON, '-c', PYTHON_LIST, OPEN], { env: ENV });
    expect(listed).toMatchObject({ code: 0, stdout: 'db web\n' });
  });

  it.skipIf(CONSUL === undefined)('consul catalog lists the services and their nodes', async () => {
    expect(await consul('catalog', 'services')).toBe('db\nweb\n');
    expect(await catalogNodes()).toEqual(ALL);
  });

  it.skipIf(CONSUL === undefined)('consul kv get reads a setting, and needs the token', async () => {
    await reeve('setting', 'set', 'color', 'green');
    const get = (...flags: string[]) => consul('kv', 'get', `-http-addr=${GUARDED}:8500`, ...flags, 'color');
    await expect.poll(() => get(`-token=${TOKEN}`), POLL).toBe('green\n');
    expect(await get()).toContain('403');
  });
});

describe('after an agent is killed', () => {
  beforeAll(() => agents[2]!.kill('SIGKILL'));

  itFollows('drops the failed instance', [OPEN, GUARDED]);

  it.skipIf(CONSUL === undefined)('consul catalog lists the failed node until it is removed', async () => {
    expect(await catalogNodes()).toEqual(ALL);
    await reeve('force-leave', 'n3');
    await expect.poll(catalogNodes, POLL).toEqual([OPEN, GUARDED]);
  });
});
