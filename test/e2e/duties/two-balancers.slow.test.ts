import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { folderOfFile } from '../../support/folder.ts';
import { blocksUnder } from '../../support/guides.ts';
import type { Host } from '../../support/lab/host.ts';
import { installBuild } from '../../support/lab/install.ts';
import { KEEPALIVED, startKeepalived } from '../../support/lab/keepalived.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import { Load } from '../../support/lab/load.ts';

/** Follows the guide for two load balancers, while a client sends 100 requests per second to the virtual IP. */

const GUIDE = 'docs/virtual-ip.md';
const [SETUP] = blocksUnder(GUIDE, '## Two load balancers', 'sh');
/** The reboot job of docs/rolling-deploy.md, whose `reboot_timeout` is the default. */
const DECLARE_JOB = `echo '{ "jobs": { "reboot": { "run": "systemctl reboot", "reboot": true, "drain": true } } }' | sudo tee /etc/reeve/reboot.json
sudo reeve reload
`;
const [REBOOT] = blocksUnder(GUIDE, '### Patching', 'sh');
const [REPLACE] = blocksUnder(GUIDE, '### Replacing a balancer', 'sh');
const VIRTUAL_IP = '10.0.0.100';
const MAX_RUN_MS = 300_000;
/** A request that began this close to a move may have been open on the old owner. */
const MAX_OPEN_MS = 1_500;

const APP = `
cat >/etc/haproxy/haproxy.cfg <<END
frontend app
  mode http
  bind :80
  http-request return content-type text/plain string $(hostname)
END
systemctl enable haproxy; systemctl restart haproxy
echo '{ "checks": { "app": { "http": "http://127.0.0.1/", "interval": "1s" } } }' >/etc/reeve/app.json`;

const FILL_STATE_DIRECTORY = `
systemctl stop reeve; cp -a /var/lib/reeve /run/state
mount -t tmpfs -o size=4m,mode=700 tmpfs /var/lib/reeve; cp -a /run/state/. /var/lib/reeve
systemctl start reeve; cat /dev/zero >/var/lib/reeve/filler || true`;
const RESTORE_STATE_DIRECTORY = `
rm -r /var/lib/reeve/filler /run/state; systemctl stop reeve; cp -a /var/lib/reeve /run/state
umount /var/lib/reeve; cp -a /run/state/. /var/lib/reeve; systemctl start reeve`;

/** A retry would hide a request to a stopped server. The access log would bury the journal that a failed test prints. */
const balancerFor = (webs: readonly Host[]) => `
sed -i -e '/^defaults/a retries 0' -e '/log.global/d' -e '/httplog/d' /etc/haproxy/haproxy.cfg
cat >>/etc/haproxy/haproxy.cfg <<END
frontend site
  bind :80
  default_backend app
backend app
${webs.map(({ name, address }) => `  server ${name} ${address}:80 check`).join('\n')}
END
systemctl enable haproxy; systemctl restart haproxy`;

const hasKeepalived = existsSync(KEEPALIVED);
if (!hasKeepalived) console.warn('Skipped: two load balancers, because keepalived is not installed');

