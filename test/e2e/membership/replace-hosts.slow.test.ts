import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { folderOfFile } from '../../support/folder.ts';
import type { Host } from '../../support/lab/host.ts';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import { Load } from '../../support/lab/load.ts';

/** Reboots and replaces the web hosts behind a real HAProxy that does not retry, under 100 requests per second. */

const NAMES = ['lb', 'web1', 'web2', 'web3', 'web4', 'web5', 'web6'] as const;
const MAX_RECOVERY_MS = 90_000;
const MAX_TEST_MS = 240_000;

/** Answers with the host's name. The unit knows nothing of reeve, and /slow makes it listen later than the agent. */
const WEB_SERVER = `
echo 'const [fs, http, os] = ["fs", "http", "os"].map(require);
setTimeout(() => http.createServer((_, reply) => reply.end(os.hostname())).listen(80), fs.existsSync("/slow") ? 4000 : 0)' >/srv/www.js
printf '[Service]\\nExecStart=node /srv/www.js\\n[Install]\\nWantedBy=multi-user.target\\n' >/etc/systemd/system/www.service
systemctl enable --now www
timeout 60 sh -c 'until curl -sf localhost; do sleep 0.1; done'`;

const BALANCER = `
sed -i '/^defaults/a retries 0' /etc/haproxy/haproxy.cfg
systemctl enable --now haproxy reeve
reeve recipe add haproxy -set bind=:80 -now`;

const folder = folderOfFile();

describe.runIf(canRunLab('replacing hosts'))('the web hosts behind HAProxy', { timeout: MAX_TEST_MS }, () => {
  let lab: Lab<(typeof NAMES)[number]>;
  let load: Load;

  async function addServer(host: Host, more: object = {}): Promise<void> {
    const config = { retry_join: [lab.hosts.lb.address], tags: { role: 'web' }, ...more };
    await host.succeedAsync(`${WEB_SERVER}
      echo '${JSON.stringify(config)}' >/etc/reeve/reeve.json
      systemctl enable --now reeve`);
  }

  async function untilServing(...names: string[]): Promise<void> {
    const { lb } = lab.hosts;
    const listed = () => lb.succeed('cat /etc/haproxy/haproxy.cfg').match(/(?<=^\s*server )\S+/gm) ?? [];
    await lb.until(`HAProxy lists ${names}`, () => `${listed().toSorted()}` === `${names}`, MAX_RECOVERY_MS);
    await load.untilAnswered(names);
  }

  async function expectNoLoss(): Promise<void> {
    const { sent, lost } = await load.report();
    expect(lost).toEqual([]);
    expect(sent).toBeGreaterThan(300);
  }

  beforeAll(async () => {
    lab = await startLab(NAMES);
    const { lb, web1, web2 } = lab.hosts;
    for (const host of Object.values(lab.hosts)) installBuild(host);
    lb.succeed('systemctl start reeve');
    const checks = { www: { http: 'http://127.0.0.1/' } };
    await Promise.all([addServer(web1, { checks, rpc_auth: 'secret' }), addServer(web2)]);
    await lb.until('web2 joins', () => lb.succeed('reeve members').includes('web2'));
    lb.succeed(BALANCER);
    load = new Load(lab.gateway, lb, 100, join(folder, 'requests.log'));
    await untilServing('web1', 'web2');
    await load.report();
  }, MAX_LAB_START_MS);
  afterAll(() => lab?.close());

  it('lose no request in a reboot, and return when their checks pass', async () => {
    const { web1 } = lab.hosts;
    web1.succeed('touch /slow');
    await web1.reboot();
    await untilServing('web1', 'web2');
    await expectNoLoss();
  });

  it('do not drain when only the units restart', async () => {
    const { web2 } = lab.hosts;
    web2.succeed('systemctl restart reeve-drain; systemctl restart reeve');
    expect(web2.succeed('journalctl -u reeve')).not.toContain('Maintenance');
    await untilServing('web1', 'web2');
  });

  it('lose no request when each is replaced with poweroff', async () => {
    const { web1, web2, web3, web4 } = lab.hosts;
    await Promise.all([addServer(web3), web1.powerOff()]);
    await untilServing('web2', 'web3');
    await Promise.all([addServer(web4), web2.powerOff()]);
    await untilServing('web3', 'web4');
    await expectNoLoss();
  });

  it('are replaced without a command after all have lost power', async () => {
    const { web3, web4, web5, web6 } = lab.hosts;
    await Promise.all([web3.cutPower(), web4.cutPower()]);
    await Promise.all([addServer(web5), addServer(web6)]);
    await untilServing('web5', 'web6');
  });
});
