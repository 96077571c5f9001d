import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { AGENT, type Daemon, reeveCli, startReeve, stopAll, waitForMember } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { DnsServer } from '../../support/host/dns-server.ts';
import { MountSpace, NO_MOUNTS } from '../../support/host/mounts.ts';
import { until } from '../../support/until.ts';

/** What an agent does at its start and after a restart although something around it is missing. */

const NET = '127.18.7';
let folder = '';
beforeEach(() => {
  folder = folderOfTest();
});
afterEach(async () => {
  await stopAll();
});

function start(name: string, last: number, ...args: readonly string[]): Promise<Daemon> {
  return startReeve({ name, ip: `${NET}.${last}`, args });
}

describe('an agent with a template that is missing', () => {
  it('starts, writes its other files, and names the template; so does config check', async () => {
    writeFileSync(join(folder, 'good.liquid'), '{% for m in members %}\n{{ m.name }}\n{% endfor %}\n');
    const renderer = (name: string): object => ({
      template: join(folder, `${name}.liquid`),
      target: join(folder, name),
    });
    const config = join(folder, 'agent.json');
    writeFileSync(config, JSON.stringify({ renderers: { good: renderer('good'), bad: renderer('bad') } }));
    const agent = await start('one', 1, `-config-file=${config}`);
    await until('the good file', () => readFileSync(join(folder, 'good'), 'utf8') === 'one\n');
    await expect.poll(() => agent.logs()).toMatch(/bad\.liquid/);
    const { stdout, stderr } = await reeveCli(['config', 'check', `-config-file=${config}`]);
    expect(stdout + stderr).toContain('bad.liquid');
  });
});

if (NO_MOUNTS !== undefined) console.warn(`Skipped: joining beside a silent name server, for ${NO_MOUNTS}`);

describe.skipIf(NO_MOUNTS !== undefined)(
  'an agent with metrics and join hostnames that do not resolve',
  () => {
    it('joins immediately through a hostname that resolves', async () => {
      const names = await DnsServer.start(`${NET}.53`, 53);
      try {
        names.records.set('seed.test', [`${NET}.1`]);
        for (const name of ['statsd.test', 'statsite.test', 'gone.test', 'lost.test']) names.silent.add(name);
        // The system resolver does not give up on a silent name during this test.
        writeFileSync(join(folder, 'resolv.conf'), `nameserver ${NET}.53\noptions timeout:30 attempts:5\n`);
        // The local profile allows a join only one second, and a second attempt would have to wait for the silent names.
        const seed = await start('seed', 1, '-profile=lan');
        const resolv = `mount --bind ${folder}/resolv.conf /etc/resolv.conf; exec "$0" "$@"`;
        const config = join(folder, 'agent.json');
        const metrics = { statsd_addr: 'statsd.test:8125', statsite_addr: 'statsite.test:8125' };
        writeFileSync(config, JSON.stringify(metrics));
        const seeds = ['gone.test', 'lost.test', 'seed.test'].map((name) => `-retry-join=${name}`);
        const args = [`-config-file=${config}`, ...seeds, '-retry-interval=1s', '-profile=lan'];
        const late = await startReeve({
          name: 'late',
          // The command as it is installed makes room for names that take long.
          binary: AGENT,
          ip: `${NET}.2`,
          args,
          within: ['unshare', '--mount', 'sh', '-c', resolv],
        });
        // The result of a join is logged once every lookup has ended, so the silent names are still pending.
        await until('the log of the join', () => late.logs().includes('EventMemberJoin: seed'));
        expect(late.logs()).not.toMatch(/agent: (joined:|error joining)/);
        await waitForMember(seed, 'late', 'alive');
      } finally {
        names.close();
      }
    });
  },
);

