import { mkdtempSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { RenderAttempt } from '../../../src/api/renderers.ts';
import { RpcClient } from '../../../src/index.ts';
import { spawnReeve, stopAll } from '../../support/agents.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { until } from '../../support/until.ts';

/** A hosts file that another program writes too. */

const IP = '127.15.1.1';

/** As in the packaged unit: root without a capability does not see what root's other programs have open. */
const SANDBOX =
  process.getuid?.() === 0 ? ['setpriv', '--bounding-set=-all', '--inh-caps=-all', '--no-new-privs'] : [];

let folder = '';
let client: RpcClient;
const hosts = () => readFileSync(join(folder, 'hosts'), 'utf8');

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'reeve-others-'));
  writeFileSync(join(folder, 'hosts'), '127.0.0.1 localhost\n');
  writeFileSync(
    join(folder, 'hosts.liquid'),
    '{% for m in members %}\n{{ m.addr }} {{ m.name }} # {{ m.tags.role }}\n{% endfor %}\n',
  );
  const renderer = {
    template: join(folder, 'hosts.liquid'),
    target: join(folder, 'hosts'),
    block: { unique: 'name' },
    fields: { name: 'hostname', addr: 'ip' },
  };
  writeFileSync(join(folder, 'c.json'), JSON.stringify({ renderers: { hosts: renderer } }));
  const flags = [`-config-file=${folder}/c.json`, '-node=web1', `-bind=${IP}`, `-rpc-addr=${IP}:7373`];
  spawnReeve(['run', ...flags, `-rpc-socket=${folder}/rpc`], { within: SANDBOX });
  client = await until('the RPC socket', () => RpcClient.connect({ address: { path: join(folder, 'rpc') } }));
  await until(() => hosts().includes('web1'), { context: hosts, failFast: true });
}, 120_000);

/** Requests a render and returns its result. A render that has to wait fails only after the quiet period of an unchanged file. */
async function render(): Promise<RenderAttempt | undefined> {
  return (await client.runRenderer('hosts')).attempt;
}

afterAll(async () => {
  await client?.close();
  await stopAll();
  removeFolder(folder);
});

describe('a hosts file that another program writes', () => {
  // The previous write is complete, and the agent has counted the lines outside the block.
  beforeEach(async () => expect(await render()).toMatchObject({ outcome: 'unchanged' }));

  it('has its block back when the file was replaced', async () => {
    writeFileSync(join(folder, 'new'), '127.0.0.1 localhost\n192.0.2.7 printer\n');
    renameSync(join(folder, 'new'), join(folder, 'hosts'));
    await until(() => hosts().includes('web1'), { context: hosts, failFast: true });
    expect(hosts()).toContain('printer');
  });

  it('keeps the lines of a program that empties it and fills it seconds later', async () => {
    writeFileSync(join(folder, 'hosts'), '');
    expect((await render())?.error).toContain('everything outside the block is gone');
    expect(hosts()).toBe('');
    writeFileSync(join(folder, 'hosts'), '127.0.0.1 localhost\n192.0.2.8 scanner\n');
    await until(() => hosts().includes('web1'), { context: hosts, failFast: true });
    expect(hosts()).toContain('scanner');
  });

  it('waits for a program that pauses between its lines, though members change meanwhile', async () => {
    await using writer = await open(join(folder, 'hosts'), 'w');
    await writer.write('127.0.0.1 localhost\n');
    await client.updateTags(new Map([['role', 'web']]));
    expect(await render()).toMatchObject({ code: 'ERR_RENDER_FOREIGN' });
    // The file has as many lines as before now. Only the open descriptor shows that it is incomplete.
    await writer.write('192.0.2.9 plotter\n');
    expect((await render())?.error).toContain('another program has the file open for writing');
    expect(hosts()).toBe('127.0.0.1 localhost\n192.0.2.9 plotter\n');
    await writer.write('192.0.2.10 copier\n');
    await writer.close();
    await until(() => hosts().includes('web1'), { failFast: true });
    expect(hosts()).toMatch(/^127.0.0.1 localhost\n192.0.2.9 plotter\n192.0.2.10 copier\n# BEGIN/);
  });

  it('keeps the inode of a file that another process has open', async () => {
    await using writer = await open(join(folder, 'hosts'), 'a');
    await client.updateTags(new Map([['role', 'db']]));
    await until(() => hosts().includes('# db'), { context: hosts, failFast: true });
    // A write in place truncates the file last, which would cut off a line that is appended before the render has ended.
    await render();
    await writer.write('192.0.2.11 camera\n');
    expect(hosts()).toContain('camera');
  });
});
