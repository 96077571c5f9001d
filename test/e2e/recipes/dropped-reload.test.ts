import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { folderOfFile } from '../../support/folder.ts';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import { Load } from '../../support/lab/load.ts';

/** A listener on a taken port makes HAProxy and nginx drop a reload, although `systemctl reload` succeeds. */

const NGINX = '/usr/sbin/nginx';

const APP = `
printf '%s\\n' 'frontend app' 'mode http' 'bind :9000' "http-request return content-type text/plain string $(hostname)" >/etc/app.cfg
systemd-run --unit=app haproxy -db -dR -f /etc/app.cfg`;

const PROGRAMS = [
  {
    unit: 'haproxy',
    file: '/etc/haproxy/haproxy.cfg',
    setUp: `sed -i -e '/log.global/d' -e '/httplog/d' /etc/haproxy/haproxy.cfg
      printf '%s\\n' 'frontend other' 'bind :8001' >>/etc/haproxy/haproxy.cfg; systemctl restart haproxy
      reeve recipe add haproxy -set port=9000 -set bind=:80 -now`,
  },
  {
    unit: 'nginx',
    file: '/etc/nginx/nginx.conf',
    setUp: `systemctl stop haproxy; mkdir -p /etc/nginx/conf.d /var/lib/nginx /var/log/nginx
      echo 'events {} http { access_log off; include conf.d/*.conf; server { listen 80; listen 8001; location / { proxy_pass http://web; } } }' >/etc/nginx/nginx.conf
      printf '%s\\n' [Service] 'ExecStart=${NGINX} -g "daemon off;"' 'ExecReload=${NGINX} -s reload' >/etc/systemd/system/nginx.service
      systemctl daemon-reload; reeve recipe add nginx -set port=9000 -now; systemctl start nginx`,
  },
];

const hasNginx = existsSync(NGINX);
if (!hasNginx) console.warn('Skipped: dropped reloads, because nginx is not installed');

describe.runIf(hasNginx && canRunLab('dropped reloads'))('a dropped reload', { timeout: 180_000 }, () => {
  const folder = folderOfFile();
  let lab: Lab<'lb' | 'web'>;

  beforeAll(async () => {
    lab = await startLab(['lb', 'web']);
    const { lb, web } = lab.hosts;
    for (const host of [lb, web]) {
      installBuild(host);
      host.succeed(APP);
    }
    lb.copy(NGINX, '/usr/sbin');
    const token = lb.succeed('reeve init -tag role=web >/dev/null; reeve token -q').trim();
    web.succeed(`reeve join -tag role=web ${token}`);
  }, MAX_LAB_START_MS);
  afterAll(() => lab?.close());

  it.each(PROGRAMS)(
    'of $unit holds a drain until the operator has reloaded it',
    async ({ unit, file, setUp }) => {
      const { lb, web } = lab.hosts;
      lb.succeed(`mkdir /etc/systemd/system/${unit}.service.d
      printf '%s\\n' [Service] 'ExecReload=sh -c "echo >>/run/reloads"' >/etc/systemd/system/${unit}.service.d/count.conf
      systemctl daemon-reload; ${setUp}`);
      web.succeed('reeve maint off');
      const load = new Load(lab.gateway, lb, 20, join(folder, unit));
      onTestFinished(load.stop);
      await load.untilAnswered(['lb', 'web']);
      const isReported = () => lb.run('reeve health').text.includes(`${unit} has not loaded`);

      lb.succeed(`sed -i s/8001/9000/ ${file}; : >/run/reloads`);
      web.succeed('reeve maint on');
      await lb.until('the warning', isReported);
      lb.succeed('reeve restart');
      await lb.until('the warning after a restart', isReported);
      expect(web.run('reeve maint on -wait -timeout 4s').code).not.toBe(0);
      await load.untilAnswered(['web']);

      lb.succeed(`sed -i -E 's/(bind :|listen )9000/\\18001/' ${file}; systemctl reload ${unit}`);
      web.succeed('reeve maint on -wait');
      await load.report();
      await load.untilAnswered(['lb']);
      expect((await load.report()).responses).not.toContain('web');
      expect([isReported(), lb.succeed('wc -l </run/reloads').trim()]).toEqual([false, '2']);
    },
  );
});
