import { execFileSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DEPLOY_JOB } from '../../support/deploy-job.ts';
import { blocksUnder, withShortWatch } from '../../support/guides.ts';
import type { Host } from '../../support/lab/host.ts';
import { debianPackage } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import { Load } from '../../support/lab/load.ts';
import { removeFolder } from '../../support/remove-folder.ts';

/**
 * Follows the guides for deploys, reboots and upgrades on systemd hosts with the Debian package, while a client sends
 * requests through HAProxy. The tests share the hosts, and the last test leaves them in maintenance mode.
 */

const REQUESTS_PER_SECOND = 100;
const MAX_TEST_MS = 240_000;
const GUIDE = 'docs/rolling-deploy.md';
const [SCRIPT] = blocksUnder(GUIDE, '## 1. Declare the job', 'sh');
const DEPLOY = withShortWatch(blocksUnder(GUIDE, '## 2. Deploy', 'sh')[0]);
const REBOOT = withShortWatch(blocksUnder(GUIDE, '## Rolling reboot', 'sh')[0]);

/**
 * Responds with the host's name and the release that it started in. The release `broken` fails its health check.
 * `systemctl restart app` returns before the server listens, and blocks while /run/pause exists.
 */
const APP = `
for release in v41 v42 v43 broken; do
  mkdir -p /srv/app/releases/$release; cd /srv/app/releases/$release
  printf "$(hostname) $release" >index.html
  [ $release = broken ] || touch health
done
ln -s releases/v41 /srv/app/current
cat >/etc/systemd/system/app.service <<END
[Service]
WorkingDirectory=/srv/app/current
ExecStartPre=sh -c 'echo start >>/run/starts; while [ -e /run/pause ]; do sleep 0.1; done'
ExecStart=python3 -m http.server 80
StandardError=null
[Install]
WantedBy=multi-user.target
END
systemctl enable --now app`;

/** A retry would hide a request to a stopped server. The access log would bury the journal that a failed test prints. */
const HAPROXY = `sed -i -e '/^defaults/a retries 0' -e '/log.global/d' -e '/httplog/d' /etc/haproxy/haproxy.cfg
systemctl enable --now haproxy`;

/** Repacks the package $1 as $2/reeve.deb with a higher version. Compression would take most of the test's time. */
const REPACK = `dpkg-deb --raw-extract "$1" "$2/tree"
sed -i '/^Version:/s/$/+next/' "$2/tree/DEBIAN/control"
dpkg-deb -Znone --build "$2/tree" "$2/reeve.deb"`;

