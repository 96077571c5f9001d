import { expect, it, onTestFinished } from 'vitest';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';

/** Each service records at its stop whether the drain has ended. `api.socket` names a service with another name. */
const UNITS = `
cd /etc/systemd/system
printf '%s\\n' [Socket] ListenStream=8001 [Install] WantedBy=sockets.target >shop.socket
printf '%s\\n' [Socket] ListenStream=8002 Service=backend.service [Install] WantedBy=sockets.target >api.socket
for name in shop backend; do
  printf '%s\\n' [Service] 'ExecStart=sleep infinity' \\
    "ExecStop=sh -c 'echo $name \\$\\$(systemctl is-active reeve-drain) >>/var/stops'" >$name.service
done
systemctl enable --now shop.socket api.socket
systemctl start shop backend`;

it.runIf(canRunLab('the drain before socket-activated services'))(
  'a shutdown stops socket-activated services only after the drain, and the boot does not start them',
  { timeout: MAX_LAB_START_MS + 120_000 },
  async () => {
    const lab = await startLab(['web1']);
    onTestFinished(() => lab.close());
    const { web1 } = lab.hosts;
    installBuild(web1);
    web1.succeed('systemctl enable --now reeve');
    await web1.until('the drain is armed', () => web1.run('systemctl is-active reeve-drain').code === 0);
    web1.succeed(UNITS);
    await web1.reboot();
    expect(web1.succeed('sort /var/stops').trim()).toBe('backend inactive\nshop inactive');
    expect(web1.run('systemctl is-active --quiet shop backend').code).not.toBe(0);
    expect(web1.succeed('journalctl --no-pager')).not.toMatch(/ordering cycle|sockets\.conf/);
  },
);
