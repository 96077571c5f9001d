/**
 * `npm run demo`: runs a cluster in under a minute. Three agents on loopback addresses, plus a real `serf` if
 * installed, form a cluster. Two recipes keep a hosts file and a load balancer configuration in sync, and DNS lists
 * the web servers. A rolling job deploys a release, an event is sent, one node is killed, and another leaves and
 * rejoins at a new address.
 * Exits with 0 if every expectation was met.
 */
import { Resolver } from 'node:dns/promises';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { agent, DemoProcesses, installed, output, streamed } from './demo/processes.ts';
import { Show } from './demo/show.ts';
import { digCommand, freeAddress, PORTS } from './lib/addresses.ts';
import { AGENT, buildIfStale, installIfNeeded, main } from './lib/project.ts';
import { textOf } from './lib/text-of.ts';

const ADDRESS = { alpha: '127.30.0.1', beta: '127.30.0.2', gamma: '127.30.0.3', delta: '127.30.0.4' };
type NodeName = keyof typeof ADDRESS;
const ALL_NODES = Object.keys(ADDRESS);
const NEW_ADDRESS = '127.30.0.5';
const SEED = ADDRESS.alpha;
/** Time for all nodes to synchronise their state: two push/pull intervals plus a margin. */
const HEALED_S = 40;

/** The part of the HAProxy configuration that an administrator writes. The recipe adds the backend. */
const HAPROXY = `defaults
    mode http
    timeout connect 2s
    timeout client 10s
    timeout server 10s

frontend main
    bind 127.30.0.1:8080
    default_backend web

`;

/** The script of the deploy job. The script fails if the load balancer still lists the host. */
const deployScript = (haproxy: string): string => `#!/bin/sh
if grep -q "server $SERF_SELF_NAME " '${haproxy}'; then
  echo 'this host still receives traffic'
  exit 1
fi
echo "installed $1"
`;

const rpc = (address: string): string => `${address}:7373`;

/** Creates the state that all parts of the demo share. */
async function prepare() {
  await installIfNeeded();
  await buildIfStale();
  const folder = mkdtempSync(join(tmpdir(), 'reeve-demo-'));
  const files = {
    hosts: join(folder, 'hosts'),
    haproxy: join(folder, 'haproxy.cfg'),
    reloads: join(folder, 'reloads'),
    reload: join(folder, 'reload.sh'),
    conf: join(folder, 'conf'),
    deploy: join(folder, 'deploy.sh'),
    notices: (name: string) => join(folder, `${name}.notices`),
  };
  writeFileSync(files.hosts, '127.0.0.1\tlocalhost\n');
  writeFileSync(files.haproxy, HAPROXY);
  writeFileSync(files.reload, `#!/bin/sh\necho reload >> '${files.reloads}'\n`);
  chmodSync(files.reload, 0o755);
  writeFileSync(files.deploy, deployScript(files.haproxy), { mode: 0o755 });
  process.env['PATH'] = `${process.env['PATH']}:/usr/sbin`;
  const [serf, haproxy] = await Promise.all([installed('serf', 'version'), installed('haproxy', '-v')]);
  const dns = await freeAddress(SEED, PORTS.dns);
  return { folder, dns, files, serf, haproxy, show: new Show(), cast: new DemoProcesses(folder) };
}

type Stage = Awaited<ReturnType<typeof prepare>>;

/** Returns the arguments that every demo node gets, whether it runs reeve or Serf. */
function nodeArgs({ files }: Stage, name: string, address: string, role: string): string[] {
  return [
    `-node=${name}`,
    `-bind=${address}`,
    `-rpc-addr=${rpc(address)}`,
    '-profile=local',
    `-tag=role=${role}`,
    `-event-handler=user:released=cat >> ${files.notices(name)}`,
    ...(address === SEED ? [] : [`-retry-join=${SEED}`, '-retry-interval=1s']),
  ];
}

function startReeve(stage: Stage, name: string, address: string, role: string, more: string[] = []): void {
  stage.show.command(
    `reeve run -node=${name} -bind=${address} -tag role=${role}${address === SEED ? '' : ` -join=${SEED}`}`,
  );
  const args = [...nodeArgs(stage, name, address, role), `-http-addr=${address}:7470`];
  stage.cast.start(name, process.execPath, [AGENT, 'run', ...args, ...more]);
}

