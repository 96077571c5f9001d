import { type ChildProcess, execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { RpcClient } from '../../../src/index.ts';
import { kill, reeveOutput, spawnReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { churn } from '../../support/render-churn.ts';
import { until } from '../../support/until.ts';

/** `/etc/hosts` kept by agents: hosts with an `/etc` of their own, and agents that are killed while they write. */

/** More of both in `npm run bench -- render`. */
const REWRITES = Number(process.env['REEVE_RENDER_REWRITES'] ?? 24);
const KILLS = Math.max(4, Math.round(REWRITES / 8));
/** A kill costs a start of the agent, on a machine that does other things as well. */
const CHURN_MS = 60_000 + REWRITES * 1_000;

const canMount = spawnSync('unshare', ['--mount', 'mount', '--bind', '/tmp', '/tmp']).status === 0;
const describeWithMounts = canMount ? describe : describe.skip;
if (!canMount) console.warn('Skipped: e2e of /etc/hosts, for this user may not mount.');

let folder = '';
beforeEach(() => {
  folder = folderOfTest();
});
afterEach(stopAll);

/** What stands in each hosts file before, is not ours, and stays. */
const FOREIGN = '127.0.0.1 localhost\n# theirs\n203.0.113.9 printer\n';

interface Host {
  readonly name: string;
  readonly ip: string;
  readonly agent: ChildProcess;
  readonly etc: string;
}

/** A host: a mount namespace with a copy of `/etc`, and an agent in it that keeps the hosts file. */
function host(name: string, ip: string, join_: string | undefined): Host {
  const etc = join(folder, `etc-${ip}`);
  execFileSync('cp', ['-a', '/etc', etc]);
  // Names are looked up in the file alone, so that nobody's name server is asked.
  writeFileSync(join(etc, 'nsswitch.conf'), 'hosts: files\n');
  rmSync(join(etc, 'hosts'), { force: true });
  writeFileSync(join(etc, 'hosts'), FOREIGN);
  chmodSync(join(etc, 'hosts'), 0o604);
  const config = join(folder, `${name}.json`);
  // A member that failed may come back elsewhere at once.
  writeFileSync(config, JSON.stringify({ dead_node_reclaim_time: '1ms' }));
  const words = ['run', `-node=${name}`, `-bind=${ip}`, `-rpc-addr=${ip}:7373`, '-profile=local'];
  const more = [
    `-config-file=${config}`,
    `-config-dir=${join(folder, 'recipe')}`,
    ...(join_ === undefined ? [] : [`-retry-join=${join_}`, '-retry-interval=1s']),
  ];
  const script = `mount --bind ${etc} /etc && exec "$@"`;
  const within = ['unshare', '--mount', 'sh', '-c', script, 'sh'];
  const agent = spawnReeve([...words, ...more], { within, env: { XDG_RUNTIME_DIR: folder } });
  return { name, ip, agent, etc };
}

/** What `getent hosts NAME` says on a host. */
function lookUp(at: Host, name: string): string | undefined {
  const found = spawnSync('nsenter', [`--mount=/proc/${at.agent.pid}/ns/mnt`, 'getent', 'hosts', name], {
    encoding: 'utf8',
  });
  return found.status === 0 ? found.stdout.trim().split(/\s+/)[0] : undefined;
}

/** Waits until every host resolves every name to the wanted address. */
async function untilAll(
  hosts: readonly Host[],
  wanted: ReadonlyMap<string, string | undefined>,
): Promise<void> {
  await expect.poll(() => wrongNames(hosts, wanted), { timeout: 40_000, interval: 100 }).toEqual([]);
}

function wrongNames(hosts: readonly Host[], wanted: ReadonlyMap<string, string | undefined>): string[] {
  return hosts.flatMap((at) =>
    [...wanted].filter(([name, ip]) => lookUp(at, name) !== ip).map(([name]) => `${name} on ${at.name}`),
  );
}

/** Waits until the host has rendered its file from a view in which the member has failed. */
async function renderedWithFailed(at: Host, member: string): Promise<void> {
  await using client = await RpcClient.connect({ address: { host: at.ip, port: 7373 } });
  await until(`${at.name} to see ${member} as failed`, async () =>
    (await client.members()).some(({ name, status }) => name === member && status === 'failed'),
  );
  expect((await client.runRenderer('hosts')).attempt).toMatchObject({ outcome: 'unchanged' });
}

describeWithMounts('/etc/hosts on four hosts', () => {
  it('resolves every member on each of them with the recipe: after joins, a kill, a move and a leave', async () => {
    const recipe = ['recipe', 'add', `-config-dir=${join(folder, 'recipe')}`, 'hosts'];
    reeveOutput(recipe);
    const a = host('a', '127.110.1.1', undefined);
    const b = host('b', '127.110.1.2', a.ip);
    const c = host('c', '127.110.1.3', a.ip);
    const all = new Map<string, string | undefined>([a, b, c].map(({ name, ip }) => [name, ip]));
    await untilAll([a, b, c], all);

    const d = host('d', '127.110.1.4', b.ip);
    all.set('d', d.ip);
    await untilAll([a, b, c, d], all);

    // A member that failed keeps its name; it comes back elsewhere.
    await kill(d.agent);
    await Promise.all([a, b, c].map((at) => renderedWithFailed(at, 'd')));
    expect(wrongNames([a, b, c], all)).toEqual([]);
    const moved = host('d', '127.110.1.5', a.ip);
    all.set('d', moved.ip);
    await untilAll([a, b, c, moved], all);

    moved.agent.kill('SIGINT');
    all.set('d', undefined);
    await untilAll([a, b, c], all);
    const block = `# BEGIN reeve hosts\n${a.ip}\ta\n${b.ip}\tb\n${c.ip}\tc\n# END reeve hosts\n`;
    for (const { name, etc } of [a, b, c]) {
      const file = join(etc, 'hosts');
      expect([name, readFileSync(file, 'utf8')]).toEqual([name, `${FOREIGN}${block}`]);
      expect(statSync(file).mode & 0o777).toBe(0o604);
      // The temporary files of a write are removed after the target has changed.
      const temporary = (): string[] => readdirSync(etc).filter((one) => one.startsWith('.hosts'));
      await expect.poll(temporary, { timeout: 15_000 }).toEqual([]);
    }
  }, 180_000);
});

describe('an agent that is killed while it rewrites a file', () => {
  it(
    'leaves it whole each time: never partial, never empty, with foreign lines and mode',
    async () => {
      const report = await churn({
        rewrites: REWRITES,
        kills: KILLS,
        address: '127.110.2.1',
        inPlace: false,
      });
      console.info('  by renaming:', JSON.stringify(report));
      expect(report.problems).toEqual([]);
      expect(report).toMatchObject({ rewrites: REWRITES, kills: KILLS, torn: 0 });
    },
    CHURN_MS,
  );

  (canMount ? it : it.skip)(
    'that is a mount: the next start completes or undoes the write',
    async () => {
      const report = await churn({ rewrites: REWRITES, kills: KILLS, address: '127.110.2.2', inPlace: true });
      console.info('  in place:', JSON.stringify(report));
      expect(report.problems).toEqual([]);
      expect(report).toMatchObject({ rewrites: REWRITES, kills: KILLS });
    },
    CHURN_MS,
  );
});
