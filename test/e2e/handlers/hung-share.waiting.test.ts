import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { kill, launch, startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { MountSpace } from '../../support/host/mounts.ts';
import { needs } from '../../support/machine.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

/** Covers the directory with a FUSE mount whose server reads no requests, like a hard NFS mount. Returns the repair. */
async function hang(space: MountSpace, share: string): Promise<() => Promise<void>> {
  const mount = `mount -i -t fuse -o fd=7,rootmode=40000,user_id=0,group_id=0 share ${share}`;
  const script = `exec 7<>/dev/fuse && ${mount} && touch ${share}.hung && exec sleep 90`;
  const server = launch(['sh', '-c', script], { within: space.entering });
  await until('the mount', () => existsSync(`${share}.hung`));
  return async () => {
    execFileSync('nsenter', [...space.entering.slice(1), 'umount', '-lc', share]);
    await kill(server);
  };
}

it('stops only the programs on a hung share, names it, and recovers', needs('FUSE'), async () => {
  const folder = folderOfTest();
  const [share, config] = [join(folder, 'share'), join(folder, 'a.json')];
  const silence = `the file system of '${share}/deploy.sh' does not answer`;
  mkdirSync(share);
  writeFileSync(join(share, 'deploy.sh'), '#!/bin/sh\n', { mode: 0o755 });
  const handlers = {
    deploy: { run: `${share}/deploy.sh`, events: ['user:deploy'], timeout: '1s' },
    patient: { command: [`${share}/deploy.sh`], events: ['user:patient'], timeout: '0s' },
    copy: { run: `timeout 1 cat ${share}/deploy.sh`, events: ['user:copy'] },
  };
  const checks = { app: { run: 'true', directory: share, interval: '1s', timeout: '1s' } };
  writeFileSync(config, JSON.stringify({ handlers, checks }));
  const space = await MountSpace.open('');
  onTestFinished(() => space.close());
  const repair = await hang(space, share);
  const args = [`-config-file=${config}`];
  const agent = await startReeve({ name: 'n', ip: '127.111.9.1', args, within: space.entering });
  const output = async (...words: string[]) => (await agent.cli(words, { timeoutMs: 60_000 })).stdout;
  expect(agent.logs()).toContain(`${silence}, so the programs on network shares were not checked`);

  // This runs alone, because the kernel cannot kill a process whose lookup waits behind another one.
  expect(await output('event', '-wait', 'copy')).toContain('exit status 124');
  const [deploy, patient] = await Promise.all(
    ['deploy', 'patient'].map((name) =>
      output('event', '-wait', `-timeout=${name === 'patient' ? 9 : 40}s`, name),
    ),
  );
  expect(deploy).toContain(`ended after its timeout of 10s: not started, because ${silence}`);
  expect(patient).toContain(`running  handler 'patient': ${silence}`);
  const health = await output('health');
  expect(health).toContain(`failed on the user event 'deploy' (last run: ${silence})`);
  expect(health).toContain(`handler 'patient' cannot start, because ${silence}`);
  expect(await output('checks')).toContain(`the file system of '${share}' does not answer`);

  await repair();
  expect((await agent.cli(['handlers', 'rerun', 'deploy'])).code).toBe(0);
  await expect.poll(() => output('event', '-results', 'patient')).toContain('1 succeeded');
  await expect.poll(() => output('health')).not.toContain('does not answer');
});