describe.runIf(canRunLab('rolling jobs'))('rolling jobs behind HAProxy', { timeout: MAX_TEST_MS }, () => {
  let work: string;
  let lab: Lab<'lb' | 'web1' | 'web2'>;
  let lb: Host;
  let web1: Host;
  let webs: Host[];
  let all: Host[];
  let load: Load;

  const on = (hosts: readonly Host[], script: string): Promise<string[]> =>
    Promise.all(hosts.map((host) => host.succeedAsync(script)));
  const declare = (hosts: readonly Host[], name: string, config: string): Promise<string[]> =>
    on(hosts, `cat >/etc/reeve/${name}.json <<'END'\n${config}END\nsystemctl reload reeve`);
  const mainPid = (host: Host): string => host.succeed('systemctl show -P MainPID reeve').trim();

  beforeAll(async () => {
    work = mkdtempSync(join(tmpdir(), 'reeve-rolling-'));
    const deb = debianPackage(work);
    execFileSync('sh', ['-ec', REPACK, 'sh', deb, work]);
    lab = await startLab(['lb', 'web1', 'web2']);
    ({ lb, web1 } = lab.hosts);
    webs = [web1, lab.hosts.web2];
    all = [lb, ...webs];
    for (const host of all) host.copy(deb, '/root');
    await Promise.all([
      on(all, 'dpkg -i /root/reeve_*.deb; touch /etc/reeve/plain'),
      on(webs, APP),
      on([lb], HAPROXY),
    ]);
    const token = lb.succeed('reeve init >/dev/null; reeve token -q').trim();
    await on(webs, `reeve join -tag role=web ${token}`);
    const install = `sudo install /dev/stdin /etc/reeve/switch-release.sh <<'END'\n${SCRIPT}END\n`;
    await Promise.all(webs.map((host) => host.admin.succeedAsync(install)));
    await declare(webs, 'deploy', DEPLOY_JOB);
    const arePassing = (): boolean => lb.succeed('reeve members').match(/health=passing/g)?.length === 2;
    await lb.until('the checks pass', arePassing);
    lb.succeed('reeve recipe add haproxy -set bind=:80 -now');
    await lb.until('HAProxy serves', () =>
      /web1.*web2|web2.*web1/.test(lb.run('curl -s localhost localhost').text),
    );
    load = new Load(lab.gateway, lb, REQUESTS_PER_SECOND, join(work, 'requests'));
    await load.untilAnswered(['web1 v41', 'web2 v41']);
  }, MAX_LAB_START_MS);
  afterAll(async () => {
    await lab?.close();
    removeFolder(work);
  });

  const releases = (): string[] =>
    webs.map((host) => host.succeed('basename $(readlink /srv/app/current)').trim());

  /** Expects that each host serves its current release, and that no request was lost. Returns the responses since the last call. */
  async function servesWithoutLoss(): Promise<string[]> {
    await load.untilAnswered(releases().map((release, at) => `web${at + 1} ${release}`));
    const { sent, lost, responses } = await load.report();
    console.info(`Lost ${lost.length} of ${sent} requests`);
    expect(lost).toEqual([]);
    return responses;
  }

  it("runs the guide's deploy at the first attempt", async () => {
    expect(await lb.succeedAsync(DEPLOY)).toContain(': 2 succeeded');
    expect(releases()).toEqual(['v42', 'v42']);
    await servesWithoutLoss();
  });

  it("completes a deploy whose target's agent is killed while the script runs", async () => {
    web1.succeed('touch /run/pause; rm /run/starts');
    const killAgent = async (): Promise<void> => {
      await web1.until(
        'the script restarts the app',
        () => web1.run('test -e /run/starts').code === 0,
        60_000,
      );
      const killed = mainPid(web1);
      web1.succeed(`kill -KILL ${killed}`);
      const isReplaced = (): boolean =>
        mainPid(web1) !== killed && web1.run('systemctl is-active reeve').code === 0;
      await web1.until('systemd restarts the agent', isReplaced);
      web1.succeed('rm /run/pause');
    };
    const [output] = await Promise.all([lb.succeedAsync(DEPLOY.replaceAll('v42', 'v43')), killAgent()]);
    expect(output).toContain(': 2 succeeded');
    expect(web1.succeed('cat /run/starts')).toBe('start\n');
    expect(releases()).toEqual(['v43', 'v43']);
    await servesWithoutLoss();
  });

  it('reboots one host after another', async () => {
    await declare(webs, 'reboot', blocksUnder(GUIDE, '## Rolling reboot', 'json')[0]);
    await on(webs, 'touch /run/old-boot');
    expect(await lb.succeedAsync(REBOOT)).toContain(': 2 succeeded');
    await on(webs, 'test ! -e /run/old-boot');
    await servesWithoutLoss();
  });

  it("upgrades reeve's own package with apt on every host, including the coordinator", async () => {
    await declare(all, 'upgrade', blocksUnder('docs/upgrade.md', '### With a job', 'json')[0]);
    for (const host of all) host.copy(join(work, 'reeve.deb'), '/opt');
    const since = `@${Math.floor(Date.now() / 1_000)}`;
    const [upgrade] = blocksUnder('docs/upgrade.md', '### With a job', 'sh');
    expect(await lb.admin.succeedAsync(withShortWatch(upgrade))).toContain(': 3 succeeded');
    for (const host of all) {
      expect(host.succeed('dpkg-query -W reeve')).toMatch(/\+next$/m);
      // The main process stays as the supervisor of the new agent. The old executable is listed with "(deleted)".
      const programs = host.run(`pgrep --parent ${mainPid(host)} | xargs -I PID readlink /proc/PID/exe`);
      expect(programs.text).toMatch(/^\/usr\/bin\/reeve$/m);
      expect(host.succeed(`journalctl -u reeve --since ${since}`)).not.toMatch(
        /EventMember(Failed|Leave)|KILL/,
      );
    }
    await servesWithoutLoss();
  });

  it('returns a host to service without a reboot if the script exits 99', async () => {
    const [job] = blocksUnder(GUIDE, '### Rebooting only the hosts that need it', 'json');
    await declare([web1], 'reboot', job.replace('"drain": true', '$&, "drain_wait": "0s"'));
    web1.succeed('touch /run/old-boot');
    expect(await lb.succeedAsync('reeve job run -watch-time=1s -node=web1 reboot')).toContain(
      ': 1 succeeded',
    );
    web1.succeed('test -e /run/old-boot');
    await servesWithoutLoss();
  });

  it('stops a broken release at the canary, which stays drained until it is rolled back', async () => {
    await declare([web1], 'deploy', DEPLOY_JOB.replace('"2m"', '"2s"'));
    expect(lb.run(DEPLOY.replaceAll('v42', 'broken'))).toEqual({
      code: 1,
      text: expect.stringMatching(/the checks did not pass.*1 failed, 1 not started/s),
    });
    expect(lb.succeed('grep -o "server web." /etc/haproxy/haproxy.cfg')).toBe('server web2\n');

    await declare([web1], 'deploy', DEPLOY_JOB.replace('"5s"', '"0s"'));
    const [rollBack] = blocksUnder(GUIDE, '## 3. Roll back a broken release', 'sh');
    expect(await lb.succeedAsync(withShortWatch(rollBack))).toContain(': 2 succeeded');
    expect(releases()).toEqual(['v41', 'v41']);
    expect(await servesWithoutLoss()).not.toContain('web1 broken');
  });

  it("does not run the job while the balancer is on hold, and keeps an operator's maintenance", async () => {
    const before = releases();
    lab.hosts.web2.succeed('reeve maint on');
    await lb.until(
      'HAProxy drops web2',
      () => lb.run('grep "server web2" /etc/haproxy/haproxy.cfg').code === 1,
    );
    web1.succeed('reeve maint on');
    await lb.until('a guard keeps the last server', () =>
      lb.run('reeve render -list').text.includes('allow_empty'),
    );

    expect(lb.run('reeve job run -node=web1 -min-healthy=0 -drain-timeout=3s deploy v42')).toEqual({
      code: 1,
      text: expect.stringContaining(
        "not confirmed within 3s by lb: renderer 'haproxy' is on hold (allow_empty",
      ),
    });
    expect(releases()).toEqual(before);
    expect(lb.succeed('reeve members -name=web1')).toContain('maint=');
    expect((await load.report()).lost).toEqual([]);
  });
});
