import { expect, it, onTestFinished } from 'vitest';
import type { Host } from '../../support/lab/host.ts';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';

const KEYS = 1_000;
const MAX_WAIT_MS = 600_000;

/** The handler fails for a key while /srv/bad.KEY exists, and waits while /srv/hold exists. */
const INSTALL_HANDLER = `
cat >/etc/reeve/purge.sh <<'SCRIPT'
#!/bin/sh
read -r key
while [ -e /srv/hold ]; do sleep 0.1; done
[ ! -e "/srv/bad.$key" ] && echo "$key" >>/srv/purged
SCRIPT
chmod +x /etc/reeve/purge.sh
touch /srv/purged /srv/bad.key13
echo '{ "handlers": { "purge": { "run": "/etc/reeve/purge.sh", "events": ["user:purge"] } } }' >/etc/reeve/purge.json
reeve reload`;

const purged = (host: Host): Set<string> => new Set(host.succeed('cat /srv/purged').trim().split('\n'));

function lost(host: Host): { payload: string; cause: string }[] {
  const { code, text } = host.run('reeve handlers lost purge -json');
  return code === 0 ? JSON.parse(text).events : [];
}

it.runIf(canRunLab('lost events'))(
  'rerun -all completes 1,000 purges on every host, after a failing key, a kill -9 and a reboot',
  { timeout: MAX_LAB_START_MS + 2 * MAX_WAIT_MS },
  async () => {
    const lab = await startLab(['lb', 'web1', 'web2']);
    onTestFinished(() => lab.close());
    const { lb, web1, web2 } = lab.hosts;
    const hosts = [lb, web1, web2];
    for (const host of hosts) installBuild(host);
    const token = lb.succeed('reeve init >/dev/null; reeve token -q').trim();
    await Promise.all([web1, web2].map((host) => host.succeedAsync(`reeve join ${token}`)));
    for (const host of hosts) host.succeed(INSTALL_HANDLER);

    lb.succeed(
      `systemd-run --unit=purges sh -ec 'for n in $(seq ${KEYS}); do reeve event purge key$$n; done'`,
    );
    const untilSent = (count: number) =>
      lb.until(`${count} purges`, () => purged(lb).has(`key${count}`), MAX_WAIT_MS);
    await untilSent(50);
    web1.succeed('touch /srv/hold');
    await untilSent(purged(lb).size + 50);
    web1.succeed('kill -9 "$(systemctl show --value -p MainPID reeve)"');
    await web1.until('the next start', () => lost(web1).some(({ cause }) => cause === 'interrupted'), 90_000);
    web1.succeed('rm /srv/hold');
    await web2.reboot();
    await untilSent(KEYS);

    const keys = Array.from({ length: KEYS }, (_, at) => `key${at + 1}`);
    for (const host of hosts) {
      const unaccounted = (): string[] => {
        const known = new Set([...lost(host).map(({ payload }) => payload), ...purged(host)]);
        return keys.filter((key) => !known.has(key));
      };
      const message = `the keys that ${host.name} has neither purged nor listed`;
      await expect.poll(unaccounted, { timeout: 90_000, interval: 1_000, message }).toEqual([]);
      expect(host.run('reeve health').text).toContain("handler 'purge' did not complete");
    }
    expect(lost(lb)).toMatchObject([{ payload: 'key13', cause: 'failed' }]);
    expect(lost(web2).map(({ cause }) => cause)).toContain('missed');
    for (const host of hosts) {
      host.succeed('rm /srv/bad.key13; reeve handlers rerun purge -all');
      expect([...purged(host)].sort()).toEqual([...keys].sort());
      expect(host.run('reeve health').text).not.toContain("handler 'purge'");
    }
  },
);
