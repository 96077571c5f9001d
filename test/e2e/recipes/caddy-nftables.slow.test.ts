import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { folderOfTest } from '../../support/folder.ts';
import { blocksUnder } from '../../support/guides.ts';
import type { Host } from '../../support/lab/host.ts';
import { installBuild, NPM_PACKAGE } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import { Load } from '../../support/lab/load.ts';

/** Follows the pages of two recipes under the packaged unit. The tests share one cluster, which grows and then shrinks. */

const [CADDY_SETUP] = blocksUnder('handlers-examples/caddy/README.md', '## Setup', 'sh');
const [NFTABLES_SETUP] = blocksUnder('handlers-examples/nftables/README.md', '## Setup', 'sh');
const CADDY_UNIT = '/lib/systemd/system/caddy.service';
const hasCaddy = existsSync(CADDY_UNIT);
if (!hasCaddy) console.warn('Skipped: the deploy behind Caddy, because the package caddy is not installed');

const DEPLOY = {
  checks: { app: { http: 'http://127.0.0.1/', interval: '1s' } },
  jobs: {
    deploy: {
      run: 'systemctl stop app; sed -i s/v1/v2/ /srv/index.html; systemctl start app',
      drain: true,
      drain_wait: '2s',
    },
  },
};

const serveOn = (port: number): string => `printf "$(hostname) v1" >/srv/index.html
cat >/etc/systemd/system/app.service <<END
[Service]
ExecStart=python3 -m http.server --bind :: --directory /srv ${port}
StandardError=null
[Install]
WantedBy=multi-user.target
END
systemctl enable --now app`;

