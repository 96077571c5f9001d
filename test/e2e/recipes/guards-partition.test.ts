import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import { kill, type Running, reeveOutput, spawnReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { type HostNetwork, NO_NAMESPACES, namespaceNetwork } from '../../support/host/network.ts';
import { until } from '../../support/until.ts';

/** Guards when the network really breaks: six hosts in namespaces, one of them with a renderer and a handler per guard. */

const WATCH = 'watch';
const HOSTS = [WATCH, 'w1', 'w2', 'w3', 'w4', 'w5'];
/** Each renderer has only the guard under test, without the default quorum. */
const NO_QUORUM = { require_quorum: '0%' };
const GUARDS = {
  removed: { ...NO_QUORUM, max_removed: 2 },
  quorum: { require_quorum: '60%' },
  few: { ...NO_QUORUM, min_members: 4 },
  isolated: { ...NO_QUORUM, hold_when_isolated: true, settle: '1s' },
} as const;
type Name = keyof typeof GUARDS;
const NAMES = Object.keys(GUARDS) as Name[];
const ALL = `${[...HOSTS].sort().join('\n')}\n`;

const describeWithNamespaces = NO_NAMESPACES === undefined ? describe : describe.skip;
if (NO_NAMESPACES !== undefined)
  console.warn(`Skipped: guards under a partition, for no namespaces: ${NO_NAMESPACES}`);

let folder = '';
let net: HostNetwork | undefined;
const running = new Map<string, Running>();
beforeEach(() => {
  folder = folderOfTest();
});
afterEach(async () => {
  await stopAll();
  net?.close();
});

const socketOf = (host: string): string => join(folder, `${host}.sock`);
const target = (name: Name): string => join(folder, name);
const text = (name: Name): string => readFileSync(target(name), 'utf8');
const log = (): string => running.get(WATCH)?.output() ?? '';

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
  const args = ['run', ...words, '-profile=local', `-config-file=${file}`];
  running.set(host, spawnReeve(args, { within: at.enter(host) }));
}

const WAIT = { limitMs: 45_000, context: () => log().slice(-4_000) };

/** The guards that hold now, by renderer. */
async function held(): Promise<Record<string, string>> {
  await using client = await RpcClient.connect({ address: { path: socketOf(WATCH) } });
  const records = await client.renderers();
  return Object.fromEntries(
    records.map(({ name, holds }) => [name, holds.map(({ guard }) => guard).join(' ')]),
  );
}

const ask = (...words: readonly string[]): string =>
  reeveOutput([...words, `-rpc-addr=unix:${socketOf(WATCH)}`]);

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
  await until('counters are dumped', () => /render:held:require_quorum: [1-9]/.test(log()), WAIT);
}

describeWithNamespaces('guards in a partition', () => {
  it('guards hold only the affected changes during a partition, also across a restart, and release them when it heals', async () => {
    const at = await namespaceNetwork(HOSTS);
    net = at;
    for (const host of HOSTS) start(at, host);
    await until(
      'every file lists all',
      () => NAMES.every((name) => existsSync(target(name)) && text(name) === ALL),
      WAIT,
    );
    const written = (): number[] => NAMES.map((name) => statSync(target(name)).mtimeMs);
    const before = written();

    // Two of six on this side: there is company, and no majority.
    at.cut([WATCH, 'w1'], 'everything');
    await until(
      'three files are held',
      async () => {
        const { removed, quorum, few } = await held();
        return removed === 'max_removed' && quorum === 'require_quorum' && few === 'min_members';
      },
      WAIT,
    );
    await until('the handler is held too', () => ask('handlers', 'list').includes('require_quorum'), WAIT);
    await until('the one with company follows', () => text('isolated') === 'w1\nwatch\n', WAIT);
    await expectLoud();
    expect(NAMES.slice(0, 2).map(text)).toEqual([ALL, ALL]);
    expect(written().slice(0, 2)).toEqual(before.slice(0, 2));

    // Approval is for one write of one file.
    ask('handlers', 'approve', 'few');
    await until('the approved one is written', () => text('few') === 'w1\nwatch\n', WAIT);
    expect(() => ask('handlers', 'approve', 'few')).toThrow();
    expect([text('removed'), text('quorum')]).toEqual([ALL, ALL]);

    // Now alone, and started anew: what it sees is itself, and no settle time makes that a cluster.
    at.link(WATCH, false);
    await kill(running.get(WATCH));
    start(at, WATCH);
    await until(
      'all are held',
      async () => Object.values(await held()).every((guards) => guards !== ''),
      WAIT,
    );
    await until(
      'the settle time is over',
      async () => (await held())['isolated'] === 'hold_when_isolated',
      WAIT,
    );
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
    await until('every file lists all again', () => NAMES.every((name) => text(name) === ALL), WAIT);
    await until(
      'nothing is held',
      async () => Object.values(await held()).every((guards) => guards === ''),
      WAIT,
    );
    expect(written().slice(0, 2)).toEqual(before.slice(0, 2));
  }, 150_000);
});