describe.skipIf(NO_MOUNTS !== undefined)('the installed program in a container', () => {
  it('runs an agent and its handlers without waiting for a timeout where there is no /proc', async () => {
    const ran = join(folder, 'ran');
    // Child processes get no timeout, so a helper shell that waits for /proc would block the handler indefinitely.
    const preload = join(folder, 'no-timeout.cjs');
    writeFileSync(
      preload,
      `const processes = require('node:child_process');
      const { spawn } = processes;
      processes.spawn = (file, args, options) => spawn(file, args, { ...options, timeout: undefined });`,
    );
    const script = `mount -t tmpfs tmpfs /proc; NODE_OPTIONS=--require=${preload} exec "$0" "$@"`;
    const within = ['unshare', '--mount', 'sh', '-c', script];
    const args = [`-event-handler=member-join=cat >${ran}`];
    await startReeve({ name: 'one', binary: AGENT, ip: `${NET}.1`, args, within });
    await until('the handler', () => existsSync(ran) && readFileSync(ran, 'utf8').includes('one'));
  });

  it.each([
    ['takes', 'that is mounted read-only, as Kubernetes does it, whatever its mode', 'ro', 0],
    ['refuses', 'in which everybody can write', 'rw', 1],
  ])('%s a configuration %s', (_verb, _what, option, code) => {
    const script = [
      `mount -t tmpfs tmpfs ${folder}`,
      `echo '{"event_handlers": ["${folder}/h.sh"]}' >${folder}/agent.json`,
      `echo '#!/bin/sh' >${folder}/.h.sh`,
      `ln -s .h.sh ${folder}/h.sh`,
      `chmod 755 ${folder}/.h.sh`,
      `chmod 777 ${folder}`,
      `mount -o remount,${option} ${folder}`,
      `exec "$0" ${AGENT} config check -config-dir=${folder}`,
    ].join('\n');
    const own = ['--mount', '--pid', '--fork', '--mount-proc', 'sh', '-ec', script, process.execPath];
    const { status, stdout, stderr } = spawnSync('unshare', own, { encoding: 'utf8' });
    expect([status, (stdout + stderr).includes('can change')], stdout + stderr).toEqual([code, code === 1]);
  });
});

describe.skipIf(NO_MOUNTS !== undefined)('installing a key on a disk with too little free space', () => {
  it('leaves the old keys whole, and is refused', async () => {
    const disk = await MountSpace.open(`mount -t tmpfs -o size=64k tmpfs ${folder}`);
    try {
      const keyring = disk.seen(join(folder, 'keyring'));
      // More than one page; and one page is what the disk has left.
      const keys = Array.from({ length: 95 }, (_, at) => Buffer.alloc(32, at + 1).toString('base64'));
      writeFileSync(keyring, JSON.stringify(keys), { mode: 0o600 });
      const args = [`-keyring-file=${join(folder, 'keyring')}`];
      const agent = await startReeve({ name: 'one', ip: `${NET}.1`, args, within: disk.entering });
      const release = await disk.fill(folder);
      const filler = disk.seen(join(folder, 'filler'));
      truncateSync(filler, statSync(filler).size - 4096);
      const install = ['keys', `-install=${Buffer.alloc(32, 99).toString('base64')}`];
      expect((await agent.cli(install, { via: 'reeve' })).code).toBe(1);
      expect(JSON.parse(readFileSync(keyring, 'utf8'))).toEqual(keys);
      await release();
      expect((await agent.cli(install, { via: 'reeve' })).code).toBe(0);
      expect(JSON.parse(readFileSync(keyring, 'utf8'))).toHaveLength(96);
    } finally {
      await stopAll();
      disk.close();
    }
  });
});

describe('an agent that was restarted gracefully', () => {
  const state = (name: string): string => `-state-dir=${join(folder, name)}`;

  it('does not handle an event again', async () => {
    const runs = join(folder, 'runs');
    const args = [state('one'), `-event-handler=user:deploy=cat >>${runs}`];
    const first = await start('one', 1, ...args);
    const other = await start('two', 2, `-join=${NET}.1`);
    await other.cli(['event', '-coalesce=false', 'deploy', '41'], { via: 'reeve' });
    await until('the first run', () => readFileSync(runs, 'utf8') === '41\n');
    await first.stop();
    const again = await start('one', 1, ...args);
    await waitForMember(again, 'two', 'alive');
    await waitForMember(other, 'one', 'alive');
    await other.cli(['event', '-coalesce=false', 'deploy', '42'], { via: 'reeve' });
    // A handler runs its events in order, so a replay during the rejoin would come before this one.
    await until('the run of the next event', () => readFileSync(runs, 'utf8').includes('42\n'));
    expect(readFileSync(runs, 'utf8')).toBe('41\n42\n');
  });

  it('finds the others again, though the only address it was given is its own', async () => {
    const args = [`-retry-join=${NET}.1`, '-retry-interval=1s'];
    const first = await start('one', 1, ...args, state('one'));
    const other = await start('two', 2, ...args);
    await waitForMember(first, 'two', 'alive');
    await first.stop();
    const again = await start('one', 1, ...args, state('one'));
    await waitForMember(again, 'two', 'alive', 30_000);
    await waitForMember(other, 'one', 'alive');
  }, 60_000);
});
