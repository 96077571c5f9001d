import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { debianTree } from '../../support/host/debian.ts';
import type { Host } from '../../support/lab/host.ts';
import { copyDebianPackage } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';

/** Tests the package on a clean Debian 12 host that runs systemd and has neither Node.js nor internet access. */

/** Starts the agent of the second host. */
const PEER = `dpkg -i /opt/reeve_*.deb
systemd-run --quiet --unit=peer --setenv=REEVE_PLAIN=1 reeve run -rpc-socket=/run/peer.sock`;
const SEEN = 'reeve members -rpc-addr=unix:/run/peer.sock';

describe.runIf(canRunLab('the Debian package on a clean system'))('the Debian package', () => {
  let lab: Lab<'one' | 'peer'>;
  let host: Host;
  let peer: Host;

  beforeAll(async () => {
    // The lab's usual image has programs that would hide a missing dependency.
    lab = await startLab(['one', 'peer'], { image: debianTree() });
    ({ one: host, peer } = lab.hosts);
    copyDebianPackage([host, peer], '/opt');
    succeed('mv /opt/reeve_*.deb /opt/reeve.deb');
  }, MAX_LAB_START_MS);
  afterAll(() => lab?.close());

  function succeed(script: string): string {
    const { code, text } = host.run(script);
    expect(code, `${script}\n${text}`).toBe(0);
    return text;
  }

  const pid = (): string => succeed('systemctl show -P MainPID reeve').trim();

  function upgrade(version: string): string {
    return succeed(`rm -rf /opt/new; dpkg-deb -R /opt/reeve.deb /opt/new
      sed -i 's/^Version: .*/Version: ${version}/' /opt/new/DEBIAN/control
      dpkg-deb -Znone -b /opt/new /opt/new.deb; dpkg -i /opt/new.deb`);
  }

  it('keeps /etc/hosts in sync with the cluster after three commands', async () => {
    expect(host.run('command -v node').code).not.toBe(0);
    const began = performance.now();
    expect(succeed('dpkg -i /opt/reeve.deb')).toMatch(/first host: +sudo reeve init.*reeve join ADDRESS/s);
    expect(succeed('dpkg -i /opt/reeve.deb')).not.toContain('first host');
    succeed('reeve recipe add hosts -now');
    const installed = performance.now();
    peer.succeed(PEER);
    await host.until('the peer', () => peer.run(SEEN).code === 0);
    const joining = performance.now();
    succeed('touch /etc/reeve/plain; reeve join 10.0.0.2');
    await host.until('the hosts file', () => /^10\.0\.0\.2\s+peer$/m.test(succeed('cat /etc/hosts')));
    const seconds = (installed - began + performance.now() - joining) / 1_000;
    console.info(`From dpkg -i to a hosts file with the other host: ${seconds.toFixed(1)} s`);
    expect(succeed('systemctl is-enabled reeve')).toBe('enabled\n');
  });

  it('has checksums, and a bill of materials that includes Node.js', () => {
    expect(succeed('cd / && dpkg-deb -I /opt/reeve.deb md5sums | md5sum -c --ignore-missing')).toContain(
      'usr/bin/reeve: OK',
    );
    expect(succeed('cat /usr/share/reeve/reeve.cdx.json')).toMatch(/pkg:npm\/msgpackr.*nodejs:node\.js/s);
  });

  it('listens only for its cluster and for local clients', () => {
    // Port 68 belongs to the DHCP client.
    const listening = succeed('ss -Hltun not sport = :68')
      .split('\n')
      .map((line) => line.split(/\s+/)[4]);
    expect(listening.filter((address) => address && !address.endsWith(':7946')).sort()).toEqual([
      '127.0.0.1:7470',
    ]);
    expect(succeed('man -w reeve 2>/dev/null || ls /usr/share/man/man1/reeve.1.gz')).toContain('reeve.1');
  });

  it('serves the group reeve, also after reloads, and shows other users how to get access', () => {
    const others = host.as('nobody').run('USER=eve reeve members');
    expect(others.code).not.toBe(0);
    expect(others.text).toContain('only root and the group reeve');
    expect(others.text).toContain('with sudo');
    succeed('useradd --groups reeve ops');
    const ask = 'setpriv --reuid=ops --regid=ops --init-groups reeve members';
    expect(succeed(ask)).toMatch(/^peer .*alive/m);
    succeed('systemctl reload reeve; systemctl reload reeve');
    expect(succeed(ask)).toMatch(/^peer .*alive/m);
    succeed("echo '{' >/etc/reeve/broken.json; ! systemctl reload reeve; rm /etc/reeve/broken.json");
    expect(succeed(ask)).toMatch(/^peer .*alive/m);
    for (const path of ['/var/lib/reeve', '/run/reeve']) {
      expect(host.run(`setpriv --reuid=ops --regid=ops --init-groups ls ${path}`).text).toContain('denied');
    }
  });

  it('upgrades without a failure or leave event, and fails but keeps the old agent until a rejected configuration is fixed', async () => {
    // The 8-second sleep ensures that the handler is still running when the package requests a restart of the agent.
    const slow =
      'until dpkg -s reeve | grep -q half-configured; do sleep 0.1; done; sleep 8; echo done >/var/lib/reeve/slow';
    succeed(`echo '{"event_handlers":["user:slow=${slow}"]}' >/etc/reeve/slow.json
      systemctl reload reeve`);
    // The reload only sends a signal, so the agent adds the handler later.
    await host.until('the slow handler', () => succeed('reeve handlers').includes('user:slow'));
    succeed('reeve event -coalesce=false slow');
    const first = pid();
    // Release 0.3.0 has no such unit, so the upgrade must start it.
    succeed('systemctl stop reeve-drain');
    expect(upgrade('9.0.1')).toContain('Restart complete');
    await host.until('the drain unit', () => host.run('systemctl is-active reeve-drain').code === 0);
    expect(succeed('cat /var/lib/reeve/slow')).toBe('done\n');
    const second = pid();
    expect(second).toBe(first);
    expect(succeed('reeve members')).toMatch(/^peer .*alive/m);
    // The peer receives this update after any failure of the old process, and the update refutes any suspicion.
    succeed('reeve tags -set upgraded=yes');
    await host.until('the new tag', () => peer.succeed(SEEN).includes('upgraded=yes'));
    peer.succeed('journalctl --sync');
    expect(peer.succeed(SEEN)).toMatch(/^one .*alive/m);
    expect(peer.succeed('journalctl -u peer')).not.toMatch(/EventMember(Failed|Leave|Reap): one/);

    succeed(`echo '{"nope":1}' >/etc/reeve/mine.json`);
    expect(() => upgrade('9.0.2')).toThrow('the previous version of the agent is still running');
    expect(pid()).toBe(second);
    expect(succeed('rm /etc/reeve/mine.json; dpkg --configure reeve')).toContain('Restart complete');
  });

  it('stays half-configured while a stopped agent rejects its configuration', () => {
    succeed(`echo '{"nope":1}' >/etc/reeve/mine.json`);
    expect(() => upgrade('9.0.3')).toThrow('unattended upgrades');
    expect(() => succeed('systemctl stop reeve; dpkg --configure reeve')).toThrow('the agent stays stopped');
    succeed('rm /etc/reeve/mine.json; dpkg --configure reeve; systemctl start reeve');
  });

  it.each(['gunicorn', 'puma'])(
    'orders the stop of %s after the drain, even if it is not enabled',
    (name) => {
      succeed(`systemd-run --quiet --unit=${name} sleep infinity`);
      expect(succeed(`systemctl show -P Before ${name}; systemctl stop ${name}`)).toContain(
        'reeve-drain.service',
      );
    },
  );

  it('does not restart the agent if policy-rc.d forbids it', () => {
    const starts = (): string => succeed('journalctl --sync; journalctl -u reeve | grep -ci restart');
    const before = starts();
    const said =
      succeed(`printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d
      /var/lib/dpkg/info/reeve.postinst configure && rm /usr/sbin/policy-rc.d`);
    expect(said).toMatch(/^reeve: policy-rc.d forbids a restart.*\n$/);
    expect(starts()).toBe(before);
  });

  it("uses the service's configuration if no other is given", () => {
    expect(succeed('reeve config check')).toMatch(/^The service reads \/etc\/reeve:\nok: /);
    expect(succeed('reeve config show -changed')).toContain('127.0.0.1:7470');
  });

  it('leaves the cluster on removal, and reports after a reinstall that the agent is not running', async () => {
    succeed('dpkg -r reeve');
    await expect.poll(() => peer.succeed(SEEN)).toMatch(/^one .*left/m);
    succeed('test -e /etc/reeve/reeve.json; test ! -e /usr/bin/reeve');
    expect(succeed('dpkg -i /opt/reeve.deb')).toContain(
      'not running. To start it, run: systemctl enable --now reeve',
    );
  });

  it('leaves only files that it does not own after a purge, and reports them', () => {
    succeed(
      'reeve recipe add prometheus; echo "# mine" >>/etc/reeve/prometheus.json; echo k >/etc/reeve/keyring',
    );
    const said = succeed('dpkg -P reeve');
    expect(said).toContain('/etc/hosts was kept');
    expect(said).toMatch(
      /your own files were kept in \/etc\/reeve: (\w+\.original-\w+ )+keyring prometheus.json slow.json/,
    );
    succeed('rm -r /etc/reeve /opt/new');
    expect(
      succeed("find / -xdev -name '*reeve*' -not -path '/opt/*' -not -path '/proc/*' -not -path '/sys/*'"),
    ).toBe('');
  });
});
