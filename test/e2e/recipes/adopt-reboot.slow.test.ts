import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { folderOfTest } from '../../support/folder.ts';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import { Load } from '../../support/lab/load.ts';

/** The application answers 503 unless /run/ready exists at its start, and a boot removes that file. */
const APP = `
printf '%s\\n' global 'maxconn 100' 'frontend app' 'mode http' 'bind :9000' '.if defined(READY)' \\
  "http-request return content-type text/plain string $(hostname)" .endif >/etc/app.cfg
printf '%s\\n' [Service] EnvironmentFile=-/run/ready 'ExecStart=haproxy -db -f /etc/app.cfg' \\
  [Install] WantedBy=multi-user.target >/etc/systemd/system/app.service
systemctl enable app`;
const READY = 'echo READY=1 >/run/ready; systemctl restart app';

/** A retry would hide a request to a stopped server. */
const BALANCER = `
sed -i -e '/log.global/d' -e '/httplog/d' /etc/haproxy/haproxy.cfg
printf '%s\\n' 'listen app' 'bind :80' 'retries 0' 'option httpchk' 'default-server inter 12s rise 1' \\
  'server a 10.0.0.1:9000 check' 'server b 10.0.0.2:9000 check' 'server c 10.0.0.3:9000 check' >>/etc/haproxy/haproxy.cfg
systemctl restart haproxy`;

it.runIf(canRunLab('reboots behind an HTTP check'))(
  'loses no request while a rebooted host starts slowly, and another shuts down before its first check',
  { timeout: MAX_LAB_START_MS + 240_000 },
  async () => {
    const lab = await startLab(['lb', 'web1', 'web2']);
    onTestFinished(() => lab.close());
    const { lb, web1, web2 } = lab.hosts;
    for (const host of [lb, web1, web2]) {
      installBuild(host);
      host.succeed(`${APP}; ${READY}`);
    }
    const token = lb.succeed('reeve init -tag role=web >/dev/null; reeve token -q').trim();
    for (const host of [web1, web2]) host.succeed(`reeve join -tag role=web ${token}`);
    lb.succeed(BALANCER);
    expect(lb.succeed('reeve recipe add haproxy -set backend=app -now')).toContain(
      "through HAProxy's admin socket",
    );
    const lastReload = (): string => lb.succeed('systemctl show -p ExecReload haproxy');
    const adoption = lastReload();
    const load = new Load(lab.gateway, lb, 20, join(folderOfTest(), 'load'));
    await load.untilAnswered(['lb', 'web1', 'web2']);

    await web1.reboot();
    await lb.until('web1 is listed', () => lb.run("grep 'server web1' /etc/haproxy/haproxy.cfg").code === 0);
    await web2.reboot();
    for (const host of [web1, web2]) host.succeed(READY);
    await load.untilAnswered(['lb', 'web1', 'web2']);

    expect((await load.report()).lost).toEqual([]);
    expect(web2.succeed('journalctl -u reeve-drain')).toContain('This host is drained.');
    expect(lastReload()).toBe(adoption);
  },
);
