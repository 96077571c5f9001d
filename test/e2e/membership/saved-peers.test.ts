import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { type Daemon, LAN, reeveOutput, startReeve, stopAll, waitForMember } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

const health = async (agent: Daemon): Promise<string> => (await agent.cli(['health'])).stdout;

async function pair(group: number, flags: Readonly<Record<string, string[]>> = {}) {
  const folder = folderOfTest();
  const start = (name: string, host: number) =>
    startReeve({
      name,
      ip: `127.139.${group}.${host}`,
      args: [LAN, `-state-dir=${join(folder, name)}`, ...(flags[name] ?? [])],
    });
  const [a, b] = await Promise.all([start('a', 1), start('b', 2)]);
  await b.cli(['join', a.ip]);
  await waitForMember(a, 'b', 'alive');
  return { folder, start, a, b };
}

describe('an agent with a state directory', () => {
  it('is not OK without its peers after a stop, rejoins them, and forgets them after `reeve leave`', async () => {
    const { start, a, b } = await pair(71);
    await b.stop();
    await a.stop();
    const seed = await start('a', 1);
    expect(await health(seed)).toMatch(/looking for b.*reeve force-leave b/s);
    await seed.cli(['event', 'missed']);
    const moved = await start('b', 3);
    await waitForMember(seed, 'b', 'alive');
    await seed.cli(['event', 'later']);
    await until('the later event', () => moved.logs().includes('user-event: later'));
    expect(moved.logs()).not.toContain('user-event: missed');

    expect((await moved.cli(['leave'])).code).toBe(0);
    await moved.gone;
    await seed.stop();
    const [stayed, left] = await Promise.all([start('a', 1), start('b', 3)]);
    expect(await health(stayed)).toMatch(/^OK/);
    expect(await health(left)).toMatch(/^WARNING: this node has left its cluster/);
    for (const agent of [stayed, left]) expect(agent.logs()).not.toContain('re-join to');
  });

  it('is OK after a restart without its peers if they were ephemeral', async () => {
    const config = join(folderOfTest(), 'ephemeral.json');
    writeFileSync(config, '{"ephemeral": true}');
    const { start, a, b } = await pair(73, { b: [`-config-file=${config}`] });
    await a.stop();
    await b.stop();
    expect(await health(await start('a', 1))).toMatch(/^OK/);
  });

  it('reports a member that stays down after a power cut in its metrics', async () => {
    const http = '127.139.75.1:7380';
    const { folder, start, a, b } = await pair(75, { a: [`-http-addr=${http}`] });
    const file = join(folder, 'a', 'peers.json');
    await until('the saved roster', () => existsSync(file) && readFileSync(file, 'utf8').includes('"meta"'));
    for (const agent of [a, b]) agent.kill('SIGKILL');
    await Promise.all([a.gone, b.gone]);
    const alone = await start('a', 1);
    await until('the HTTP server', () => alone.logs().includes('HTTP server listening'));
    expect(await (await fetch(`http://${http}/metrics`)).text()).toContain(
      'reeve_failed_member{member="b"} 1',
    );
  });

  it('stays in the hosts file after a stop, until a force-leave', async () => {
    const folder = folderOfTest();
    const [config, hosts] = [join(folder, 'config'), join(folder, 'hosts')];
    mkdirSync(config);
    writeFileSync(hosts, '');
    reeveOutput(['recipe', 'add', 'hosts', `-config-dir=${config}`, `-target=${hosts}`]);
    const { start, a, b } = await pair(74, { a: [`-config-dir=${config}`] });
    const lists = ({ ip }: Daemon) => readFileSync(hosts, 'utf8').includes(ip);
    await b.stop();
    await waitForMember(a, 'b', 'left');
    const c = await start('c', 3);
    await c.cli(['join', a.ip]);
    await until('a render after the stop', () => lists(c));
    expect(lists(b)).toBe(true);
    await a.cli(['force-leave', 'b']);
    await until('the removal of the name', () => !lists(b));
  });

  it('does not pass its cluster to a clone, and is OK again after a force-leave of the missing peer', async () => {
    const { folder, start, a, b } = await pair(72);
    await b.stop();
    a.kill('SIGTERM');
    await a.gone;
    cpSync(join(folder, 'a'), join(folder, 'clone'), { recursive: true });
    const [clone, alone] = await Promise.all([start('clone', 3), start('b', 2)]);
    expect(await health(clone)).toMatch(/^WARNING.*belonged to a/);
    expect(clone.logs()).not.toContain('re-join to');
    expect(await health(alone)).toContain('looking for a');
    expect(await alone.cli(['force-leave', 'a'])).toMatchObject({ code: 0, stderr: '' });
    expect(await health(alone)).toMatch(/^OK/);
  });
});
