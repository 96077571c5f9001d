import { existsSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';

const NGINX = '/usr/sbin/nginx';

const SET_UP = `systemctl stop haproxy; mkdir -p /etc/nginx/conf.d /var/lib/nginx /var/log/nginx
echo 'events {} http { include conf.d/*.conf; }' >/etc/nginx/nginx.conf
echo 'nameserver 127.0.0.9' >/etc/nginx/resolv; echo 'hosts: dns files' >/etc/nginx/nsswitch
printf '%s\\n' [Service] 'ExecStart=${NGINX} -g "daemon off;"' 'ExecReload=sh -c "echo >>/run/reloads; kill -HUP $MAINPID"' \\
  'Environment="RES_OPTIONS=timeout:6 attempts:1" LOCALDOMAIN=.' \\
  'BindPaths=/etc/nginx/resolv:/etc/resolv.conf /etc/nginx/nsswitch:/etc/nsswitch.conf' >/etc/systemd/system/nginx.service
systemctl daemon-reload; systemctl start nginx
systemd-run node -e 'require("dgram").createSocket("udp4").bind(53, "127.0.0.9")'
for name in a b c d e f; do
  reeve recipe add nginx -name $name -set upstream=$name -set probe=off -target /etc/nginx/conf.d/$name.conf -now
done`;

/** Each load then waits 6 s for a name server that never answers. */
const SLOW_DOWN = `echo '127.0.0.1 slow' >>/etc/hosts
echo 'upstream slow { server slow:1; }' >/etc/nginx/conf.d/slow.conf; : >/run/reloads`;

const hasNginx = existsSync(NGINX);
if (!hasNginx) console.warn('Skipped: a slow nginx, because nginx is not installed');

it.runIf(hasNginx && canRunLab('a slow nginx'))(
  'confirms a drain through six files of an nginx that loads for 6 s within 30 s',
  { timeout: MAX_LAB_START_MS + 180_000 },
  async () => {
    const lab = await startLab(['lb', 'web']);
    onTestFinished(() => lab.close());
    const { lb, web } = lab.hosts;
    for (const host of [lb, web]) installBuild(host);
    lb.copy(NGINX, '/usr/sbin');
    const token = (await lb.succeedAsync('reeve init -tag role=web >/dev/null; reeve token -q')).trim();
    await web.succeedAsync(`reeve join -tag role=web ${token}`);
    await lb.succeedAsync(SET_UP);
    await lb.until('six loaded files', () => lb.run('reeve health').code === 0);
    lb.succeed(SLOW_DOWN);

    const began = performance.now();
    await web.succeedAsync('reeve maint on -wait -timeout 30s');
    const seconds = (performance.now() - began) / 1_000;
    const reloads = Number(lb.succeed('wc -l </run/reloads'));
    console.info(`The drain took ${seconds.toFixed(1)} s and ${reloads} reloads`);
    expect(seconds).toBeGreaterThan(6);
    expect(reloads).toBeLessThanOrEqual(3);
  },
);
