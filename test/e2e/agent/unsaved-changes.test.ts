import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { type Daemon, LAN, startReeve, stopAll, waitForMember } from '../../support/agents.ts';
import { BadDisk, skipsBadDisk } from '../../support/bad-disk.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

/** Maintenance, registrations and settings that change while the state directory cannot be written. */

afterEach(stopAll);

async function succeed(agent: Daemon, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await agent.cli(words);
  expect(code, stdout + stderr).toBe(0);
  return stdout + stderr;
}

const healthOf = async (agent: Daemon): Promise<string> => (await agent.cli(['health'])).stdout;
const waitUntilSaved = (agent: Daemon) =>
  until('the retried writes', async () => !(await healthOf(agent)).includes('cannot save'));

async function badHost(ip: string, configOf: (disk: BadDisk) => object = () => ({})) {
  const folder = folderOfTest();
  const disk = await BadDisk.open(folder);
  onTestFinished(() => disk.close());
  writeFileSync(join(folder, 'config.json'), JSON.stringify(configOf(disk)));
  const args = [LAN, `-state-dir=${disk.path}`, `-config-file=${join(folder, 'config.json')}`];
  return { disk, start: () => startReeve({ name: 'host', ip, within: disk.within, args }) };
}

async function startPeer(ip: string, host: Daemon): Promise<Daemon> {
  const args = [LAN, `-join=${host.ip}`, `-state-dir=${join(folderOfTest(), 'peer')}`];
  const peer = await startReeve({ name: 'peer', ip, args });
  await waitForMember(host, 'peer', 'alive');
  return peer;
}

describe.skipIf(skipsBadDisk('changes on a disk that cannot be written'))('an agent', () => {
  it('stays in service after a drain job during which its disk was read-only', async () => {
    const { disk, start } = await badHost('127.139.52.1', ({ path }) => {
      const run = `until [ -e '${path}/maintenance.json' ]; do sleep 0.1; done; chattr +i '${path}'`;
      return { jobs: { deploy: { run, drain: true, drain_wait: '100ms', signers: 'none' } } };
    });
    const host = await start();
    await succeed(await startPeer('127.139.52.2', host), 'job', 'run', 'deploy');
    await until('the warning', async () => (await healthOf(host)).includes('the maintenance state'));
    disk.setReadOnly(false);
    await until('the removal of the record', () => !existsSync(join(disk.seen, 'maintenance.json')));
    await succeed(host, 'restart');
    expect((await host.members()).get('host')?.tags).not.toHaveProperty('maint');
  });

  it('keeps changes through a restart on a read-only disk, and through a crash after the repair', async () => {
    const { disk, start } = await badHost('127.139.52.3');
    const first = await start();
    await succeed(first, 'maint', 'on');
    await succeed(first, 'services', 'register', '-name=former', '-port=1');
    disk.setReadOnly(true);
    const changes = [
      'maint off',
      'services deregister former',
      'services register -name=api -port=2',
      'setting set k v',
    ];
    for (const reply of await Promise.all(changes.map((words) => succeed(first, ...words.split(' ')))))
      expect(reply).toContain('not saved yet');
    await succeed(first, 'restart');
    const warnings = await healthOf(first);
    for (const subject of ['maintenance state', 'registered services', 'cluster settings'])
      expect(warnings).toContain(`cannot save the ${subject}`);
    disk.setReadOnly(false);
    await waitUntilSaved(first);
    first.kill('SIGKILL');
    await first.gone;
    const second = await start();
    const reads = ['maint', 'services', 'setting get k'].map((words) => succeed(second, ...words.split(' ')));
    expect(await Promise.all(reads)).toEqual([
      'host is in service\n',
      expect.stringMatching(/^SERVICE.*\napi .*\n$/),
      'v\n',
    ]);
  });

  it('applies remote changes on a stalled disk, and does not confirm them', async () => {
    const { disk, start } = await badHost('127.139.52.4', () => ({ remote_maint: true }));
    const host = await start();
    const peer = await startPeer('127.139.52.5', host);
    disk.setSyncDelay(600_000);
    const { code, stdout, stderr } = await peer.cli(['setting', 'set', '-timeout=3s', 'k', 'v']);
    expect([code, stdout, stderr]).toEqual([
      4,
      expect.stringContaining('on 1 of 2 members'),
      expect.stringContaining('not saved yet on host'),
    ]);
    expect(await succeed(host, 'setting', 'get', 'k')).toMatch(/^v$/m);
    expect(await succeed(peer, 'maint', 'on', '-node=host')).toContain('not saved yet');
    disk.setSyncDelay(0);
    expect(await succeed(peer, 'setting', 'set', 'k', 'w')).toContain('on 2 of 2 members');
  });
});
