import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { RpcClient } from '../../src/servers/rpc/client/client.ts';
import { waitFor } from '../interop/helpers.ts';
import { folderOfTest } from '../support/folder.ts';
import { type HostNetwork, NO_NAMESPACES, namespaceNetwork } from '../support/host/network.ts';

/** Guards when the network really breaks: six hosts in namespaces, one of them with a renderer and a handler per guard. */

const ROOT = join(import.meta.dirname, '../..');
const AGENT = join(ROOT, 'dist/bin/agent.js');
const WATCH = 'watch';
const HOSTS = [WATCH, 'w1', 'w2', 'w3', 'w4', 'w5'];
const GUARDS = {
  removed: { max_removed: 2 },
  quorum: { require_quorum: '60%' },
  few: { min_members: 4 },
  isolated: { hold_when_isolated: true, settle: '1s' },
} as const;
type Name = keyof typeof GUARDS;
const NAMES = Object.keys(GUARDS) as Name[];
const ALL = `${[...HOSTS].sort().join('\n')}\n`;

const describeWithNamespaces = NO_NAMESPACES === undefined ? describe : describe.skip;
if (NO_NAMESPACES !== undefined)
  console.warn(`Skipped: guards under a partition, for no namespaces: ${NO_NAMESPACES}`);

beforeAll(() => {
  execFileSync(process.execPath, [join(ROOT, 'scripts/build.mjs'), '--if-stale'], { stdio: 'pipe' });
}, 120_000);

let folder = '';
let net: HostNetwork | undefined;
const running = new Map<string, ChildProcess>();
beforeEach(() => {
  folder = folderOfTest();
});
afterEach(async () => {
  await Promise.all([...running.keys()].map(killed));
  net?.close();
});

async function killed(host: string): Promise<void> {
  const child = running.get(host);
  running.delete(host);
  if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
  const gone = new Promise((resolve) => child.once('close', resolve));
  child.kill('SIGKILL');
  await gone;
}

const socketOf = (host: string): string => join(folder, `${host}.sock`);
const target = (name: Name): string => join(folder, name);
const text = (name: Name): string => readFileSync(target(name), 'utf8');
const log = (): string => readFileSync(join(folder, `${WATCH}.log`), 'utf8');

/** What the watching host keeps: a file for each guard, and a handler that writes one too. */
function watching(): object {
  const template = join(folder, 'names.liquid');
  writeFileSync(template, '{% for m in members %}\n{{ m.name }}\n{% endfor %}\n');
  // After the partition, `max` is how long a hold waits for the next member to return.
  const wait = { min: '100ms', max: '10s' };
  const renderers = Object.fromEntries(
    NAMES.map((name) => [
      name,
      { template, target: target(name), guards: GUARDS[name], wait, fields: { name: 'word' } },
    ]),
  );
  const count = `cat >> ${join(folder, 'runs')}`;
  const handlers = { counter: { kind: 'state', run: count, guards: GUARDS.quorum, wait } };
  return { renderers, handlers, state_dir: join(folder, 'state') };
}

function start(at: HostNetwork, host: string): void {
  const others = HOSTS.filter((one) => one !== host).map((one) => at.address(one));
  const config = { retry_join: others, retry_interval: '1s', ...(host === WATCH ? watching() : {}) };
  const file = join(folder, `${host}.json`);
  writeFileSync(file, JSON.stringify(config));
  const ip = at.address(host);
  const words = [`-node=${host}`, `-bind=${ip}`, `-rpc-addr=${ip}:7373`, `-rpc-socket=${socketOf(host)}`];
  const [program = '', ...args] = [...at.enter(host), process.execPath, AGENT, 'run', ...words];
  const child = spawn(program, [...args, '-profile=local', `-config-file=${file}`], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const keep = (chunk: Buffer): void => writeFileSync(join(folder, `${host}.log`), chunk, { flag: 'a' });
  child.stdout.on('data', keep);
  child.stderr.on('data', keep);
  running.set(host, child);
}

async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  await waitFor(what, holds, 45_000).catch((error: Error) => {
    throw new Error(`${error.message}\n${log().slice(-4_000)}`, { cause: error });
  });
}

