import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { VERSION } from '../../../src/base/release.ts';
import { folderOfFile } from '../../support/folder.ts';
import { hasCommit, previousDebianPackage } from '../../support/host/earlier-release.ts';
import { START_APP } from '../../support/lab/balancer-pair.ts';
import { addEventHandlers, expectEachEventOnce, startSending } from '../../support/lab/event-stream.ts';
import { copyDebianPackage } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import { Load } from '../../support/lab/load.ts';
import { PREVIOUS } from '../../support/releases.ts';

/** A load balancer with installed recipes changes its package. Each test continues with the cluster of the one before. */

const MAX_BUILD_MS = 300_000;
const WHAT = 'an upgrade with installed recipes';
const NGINX = '/usr/sbin/nginx';

const backend = (name: string, port: number, own = '10.0.0.1'): string =>
  `'listen ${name}' 'bind :${port}' 'option httpchk' 'server a ${own}:9000 check' 'server b 10.0.0.2:9000 check'`;

const BALANCERS = `
sed -i -e '/log.global/d' -e '/httplog/d' /etc/haproxy/haproxy.cfg
printf '%s\\n' ${backend('later', 80)} ${backend('plain', 81)} ${backend('socket', 82)} ${backend('loopback', 83, '127.0.0.1')} >>/etc/haproxy/haproxy.cfg
mkdir -p /etc/nginx/conf.d /var/lib/nginx /var/log/nginx
echo 'events {} http { include conf.d/*.conf; }' >/etc/nginx/nginx.conf
printf '%s\\n' [Service] 'ExecStart=${NGINX} -g "daemon off;"' 'ExecReload=${NGINX} -s reload' >/etc/systemd/system/nginx.service
systemctl daemon-reload; systemctl restart haproxy nginx`;

const RECIPES = [
  'hosts',
  'nginx -set port=9000',
  'haproxy -name plain -set backend=plain',
  'haproxy -name loopback -set backend=loopback',
  "haproxy -name socket -set backend=socket -set reload='/etc/reeve/socket.sh socket systemctl reload haproxy'",
];

const FILES_AND_RELOADS = `
stat -c '%n %i %y' /etc/hosts /etc/haproxy/haproxy.cfg /etc/nginx/conf.d/*.conf
find /etc/reeve -type f | sort | xargs sha256sum
journalctl --sync; journalctl -u haproxy -u nginx | grep -E 'systemd.*(Reload|Start)'`;

const work = folderOfFile();
let earlier: string | undefined;

const hasNginx = existsSync(NGINX);
if (!hasNginx) console.warn(`Skipped: ${WHAT}, because nginx is not installed`);

describe
  .runIf(hasNginx && canRunLab(WHAT) && hasCommit(PREVIOUS.commit, WHAT))
  .each(['an encrypted', 'a plain'])(`${WHAT} in %s cluster`, { timeout: 240_000 }, (kind) => {
  let lab: Lab<'lb' | 'web'>;
  let load: Load;

  beforeAll(async () => {
    earlier ??= previousDebianPackage(work);
    lab = await startLab(['lb', 'web']);
    const { lb, web } = lab.hosts;
    copyDebianPackage([lb, web], `/opt/${VERSION}`);
    for (const host of [lb, web]) {
      host.copy(earlier, `/opt/${PREVIOUS.version}`);
      await host.succeedAsync(`dpkg -i /opt/${PREVIOUS.version}/*.deb; ${START_APP}`);
      addEventHandlers(host);
    }
    if (kind === 'a plain') {
      lb.succeed('touch /etc/reeve/plain; systemctl enable --now reeve; reeve tags -save -set role=web');
      web.succeed('touch /etc/reeve/plain; systemctl enable --now reeve; reeve join -tag role=web 10.0.0.1');
    } else {
      const token = lb.succeed('reeve init -tag role=web >/dev/null; reeve token -q').trim();
      web.succeed(`reeve join -tag role=web ${token}`);
    }
    lb.copy(NGINX, '/usr/sbin');
    lb.succeed(BALANCERS);
    for (const recipe of RECIPES) await lb.succeedAsync(`reeve recipe add ${recipe} -now`);
    load = new Load(lab.gateway, lb, 20, join(work, `load of ${kind}`));
    startSending(web);
  }, MAX_BUILD_MS + MAX_LAB_START_MS);
  afterAll(() => lab?.close());

  /** Lets every renderer finish a render first. */
  async function filesAndReloads(): Promise<string> {
    const { lb } = lab.hosts;
    const { renderers } = JSON.parse(lb.succeed('reeve render -json'));
    for (const { name } of renderers)
      await lb.until(`a render of ${name}`, () => lb.run(`reeve render ${name}`).code === 0);
    return lb.succeed(FILES_AND_RELOADS);
  }

  async function expectQuietInstall(version: string): Promise<void> {
    const before = await filesAndReloads();
    for (const host of Object.values(lab.hosts)) {
      await host.succeedAsync(`apt-get install -y --allow-downgrades /opt/${version}/*.deb`);
      expect(host.succeed('reeve info')).toContain(`reeve ${version}`);
    }
    expect(await filesAndReloads()).toBe(before);
  }

  async function expectDrainAndReturn(): Promise<void> {
    const { web } = lab.hosts;
    await web.succeedAsync('reeve maint on -wait');
    expect((await load.report()).lost).toEqual([]);
    await load.untilAnswered(['lb']);
    expect(await load.report()).toMatchObject({ lost: [], responses: ['lb'] });
    web.succeed('reeve maint off');
    await load.untilAnswered(['lb', 'web']);
  }

  it('changes no file and reloads nothing', () => expectQuietInstall(VERSION));

  it('can be rolled back with a recipe of the new release', async () => {
    const added = lab.hosts.lb.succeed('reeve recipe add haproxy -name later -set backend=later -now');
    expect(added).toContain("through HAProxy's admin socket");
    await expectDrainAndReturn();
    await expectQuietInstall(PREVIOUS.version);
    await expectDrainAndReturn();
  });

  it('can be repeated after the old release has added that recipe again', async () => {
    lab.hosts.lb.succeed('reeve recipe add haproxy -name later -now');
    await expectQuietInstall(VERSION);
    await expectDrainAndReturn();
  });

  it('has neither lost nor repeated an event', async () => {
    const { accepted } = await expectEachEventOnce([lab.hosts.web], Object.values(lab.hosts));
    expect(accepted).toBeGreaterThan(20);
  });
});