/** Starts the agent of a web server, with a configuration that declares the deploy job and a health check. */
function startWithJob(stage: Stage, name: NodeName): void {
  const config = join(stage.folder, `${name}.json`);
  const deploy = { run: stage.files.deploy, drain: true, drain_wait: '100ms', signers: 'none' };
  // The demo runs no real web server, so its check always passes.
  const checks = { app: { run: 'true', interval: '1s' } };
  writeFileSync(config, JSON.stringify({ state_dir: join(stage.folder, name), checks, jobs: { deploy } }));
  startReeve(stage, name, ADDRESS[name], 'web', [`-config-file=${config}`]);
}

/** Installs a recipe for the first node before that node starts, as an administrator would on a new host. */
async function addRecipe({ show, files }: Stage, name: string, ...options: string[]): Promise<void> {
  show.command(`reeve recipe add ${name}`);
  const added = await output(process.execPath, [
    AGENT,
    'recipe',
    'add',
    name,
    `-config-dir=${files.conf}`,
    ...options,
  ]);
  const keeps = added.split('\n').find((line) => line.startsWith('The recipe manages'));
  show.output(keeps ?? added);
}

function startSerf(stage: Stage, name: string, address: string, role: string): void {
  stage.show.command(`serf agent -node=${name} -bind=${address} -tag role=${role} -join=${SEED}`);
  stage.cast.start(name, 'serf', ['agent', ...nodeArgs(stage, name, address, role)]);
}

/** True if `reeve members` at `address` lists exactly the expected members, given as NAME → status. */
async function membersAre(expected: Readonly<Record<string, string>>, address = SEED): Promise<boolean> {
  const listed = await agent(rpc(address), 'members', '-format=json');
  try {
    const members: { name: string; status: string }[] = JSON.parse(listed).members ?? [];
    const found = Object.fromEntries(members.map(({ name, status }) => [name, status]));
    const names = Object.keys(expected);
    return names.length === members.length && names.every((name) => found[name] === expected[name]);
  } catch {
    return false;
  }
}

/** Extracts member names: the last column of a hosts file, or the second word of HAProxy's `server` lines. */
const namesIn = {
  hosts: (text: string) =>
    text
      .split('\n')
      .filter((line) => line.includes('\t'))
      .map((line) => line.split('\t')[1]),
  haproxy: (text: string) => [...text.matchAll(/^\s*server (\S+)/gm)].map(([, name]) => name),
};

function lists(stage: Stage, file: keyof typeof namesIn, ...names: string[]): () => boolean {
  return () => {
    const found = new Set(namesIn[file](textOf(stage.files[file])));
    found.delete('localhost');
    return found.size === names.length && names.every((name) => found.has(name));
  };
}

async function showMembers({ show }: Stage): Promise<void> {
  show.command(`reeve members -rpc-addr=${rpc(SEED)}`);
  show.output(await agent(rpc(SEED), 'members'));
}

/** Looks up the web service at the first node's DNS server, and expects the addresses of the named nodes. */
async function lookUpWeb({ show, dns }: Stage, ...names: NodeName[]): Promise<void> {
  if (dns === 'none')
    return show.line('   The DNS lookup is skipped, because no port is free for the DNS server.');
  const resolver = new Resolver({ timeout: 1_000, tries: 1 });
  resolver.setServers([dns]);
  const lookUp = async () => (await resolver.resolve4('web.service.reeve').catch(() => [])).sort().join('\n');
  const expected = names.map((name) => ADDRESS[name]).join('\n');
  await show.expect(`DNS lists ${names.join(', ')} as web`, 20, async () => (await lookUp()) === expected);
  show.command(digCommand(dns, 'web.service.reeve'));
  show.output(await lookUp());
}

