import { expect } from 'vitest';
import type { Host } from './host.ts';
import { copyDebianPackage } from './install.ts';
import type { Lab } from './lab.ts';

/** A cluster of two hosts, on which a handler installs a Debian package through sudo and apt. */

export type UpgradeLab = Lab<'web1' | 'web2'>;

export const MAX_CHANGE_MS = 60_000;
export const MAX_TEST_MS = 180_000;

const UPGRADE = {
  events: ['user:upgrade'],
  user: 'admin',
  run: 'sudo apt-get install -y --reinstall --allow-downgrades /opt/"$(cat)"/*.deb 2>&1',
};

const startsOf = (host: Host): number =>
  host.succeed('journalctl -u reeve').split('agent running!').length - 1;

/** Installs the current package from `/opt/new`, adds `otherHandlers` to the upgrade handler, and joins the hosts. */
export async function formCluster(lab: UpgradeLab, otherHandlers: object = {}): Promise<void> {
  const { web1, web2 } = lab.hosts;
  const hosts = [web1, web2];
  copyDebianPackage(hosts, '/opt/new');
  const config = JSON.stringify({ handlers: { upgrade: UPGRADE, ...otherHandlers } });
  const install = `dpkg -i /opt/new/*.deb; echo '${config}' >/etc/reeve/upgrade.json; touch /etc/reeve/plain; systemctl enable --now reeve`;
  await Promise.all(hosts.map((host) => host.succeedAsync(install)));
  web2.succeed(`reeve join ${web1.address}`);
  await web1.until('the join', () => web1.run('reeve members').text.includes('web2'), MAX_CHANGE_MS);
}

/** Installs the package in `/opt/RELEASE` on both hosts, one of which sends the event. Returns each host's output. */
export async function installByEvent(lab: UpgradeLab, release: string, restarts: number): Promise<string[]> {
  const hosts = Object.values(lab.hosts);
  const before = hosts.map(startsOf);
  expect(await lab.hosts.web1.succeedAsync(`reeve event -wait upgrade ${release}`)).toContain('2 succeeded');
  for (const [at, host] of hosts.entries()) {
    expect(host.succeed('dpkg --audit')).toBe('');
    await host.until('the restart', () => startsOf(host) - restarts === before[at], MAX_CHANGE_MS);
  }
  return hosts.map((host) => host.succeed('reeve handlers log upgrade -limit=1 -json'));
}
