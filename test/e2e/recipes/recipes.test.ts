import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { reeveCli, startReeve, startSerf, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { describeWithSerf } from '../../support/interop.ts';
import { until } from '../../support/until.ts';

/** Installs recipes as an operator would, and checks that their files stay in sync with a real cluster. */

let folder = '';
const at = (name: string): string => join(folder, name);
const text = (name: string): string => readFileSync(at(name), 'utf8');

beforeEach(() => {
  folder = folderOfTest();
});

afterEach(async () => {
  await stopAll();
});

/** Runs `reeve recipe …`, and returns the command that it suggests as the next step. */
async function recipe(...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await reeveCli(['recipe', ...words, '-config-dir', at('conf'), '--json']);
  const warning = words[1] === 'nginx' ? expect.stringContaining('no running nginx') : '';
  expect([code, stderr]).toEqual([0, warning]);
  return (JSON.parse(stdout) as { next: string }).next;
}

const shows = (name: string, content: string): Promise<unknown> =>
  until(`${name} to be as it should`, () => text(name) === content, 30_000).catch((error: unknown) => {
    throw new Error(`${name} is:\n${text(name)}`, { cause: error });
  });

describeWithSerf('recipes in a cluster with a Serf agent', () => {
  it('keep a failed member in hosts but remove it from nginx, and can be added and removed at run time', async () => {
    writeFileSync(at('hosts'), '127.0.0.1\tlocalhost\n');
    const start = await recipe('add', 'hosts', '-target', at('hosts'));
    expect(start).toBe(`reeve run -config-dir=${at('conf')}`);
    const ours = await startReeve({ name: 'me', ip: '127.85.1.1', args: [`-config-dir=${at('conf')}`] });
    const args = ['-join=127.85.1.1', '-tag', 'role=web'];
    const serf = await startSerf({ name: 'web1', ip: '127.85.1.2', args });
    const block = '# BEGIN reeve hosts\n127.85.1.1\tme\n127.85.1.2\tweb1\n# END reeve hosts\n';
    await shows('hosts', `127.0.0.1\tlocalhost\n${block}`);

    // `recipe add` finds the agent that uses this directory, so the suggested command runs without editing.
    await recipe('add', 'ssh', '-target', at('ssh.conf'), '-set', 'check=true');
    const reload = await recipe('add', 'nginx', '-target', at('upstream'), '-set', 'reload=true');
    expect(reload).toBe(`kill -HUP ${ours.pid}`);
    writeFileSync(at('conf/nginx.sh'), '#!/bin/sh\n');
    execFileSync('/bin/sh', ['-c', reload]);
    await until('the upstream', () => text('upstream').includes('127.85.1.2:80'), 30_000);
    const entry = 'Host web1\n    HostName 127.85.1.2\n';
    await until('the entry of ssh', () => text('ssh.conf').includes(entry), 30_000);

    // The load balancer's guards would keep the last server, so the test disables them, as an operator may.
    const edited = JSON.parse(text('conf/nginx.json')) as { renderers: { nginx: Record<string, unknown> } };
    edited.renderers.nginx['guards'] = { allow_empty: true };
    writeFileSync(at('conf/nginx.json'), JSON.stringify(edited));
    const told = ours.logs().length;
    execFileSync('/bin/sh', ['-c', reload]);
    await until('the reload', () => ours.logs().slice(told).includes('(reload'), 30_000);
    serf.kill('SIGKILL');
    await until('the failed server to go', () => text('upstream').includes('127.0.0.1:9 down'), 40_000);
    expect(text('hosts')).toContain(block);

    expect(await recipe('remove', '-clean', 'hosts')).toBe(reload);
    execFileSync('/bin/sh', ['-c', reload]);
    await shows('hosts', '127.0.0.1\tlocalhost\n');
  });
});