describe.runIf(canRunLab('two recipes'))('Caddy and nftables', { timeout: 180_000 }, () => {
  let lab: Lab<'hub' | 'web1' | 'web2'>;
  let hub: Host;
  let web1: Host;
  let web2: Host;
  let token: string | undefined;

  const reaches = (host: Host, address = hub.address): boolean =>
    host.run(`curl -sg --connect-timeout 0.5 http://${address}:5432/`).text === 'hub v1';
  const admitted = (): string[] =>
    hub
      .succeed('nft list sets')
      .match(/(10\.0\.0\.|fd00::)\d+/g)
      ?.sort() ?? [];

  beforeAll(async () => {
    lab = await startLab(['hub', 'web1', 'web2']);
    ({ hub, web1, web2 } = lab.hosts);
    for (const host of [hub, web1, web2]) {
      installBuild(host);
      host.succeed(serveOn(host === hub ? 5432 : 80));
      if (host !== hub) host.succeed(`echo '${JSON.stringify(DEPLOY)}' >/etc/reeve/deploy.json`);
    }
    token = hub.succeed('reeve init >/dev/null; reeve token -q').trim();
    await hub.until('the unprotected port responds', () => reaches(web1));
  }, MAX_LAB_START_MS);
  afterAll(() => lab?.close());

  it('closes the port while the sets are empty, and gives a sandboxed agent no capability', async () => {
    await hub.succeedAsync('reeve sandbox on');
    await hub.admin.succeedAsync(NFTABLES_SETUP);
    expect(admitted()).toEqual([]);
    expect(reaches(web1)).toBe(false);
    expect(hub.succeed('cat /proc/$(systemctl show -P MainPID reeve)/status')).toMatch(/^CapBnd:\s0+$/m);
  });

  it('makes systemd load the drop-in of a recipe that is removed and added again', async () => {
    await hub.succeedAsync('reeve recipe remove nftables -now; reeve recipe add nftables -now');
    expect(hub.succeed('systemctl show -P ReadWritePaths reeve')).toContain('/etc/nftables');
  });

  it("accepts the result of every fixture, and returns nft's error from the transient unit", () => {
    const fixtures = `${NPM_PACKAGE}/handlers-examples/nftables/fixtures/*.expected`;
    hub.succeed(`for file in ${fixtures}; do /etc/reeve/nftables.sh check $file; done`);
    const { code, text } = hub.run(`echo 'set broken {' >/run/broken.nft
      setpriv --bounding-set=-all /etc/reeve/nftables.sh check /run/broken.nft`);
    expect(text).toContain('syntax error');
    expect(code).toBe(1);
  });

  it('opens the port for web hosts that join, also without the sandbox', async () => {
    await web1.succeedAsync(`reeve join -tag role=web ${token}`);
    await hub.until('the first host reaches the port', () => reaches(web1));
    await hub.succeedAsync('reeve sandbox off');
    await web2.succeedAsync(`reeve join -tag role=web ${token}`);
    await hub.until('both hosts reach the port', () => reaches(web1) && reaches(web2));
  });

  it.runIf(hasCaddy)('loses no request in a rolling deploy behind Caddy', async () => {
    hub.copy('/usr/bin/caddy', '/usr/bin');
    hub.copy(CADDY_UNIT, '/etc/systemd/system');
    hub.succeed('useradd --system --create-home --home-dir /var/lib/caddy caddy; mkdir /etc/caddy');
    // A lab host is a container, so its sysctl is set from outside.
    lab.gateway.succeed(`init=$(sort -n /run/lab/cgroup/hub/payload/init.scope/cgroup.procs | head -n 1)
      nsenter --net --target=$init sysctl net.ipv4.tcp_migrate_req=1`);
    // A retry would hide a request to a stopped server.
    await hub.admin.succeedAsync(CADDY_SETUP.replace(/import .*/, '$&\nlb_try_duration 0s'));
    await hub.until('Caddy serves', () =>
      /web1.*web2|web2.*web1/.test(hub.run('curl -s localhost localhost').text),
    );
    const load = new Load(lab.gateway, hub, 50, join(folderOfTest(), 'requests'));
    await load.untilAnswered(['web1 v1', 'web2 v1']);
    expect(await hub.succeedAsync('reeve job run -watch-time=1s -tag role=web -batch=1 deploy')).toContain(
      '2 succeeded',
    );
    await load.untilAnswered(['web1 v2', 'web2 v2']);
    const { sent, lost } = await load.report();
    console.info(`Lost ${lost.length} of ${sent} requests`);
    expect(lost).toEqual([]);
  });

  it('closes the port for a host that leaves', async () => {
    await web2.succeedAsync('reeve leave');
    await hub.until('web2 is removed', () => !admitted().includes(web2.address));
    expect(reaches(web2)).toBe(false);
    await hub.until('web1 reaches the port', () => reaches(web1));
  });

  it('keeps the sets through a firewall reload and a reboot, without the agent', async () => {
    hub.succeed('systemctl disable --now reeve; systemctl reload nftables');
    expect(admitted()).toEqual([web1.address]);
    await hub.reboot();
    await hub.until('web1 reaches the port', () => reaches(web1));
    expect(reaches(web2)).toBe(false);
  });

  it('empties the sets when the last web host changes its role', async () => {
    web1.succeed('reeve tags -set role=spare');
    hub.succeed('systemctl start reeve');
    await hub.until('the sets are empty', () => admitted().length === 0);
    expect(reaches(web1)).toBe(false);
  });

  it('admits only the listed IPv6 addresses', async () => {
    hub.succeed('systemctl stop reeve; ip address add fd00::1/64 dev eth0 nodad');
    web1.succeed('ip address add fd00::7/64 dev eth0 nodad');
    web2.succeed('ip address add fd00::8/64 dev eth0 nodad');
    hub.succeed(
      `/etc/reeve/nftables.sh load ${NPM_PACKAGE}/handlers-examples/nftables/fixtures/ipv6.expected`,
    );
    await hub.until('web1 reaches the port', () => reaches(web1, '[fd00::1]'));
    expect(reaches(web2, '[fd00::1]')).toBe(false);
  });
});