async function forming(stage: Stage): Promise<void> {
  const { show, files, haproxy } = stage;
  show.section('A cluster forms: one load balancer and two web servers');
  show.follow(files.hosts, 'hosts');
  show.follow(files.haproxy, 'haproxy.cfg');
  await addRecipe(stage, 'hosts', `-target=${files.hosts}`);
  // The demo removes two of the three servers. By default, the recipe's guard would block that change.
  const check = haproxy ? [] : ['-set', 'check=true'];
  // The demo runs no real web server, so the balancer's probes would fail the deploy.
  const own = ['-set', 'max_removed=2', '-set', 'probe=off', '-set', `reload=${files.reload}`, ...check];
  await addRecipe(stage, 'haproxy', `-target=${files.haproxy}`, ...own);
  // The recipe delays updates randomly, so that several load balancers do not reload at once. The demo needs no delay.
  const recipe = join(files.conf, 'haproxy.json');
  writeFileSync(recipe, textOf(recipe).replace(/"splay": "\w+"/, '"splay": "0s"'));
  startReeve(stage, 'alpha', ADDRESS.alpha, 'lb', [
    `-config-dir=${files.conf}`,
    `-state-dir=${join(stage.folder, 'alpha')}`,
    `-dns-addr=${stage.dns}`,
  ]);
  startWithJob(stage, 'beta');
  startWithJob(stage, 'gamma');
  show.line(`   To see it in a browser meanwhile: http://${SEED}:7470/`);
  await show.expect('haproxy.cfg lists both web servers', HEALED_S, lists(stage, 'haproxy', 'beta', 'gamma'));
}

/**
 * Runs the rolling deploy before the fourth node joins. That node may be a Serf agent, which cannot confirm a drain and
 * would therefore add a fixed wait.
 */
async function deploying({ show }: Stage): Promise<void> {
  show.section('A rolling deploy drains one web server at a time');
  const args = ['-tag', 'role=web', '-watch-time=1s', 'deploy', 'v42'];
  show.command(`reeve job run ${args.join(' ')}`);
  const command = [AGENT, 'job', 'run', `-rpc-addr=${rpc(SEED)}`, ...args];
  const printed = await streamed(process.execPath, command, (line) => show.output(line));
  await show.expect(
    'each web server deploys while it gets no traffic',
    0,
    () => /^installed v42$.*: 2 succeeded$/ms.test(printed) && !printed.includes('Warning:'),
  );
}

async function joining(stage: Stage): Promise<void> {
  const { show, serf } = stage;
  show.section(serf ? 'A real Serf agent joins' : 'A fourth agent joins');
  if (serf) startSerf(stage, 'delta', ADDRESS.delta, 'web');
  else startReeve(stage, 'delta', ADDRESS.delta, 'web');
  const alive = Object.fromEntries(ALL_NODES.map((name) => [name, 'alive']));
  // Gossip can miss an update in so small a cluster; the next push/pull delivers the missed update.
  await show.expect(`${ALL_NODES.length} members, all alive in every member list`, HEALED_S, async () => {
    const views = await Promise.all(Object.values(ADDRESS).map((address) => membersAre(alive, address)));
    return views.every(Boolean);
  });
  await show.expect('the hosts file lists every member', 15, lists(stage, 'hosts', ...ALL_NODES));
  await show.expect(
    'haproxy.cfg lists every web server',
    20,
    lists(stage, 'haproxy', 'beta', 'gamma', 'delta'),
  );
  await showMembers(stage);
  await lookUpWeb(stage, 'beta', 'gamma', 'delta');
}

async function eventsStep(stage: Stage): Promise<void> {
  const { show, files } = stage;
  show.section('One event reaches every node, once');
  show.command(`reeve event -rpc-addr=${rpc(ADDRESS.beta)} released v42`);
  show.output(await agent(rpc(ADDRESS.beta), 'event', 'released', 'v42'));
  await Promise.all(
    ALL_NODES.map((name) =>
      show.expect(
        `the event handler of ${name} runs, with v42`,
        HEALED_S,
        () => textOf(files.notices(name)) === 'v42\n',
      ),
    ),
  );
}

async function killing(stage: Stage): Promise<void> {
  const { show, cast } = stage;
  show.section('One node is killed');
  show.command('kill -9 gamma');
  await cast.end('gamma', 'SIGKILL');
  const failed = {
    alpha: 'alive',
    beta: 'alive',
    gamma: 'failed',
    delta: 'alive',
  };
  await show.expect('gamma is seen as failed', 20, () => membersAre(failed));
  await show.expect('haproxy.cfg drops gamma', 20, lists(stage, 'haproxy', 'beta', 'delta'));
  await lookUpWeb(stage, 'beta', 'delta');
  await show.expect(
    'the hosts file keeps gamma: it may come back',
    3,
    lists(stage, 'hosts', 'alpha', 'beta', 'gamma', 'delta'),
  );
}

