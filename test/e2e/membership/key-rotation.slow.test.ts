import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { folderOfFile } from '../../support/folder.ts';
import type { Host } from '../../support/lab/host.ts';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import { Load } from '../../support/lab/load.ts';

/** Follows docs/encryption.md behind a real HAProxy that does not retry, under 100 requests per second. */

const MAX_WAIT_MS = 90_000;
const MAX_TEST_MS = MAX_LAB_START_MS + 240_000;

const WEB_SERVER = `
echo 'require("http").createServer((_, reply) => reply.end(require("os").hostname())).listen(80)' >/srv/www.js
printf '[Service]\\nExecStart=node /srv/www.js\\n[Install]\\nWantedBy=multi-user.target\\n' >/etc/systemd/system/www.service
systemctl enable --now www`;
const UNTIL_SERVING = `timeout 60 sh -c 'until curl -sf localhost; do sleep 0.1; done'`;

const BALANCER = `
sed -i '/^defaults/a retries 0' /etc/haproxy/haproxy.cfg
systemctl enable --now haproxy
reeve recipe add haproxy -set bind=:80 -now`;

const folder = folderOfFile();

function untilPrints(host: Host, command: string, text: string): Promise<unknown> {
  const prints = () => host.succeed(`${command} 2>&1 || true`).includes(text);
  return host.until(`'${command}' prints '${text}'`, prints, MAX_WAIT_MS);
}

it.runIf(canRunLab('key rotation'))(
  'a rotation locks out a stolen host, loses no request, and lets a host that was off return',
  { timeout: MAX_TEST_MS },
  async () => {
    const lab = await startLab(['lb', 'web1', 'web2', 'stolen']);
    onTestFinished(() => lab.close());
    const { lb, web1, web2, stolen } = lab.hosts;
    for (const host of Object.values(lab.hosts)) installBuild(host);
    const oldToken = lb.succeed('reeve init >/dev/null; reeve token -q').trim();
    const addServer = `${WEB_SERVER}\n${UNTIL_SERVING}\nreeve join -tag role=web ${oldToken}`;
    await Promise.all([
      web1.succeedAsync(addServer),
      web2.succeedAsync(addServer),
      stolen.succeedAsync(`reeve join ${oldToken}`),
    ]);
    lb.succeed(BALANCER);
    const load = new Load(lab.gateway, lb, 100, join(folder, 'requests.log'));
    await load.untilAnswered(['web1', 'web2']);
    await load.report();

    await web2.powerOff();
    stolen.link('down');
    await untilPrints(lb, 'reeve members -status=failed', 'stolen');
    lb.succeed('reeve force-leave -prune stolen');
    const oldKeyring = lb.succeed('cat /etc/reeve/keyring');
    expect(lb.succeed('! reeve keys -rotate 2>&1')).toContain('web2 is absent and expected back');
    expect(lb.succeed('cat /etc/reeve/keyring')).toBe(oldKeyring);
    const output = lb.succeed('reeve keys -rotate -force 2>&1');
    expect(output).toMatch(/still trust the old key.*: web2$/m);
    const token = lb.succeed('reeve token -q').trim();

    await web2.powerOn();
    web2.succeed(UNTIL_SERVING);
    await untilPrints(web2, 'reeve health', 'missed key rotation');
    await untilPrints(lb, 'reeve why web2', 'probably has a different encryption key');
    expect(web2.succeed(`! reeve join ${token} 2>&1`)).toContain('-force');
    await web2.succeedAsync(`reeve join -force ${token}`);
    await load.untilAnswered(['web1', 'web2']);
    const keyring = lb.succeed('cat /etc/reeve/keyring');
    expect(JSON.parse(keyring)).toHaveLength(1);
    for (const host of [web1, web2]) expect(host.succeed('cat /etc/reeve/keyring')).toBe(keyring);

    stolen.link('up');
    for (const { address } of [lb, web1, web2])
      await untilPrints(stolen, `reeve join ${address}`, 'different encrypt keys');
    expect(stolen.succeed(`! reeve join -force ${oldToken} 2>&1`)).toContain("rejected the token's key");
    expect(lb.succeed('reeve members -status=alive')).not.toContain('stolen');
    const { sent, lost } = await load.report();
    expect(lost).toEqual([]);
    expect(sent).toBeGreaterThan(300);
  },
);
