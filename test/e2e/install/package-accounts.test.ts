import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { folderOfTest } from '../../support/folder.ts';

/** The post-install script of the Debian and RPM packages, with the real `useradd` in a private mount namespace. */

const POSTINST = join(import.meta.dirname, '../../../packaging/debian/postinst');
/** Runs the script twice, as an upgrade does. The empty /run hides the host's systemd. */
const INSTALL = `set -e; PATH=$PATH:/usr/sbin
mount -t tmpfs none /run; mount -t tmpfs none /var/log; mount --bind "$0" /etc
sh "$1" configure; sh "$1" configure`;
const CAN_MOUNT = spawnSync('unshare', ['--mount', 'true']).status === 0;

if (!CAN_MOUNT)
  console.warn('Skipped: the accounts of the packages, because a mount namespace requires root');

describe.skipIf(!CAN_MOUNT)('the post-install script', () => {
  const USER = 'reeve:x:901:900::/home/reeve:/bin/sh\n';
  const GROUP = 'reeve:x:900:ops\n';

  it.each([
    ['neither exists', '', ''],
    ['only the group exists', '', GROUP],
    ['only the user exists', USER, ''],
    ['both exist', USER, GROUP],
  ])('leaves one user and one group named reeve if %s', (_condition, user, group) => {
    const etc = join(folderOfTest(), 'etc');
    mkdirSync(etc);
    writeFileSync(join(etc, 'passwd'), `root:x:0:0::/root:/bin/sh\n${user}`);
    writeFileSync(join(etc, 'group'), `root:x:0:\n${group}`);
    writeFileSync(join(etc, 'login.defs'), '');
    const run = spawnSync('unshare', ['--mount', 'sh', '-c', INSTALL, etc, POSTINST], { encoding: 'utf8' });
    expect(run.status, run.stderr).toBe(0);
    const entries = (file: string): readonly string[] =>
      readFileSync(join(etc, file), 'utf8').match(/^reeve:.*\n/gm) ?? [];
    const gid = entries('group')[0]?.split(':')[2];
    expect(entries('group')).toEqual([group || `reeve:x:${gid}:\n`]);
    expect(entries('passwd')).toEqual([user || expect.stringContaining(`:${gid}::/var/lib/reeve:`)]);
  });

  it("names the agent's socket, which a script without a network cannot find", () => {
    const bin = folderOfTest();
    const scripts = { getent: '', systemctl: 'echo 7', reeve: 'echo "Restart complete: $1 $REEVE_RPC_ADDR"' };
    for (const [name, line] of Object.entries(scripts))
      writeFileSync(join(bin, name), `#!/bin/sh\n${line}\n`, { mode: 0o755 });
    const listen = `'${process.execPath}' -e 'net.createServer().listen("/run/reeve/rpc.sock", () => process.kill(process.pid, 9))'`;
    const script = `mount -t tmpfs none /run; mkdir -p /run/systemd/system /run/reeve; ${listen} || true
      sed s/policy-rc.d/none/ "$1" | PATH=$0:$PATH sh -s configure 1`;
    const { stderr } = spawnSync('unshare', ['--mount', 'sh', '-ec', script, bin, POSTINST], {
      encoding: 'utf8',
    });
    expect(stderr).toContain('restart unix:/run/reeve/rpc.sock');
  });

  it.each([
    ['accepts a restart that succeeds, whatever it prints', 'echo done', 0, false],
    ['fails if the new process cannot start', 'echo the new process cannot start; exit 1', 1, false],
    ['keeps an agent that has cancelled the restart', 'echo The restart was cancelled; exit 1', 0, false],
    ['kills an agent that does not respond', 'exit 1', 0, true],
  ])('at an upgrade, %s', (_title, restart, code, isKilled) => {
    const bin = folderOfTest();
    const reeve = `case $1 in restart) ${restart} ;; esac`;
    const systemctl = `case $1 in kill) touch ${bin}/killed ;; show) [ -e ${bin}/killed ] && echo 8 || echo 7 ;; esac`;
    for (const [name, line] of Object.entries({ getent: '', systemctl, reeve }))
      writeFileSync(join(bin, name), `#!/bin/sh\n${line}\n`, { mode: 0o755 });
    const script = `mount -t tmpfs none /run; mkdir -p /run/systemd/system
      sed s/policy-rc.d/none/ "$1" | PATH=$0:$PATH sh -s configure 1`;
    const run = spawnSync('unshare', ['--mount', 'sh', '-ec', script, bin, POSTINST], { encoding: 'utf8' });
    expect(run.status, run.stderr).toBe(code);
    expect(existsSync(join(bin, 'killed'))).toBe(isKilled);
  });

  it.each([
    ['fails if an enabled service rejects its configuration', { isEnabled: true, isValid: false }, 1],
    ['succeeds once the configuration is fixed', { isEnabled: true, isValid: true }, 0],
    ['ignores the configuration of a disabled service', { isEnabled: false, isValid: false }, 0],
  ])('with a stopped agent, %s', (_title, { isEnabled, isValid }, code) => {
    const bin = folderOfTest();
    const systemctl = `case $* in show*) echo 0 ;; *is-enabled*) ${isEnabled} ;; esac`;
    for (const [name, line] of Object.entries({ getent: '', systemctl, reeve: `${isValid}` }))
      writeFileSync(join(bin, name), `#!/bin/sh\n${line}\n`, { mode: 0o755 });
    const script =
      'mount -t tmpfs none /run; mkdir -p /run/systemd/system; PATH=$0:$PATH sh "$1" configure 1';
    const run = spawnSync('unshare', ['--mount', 'sh', '-ec', script, bin, POSTINST], { encoding: 'utf8' });
    expect(run.status).toBe(code);
    expect(/cannot start, so the agent stays stopped.*unattended upgrades/s.test(run.stderr)).toBe(
      code === 1,
    );
  });

  it.each([
    ['fails if it lacks a key and consent', '"ERR_NO_GOSSIP_KEY"', 1, 'no agent will start at the next boot'],
    ['says that it still needs a restart', '', 0, 'has not restarted it'],
  ])('with an agent under another unit, %s', (_title, mistake, code, text) => {
    const bin = folderOfTest();
    const systemctl = 'case $* in show*) echo 0 ;; *is-enabled*) false ;; esac';
    for (const [name, line] of Object.entries({ getent: '', systemctl, reeve: `echo '${mistake}'` }))
      writeFileSync(join(bin, name), `#!/bin/sh\n${line}\n`, { mode: 0o755 });
    const script =
      'mount -t tmpfs none /run; mkdir -p /run/systemd/system; PATH=$0:$PATH sh "$1" configure 1';
    const run = spawnSync('unshare', ['--mount', 'sh', '-ec', script, bin, POSTINST], { encoding: 'utf8' });
    expect([run.status, run.stderr]).toEqual([code, expect.stringContaining(text)]);
  });

  it('does not try to replace an agent in a chroot that shares /run, where systemctl prints nothing', () => {
    const bin = folderOfTest();
    for (const name of ['getent', 'systemctl', 'reeve'])
      writeFileSync(join(bin, name), `#!/bin/sh\necho ${name} "$1" >>${bin}/calls\n`, { mode: 0o755 });
    const script =
      'mount -t tmpfs none /run; mkdir -p /run/systemd/system; PATH=$0:$PATH sh "$1" configure 1';
    expect(spawnSync('unshare', ['--mount', 'sh', '-ec', script, bin, POSTINST]).status).toBe(0);
    expect(readFileSync(join(bin, 'calls'), 'utf8')).not.toMatch(/^reeve|^systemctl (?:kill|start)/m);
  });
});
