import { existsSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';

describe.runIf(canRunLab('the test of the lab'))('the lab', () => {
  let lab: Lab<'one' | 'two'>;

  beforeAll(async () => {
    lab = await startLab(['one', 'two']);
  }, MAX_LAB_START_MS);
  afterAll(() => lab?.close());

  it('gives each host its own disk, and protects the files and kernel settings of this machine', () => {
    const { one, two } = lab.hosts;
    one.copy(import.meta.filename, '/srv');
    expect(one.admin.succeed('sudo mv /srv/lab.slow.test.ts .; id -un; ls')).toBe(
      'admin\nlab.slow.test.ts\n',
    );
    expect(two.succeed('ls /home/admin')).toBe('');
    expect(one.run(`test -e ${import.meta.filename}`).code).toBe(1);
    expect(one.succeed('findmnt --noheadings --output OPTIONS /proc/sys')).toMatch(/^ro,/);
  });

  it('keeps the disk, and runs stop commands in a reboot but not in a power cut', async () => {
    const { one, two } = lab.hosts;
    for (const host of [one, two])
      host.succeed("systemd-run -p 'ExecStop=touch /srv/stopped' sleep infinity; touch /srv/kept /run/lost");
    await Promise.all([one.reboot(), two.cutPower().then(() => two.powerOn())]);
    expect(one.succeed('test ! -e /run/lost; ls /srv')).toBe('kept\nstopped\n');
    expect(two.succeed('test ! -e /run/lost; ls /srv')).toBe('kept\n');
  });

  it('reboots a host while commands run on it', async () => {
    const { one } = lab.hosts;
    const commands = [one, one.admin].map((shell) =>
      expect(shell.succeedAsync('sleep infinity')).rejects.toThrow('exit code'),
    );
    await one.until('the commands', () => one.run('pgrep --count --exact sleep').text === '2\n');
    await Promise.all([one.reboot(), ...commands]);
  });

  it('changes an address, and unplugs a cable', async () => {
    const { one, two } = lab.hosts;
    const isReachable = (): boolean => one.run('arping -c 1 -w 1 -I eth0 10.0.0.22').code === 0;
    await two.changeAddress('10.0.0.22');
    expect(two.succeed('hostname -I').trim()).toBe('10.0.0.22');
    expect(isReachable()).toBe(true);
    two.link('down');
    expect(isReachable()).toBe(false);
    two.link('up');
    await two.until('the link', isReachable);
  });

  it('leaves no control group or mount behind', async () => {
    const name = lab.gateway.succeed('basename "$(readlink /run/lab/cgroup)"').trim();
    const mount = /^\S+ (\S+) cgroup2 /m.exec(readFileSync('/proc/mounts', 'utf8'))?.[1];
    const cgroup = `${mount}${/^0::(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1]}/${name}`;
    expect(existsSync(cgroup)).toBe(true);
    await lab.close();
    expect(existsSync(cgroup)).toBe(false);
    expect(readFileSync('/proc/mounts', 'utf8')).not.toContain('/run/lab');
  });
});