async function leaving(stage: Stage): Promise<void> {
  const { show, cast } = stage;
  show.section('One node leaves');
  show.command(`reeve leave -rpc-addr=${rpc(ADDRESS.beta)}`);
  show.output(await agent(rpc(ADDRESS.beta), 'leave'));
  const left = {
    alpha: 'alive',
    beta: 'left',
    gamma: 'failed',
    delta: 'alive',
  };
  await show.expect('beta is seen as left', 8, () => membersAre(left));
  await show.expect('its process has exited', 5, () => !cast.isRunning('beta'));
  await show.expect('the hosts file drops beta', 15, lists(stage, 'hosts', 'alpha', 'gamma', 'delta'));
  await show.expect('haproxy.cfg drops beta', 20, lists(stage, 'haproxy', 'delta'));
  await showMembers(stage);
}

async function returning(stage: Stage): Promise<void> {
  const { show, files } = stage;
  show.section('The node rejoins at another address');
  startReeve(stage, 'beta', NEW_ADDRESS, 'web');
  // The name of a member that left can be reused immediately. A failed member's name is free after 30 seconds.
  await show.expect('haproxy.cfg lists beta at its new address', 20, () =>
    textOf(files.haproxy).includes(`server beta ${NEW_ADDRESS}:`),
  );
  await show.expect(
    'the hosts file has one line for beta',
    8,
    () =>
      textOf(files.hosts)
        .split('\n')
        .filter((line) => line.endsWith('\tbeta'))
        .join() === `${NEW_ADDRESS}\tbeta`,
  );
  if (!stage.serf) return;
  show.command(`serf members -rpc-addr=${rpc(ADDRESS.delta)}`);
  show.output(await output('serf', ['members', `-rpc-addr=${rpc(ADDRESS.delta)}`]));
  await show.expect('the real serf lists the same members', HEALED_S, async () => {
    const listed = await output('serf', ['members', `-rpc-addr=${rpc(ADDRESS.delta)}`]);
    const seen = (name: string, address: string, status: string): boolean =>
      new RegExp(`^${name}\\s+${address}:7946\\s+${status}\\b`, 'm').test(listed);
    return (
      seen('alpha', ADDRESS.alpha, 'alive') &&
      seen('beta', NEW_ADDRESS, 'alive') &&
      seen('gamma', ADDRESS.gamma, 'failed')
    );
  });
}

/** Prints each expectation with its result and duration. Returns the exit code. */
function summarise({ show, cast, files, serf, haproxy }: Stage): number {
  const failed = show.results.filter(({ met }) => !met);
  show.section('Summary');
  const width = Math.max(...show.results.map(({ title }) => title.length));
  for (const { title, met, seconds } of show.results) {
    show.line(`   ${met ? 'ok  ' : 'FAIL'} ${title.padEnd(width)}  ${seconds.toFixed(1).padStart(5)} s`);
  }
  const reloads = textOf(files.reloads).split('\n').length - 1;
  show.line();
  show.line(
    `   The load balancer's configuration was ${haproxy ? 'checked by haproxy and ' : ''}reloaded ${reloads} times.`,
  );
  if (!serf)
    show.line('   No real serf took part: none is installed here (on Debian: apt-get install serf).');
  show.line(
    `   ${show.results.length - failed.length} of ${show.results.length} expectations met in ${show.seconds().toFixed(0)} s.`,
  );
  if (failed.length === 0) return 0;
  for (const name of ALL_NODES) {
    show.section(`The last lines of ${name}`);
    show.output(cast.lastWords(name));
  }
  return 1;
}

await main(async () => {
  if (process.platform !== 'linux') {
    throw new Error(
      "The demo requires Linux, because its agents use several loopback addresses. To try a cluster on this system, run 'npm start' in two terminals.",
    );
  }
  const stage = await prepare();
  const interrupted = new Promise<number>((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => resolve(130));
  });
  const play = async () => {
    await forming(stage);
    await deploying(stage);
    await joining(stage);
    await eventsStep(stage);
    await killing(stage);
    await leaving(stage);
    await returning(stage);
    await stage.show.expect('no event handler has run twice', 0, () =>
      ALL_NODES.every((name) => textOf(stage.files.notices(name)) === 'v42\n'),
    );
    return summarise(stage);
  };
  try {
    return await Promise.race([play(), interrupted]);
  } finally {
    stage.show.close();
    await stage.cast.endAll();
    rmSync(stage.folder, { recursive: true, force: true });
    // Exit explicitly, because an interrupted demo is still waiting for an expectation that can no longer be met.
    process.nextTick(() => setImmediate(() => process.exit()));
  }
});