describe.runIf(hasKeepalived && canRunLab('two load balancers'))(
  'two load balancers',
  { timeout: MAX_RUN_MS },
  () => {
    const folder = folderOfFile();
    let lab: Lab<'lb1' | 'lb2' | 'lb3' | 'web1' | 'web2' | 'web3'>;
    let lb1: Host;
    let lb2: Host;
    let web3: Host;
    let fleet: Host[];
    let load: Load;
    let token: string | undefined;

    const on = (hosts: readonly Host[], script: string) =>
      Promise.all(hosts.map((host) => host.admin.succeedAsync(script)));
    const shows = (host: Host, script: string, pattern: RegExp, limitMs = 60_000) =>
      host.until(
        `${script} shows ${pattern}`,
        () => pattern.test(host.run(`sleep 0.5; ${script}`).text),
        limitMs,
      );
    const isOwner = (host: Host) => shows(host, 'reeve duty', new RegExp(`owned by ${host.name}`));
    const dutyHistory = (host: Host) => host.succeed('reeve history -type=duty -format=json');

    /** Expects that the site is up, and that requests have failed only at these times, or at a change of owner on these hosts. */
    async function losesOnlyAtMoves(hosts: readonly Host[], others: number[] = []): Promise<void> {
      await load.untilAnswered(['web2', 'web3']);
      const { sent, lost } = await load.report();
      console.info(`Lost ${lost.length} of ${sent} requests`);
      const timesIn = (text: string) => text.match(/\d{4}-[\d-]+T[\d:.]+Z/g)?.map(Date.parse) ?? [];
      const moves = [...others, ...hosts.map(dutyHistory).flatMap(timesIn)];
      const isAtMove = (at: number) => moves.some((move) => Math.abs(move - at) < MAX_OPEN_MS);
      expect(lost.filter((request) => !timesIn(request).some(isAtMove))).toEqual([]);
    }

    beforeAll(async () => {
      lab = await startLab(['lb1', 'lb2', 'lb3', 'web1', 'web2', 'web3']);
      ({ lb1, lb2, web3 } = lab.hosts);
      const webs = [lab.hosts.web1, lab.hosts.web2, web3];
      fleet = [lb1, lb2, ...webs];
      for (const host of Object.values(lab.hosts)) {
        installBuild(host);
        host.succeed(webs.includes(host) ? APP : balancerFor(webs));
      }
      startKeepalived(lb2, VIRTUAL_IP);
      token = lb1.succeed('reeve init >/dev/null; reeve token -q').trim();
      await Promise.all([
        on([lb2], `sudo reeve join ${token}`),
        on(webs, `sudo reeve join -tag role=web ${token}`),
      ]);
      await on(fleet, DECLARE_JOB);
      await shows(web3, `curl -s -m 1 ${VIRTUAL_IP}`, /web/);
      load = new Load(lab.gateway, lb1, 100, join(folder, 'requests'), VIRTUAL_IP);
    }, MAX_LAB_START_MS);
    afterAll(() => lab?.close());

    it('take the address over from keepalived', async () => {
      await on([lb1], SETUP);
      await isOwner(lb1);
      const stoppedAt = Date.now();
      await on([lb2], `sudo systemctl stop keepalived\n${SETUP}`);
      await losesOnlyAtMoves([lb1], [stoppedAt]);
    });

    it('keep the site up while one run reboots all five hosts', async () => {
      await shows(web3, 'reeve health -all', /^OK/);
      await on(fleet, 'sudo touch /run/old-boot');
      web3.admin.succeed(REBOOT.replace('-batch', '-detach -watch-time=1s -batch'));
      // The command throws while web3 reboots, and is then repeated.
      const runs = () => web3.succeedAsync('reeve job list');
      await expect
        .poll(runs, { timeout: MAX_RUN_MS - 30_000, interval: 2_000 })
        .toMatch(/ succeeded .*5 succeeded/);
      await on(fleet, 'test ! -e /run/old-boot');
      await losesOnlyAtMoves([lb1, lb2]);
    });

    it("fail over at a reboot and at a power cut while the third voter's disk is full", async () => {
      const { web1 } = lab.hosts;
      await shows(web3, 'reeve health -all', /^OK/);
      web1.succeed(FILL_STATE_DIRECTORY);
      await shows(web1, 'reeve health', /is full|no space left/);
      const [first, second] = lb1.succeed('reeve duty').includes('owned by lb1') ? [lb1, lb2] : [lb2, lb1];
      await web3.succeedAsync(`reeve job run -watch-time=0 -node=${first.name} reboot`);
      await isOwner(second);
      await losesOnlyAtMoves([lb1, lb2]);
      await shows(first, 'reeve duty -json | grep -c \'"voting"\'', /^3/);
      const cutAt = Date.now();
      await second.cutPower();
      await isOwner(first);
      await losesOnlyAtMoves([first], [cutAt, cutAt + MAX_OPEN_MS]);
      await second.powerOn();
      web1.succeed(RESTORE_STATE_DIRECTORY);
      await shows(web3, 'reeve health -all', /^OK/);
    });

    it('are not rebooted while the third voter is off', async () => {
      await on([lb1, lb2], 'sudo touch /run/old-boot');
      await lab.hosts.web1.powerOff();
      const run = web3.succeedAsync(
        'reeve job run -watch-time=0 -node=lb1 -node=lb2 -batch=2 -drain-timeout=5s reboot',
      );
      await expect(run).rejects.toThrow(/voter/);
      await on([lb1, lb2], 'test -e /run/old-boot');
      await losesOnlyAtMoves([]);
      await lab.hosts.web1.powerOn();
      await shows(web3, 'reeve health -all', /^OK/);
    });

    it('stop a run at an HAProxy that does not start, and keep the other balancer', async () => {
      lb1.succeed('systemctl disable haproxy');
      await on([lb1], DECLARE_JOB.replace('"drain": true', '"drain": true, "checks_timeout": "5s"'));
      const run = web3.succeedAsync('reeve job run -watch-time=0 -node=lb1 -node=lb2 -batch=2 reboot');
      await expect(run).rejects.toThrow(/lb1.*haproxy/);
      lb2.succeed('test -e /run/old-boot');
      await isOwner(lb2);
      await losesOnlyAtMoves([lb1, lb2]);
      lb1.succeed('systemctl enable --now haproxy; reeve maint off');
      await shows(lb2, 'reeve members -name=lb1', /health=passing/);
    });

    it('move the address when HAProxy stops, and keep its owner while a balancer is replaced', async () => {
      lb2.succeed('systemctl stop haproxy');
      await isOwner(lb1);
      await load.untilAnswered(['web2', 'web3']);
      await load.report();
      const losses = () => dutyHistory(lb1).match(/lost/g);
      const before = losses();
      await lb2.powerOff();
      const { lb3 } = lab.hosts;
      await on([lb3], `sudo reeve join ${token}`);
      await on([lb1], REPLACE);
      await on([lb3], SETUP.replace('lb2', 'lb3'));
      await shows(web3, 'reeve health -all', /^OK/);
      expect(losses()).toEqual(before);
      await losesOnlyAtMoves([]);
    });
  },
);