/** The guards that hold now, by renderer. */
async function held(): Promise<Record<string, string>> {
  await using client = await RpcClient.connect({ address: { path: socketOf(WATCH) } });
  const records = await client.renderers();
  return Object.fromEntries(
    records.map(({ name, holds }) => [name, holds.map(({ guard }) => guard).join(' ')]),
  );
}

const ask = (...words: readonly string[]): string =>
  execFileSync(process.execPath, [AGENT, ...words, `-rpc-addr=unix:${socketOf(WATCH)}`], {
    encoding: 'utf8',
    stdio: 'pipe',
  });

/** Whoever looks at log, lists, statistics or counters sees what holds. */
async function expectLoud(): Promise<void> {
  // The counts include w1 if it is suspected at that moment.
  await expect
    .poll(log)
    .toMatch(
      /\[WARN\] agent: renderer 'removed' is on hold and still lists [\w, ]+: max_removed: [345] of 6 members/,
    );
  await expect
    .poll(log)
    .toMatch(
      /\[WARN\] agent: Handler 'counter' is held back and still lists [\w, ]+ \(require_quorum: [123] of the 6 recently seen members/,
    );
  expect(ask('render', '-list')).toContain('min_members');
  expect(ask('handlers', 'list')).toContain('require_quorum');
  expect(ask('info')).toMatch(/max_removed: [345] of 6 members/);
  running.get(WATCH)?.kill('SIGUSR1');
  await until('counters are dumped', () => /render:held:require_quorum: [1-9]/.test(log()));
}

describeWithNamespaces('guards in a partition', () => {
  it('guards hold only the affected changes during a partition, also across a restart, and release them when it heals', async () => {
    const at = await namespaceNetwork(HOSTS);
    net = at;
    for (const host of HOSTS) start(at, host);
    await until('every file lists all', () =>
      NAMES.every((name) => existsSync(target(name)) && text(name) === ALL),
    );
    const written = (): number[] => NAMES.map((name) => statSync(target(name)).mtimeMs);
    const before = written();

    // Two of six on this side: there is company, and no majority.
    at.cut([WATCH, 'w1'], 'everything');
    await until('three files are held', async () => {
      const { removed, quorum, few } = await held();
      return removed === 'max_removed' && quorum === 'require_quorum' && few === 'min_members';
    });
    await until('the handler is held too', () => ask('handlers', 'list').includes('require_quorum'));
    await until('the one with company follows', () => text('isolated') === 'w1\nwatch\n');
    await expectLoud();
    expect(NAMES.slice(0, 2).map(text)).toEqual([ALL, ALL]);
    expect(written().slice(0, 2)).toEqual(before.slice(0, 2));

    // Approval is for one write of one file.
    ask('handlers', 'approve', 'few');
    await until('the approved one is written', () => text('few') === 'w1\nwatch\n');
    expect(() => ask('handlers', 'approve', 'few')).toThrow();
    expect([text('removed'), text('quorum')]).toEqual([ALL, ALL]);

    // Now alone, and started anew: what it sees is itself, and no settle time makes that a cluster.
    at.link(WATCH, false);
    await killed(WATCH);
    start(at, WATCH);
    await until('all are held', async () => Object.values(await held()).every((guards) => guards !== ''));
    await until('the settle time is over', async () => (await held())['isolated'] === 'hold_when_isolated');
    expect(await held()).toMatchObject({
      removed: 'settle',
      quorum: 'settle',
      few: 'settle',
      isolated: 'hold_when_isolated',
    });
    expect(NAMES.map(text)).toEqual([ALL, ALL, 'w1\nwatch\n', 'w1\nwatch\n']);

    // Heal first: a retried join that reaches only w1 would succeed, and the others would not be tried again.
    at.heal();
    at.link(WATCH, true);
    await until('every file lists all again', () => NAMES.every((name) => text(name) === ALL));
    await until('nothing is held', async () => Object.values(await held()).every((guards) => guards === ''));
    expect(written().slice(0, 2)).toEqual(before.slice(0, 2));
  }, 150_000);
});
