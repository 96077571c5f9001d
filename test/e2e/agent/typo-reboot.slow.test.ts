import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { folderOfTest } from '../../support/folder.ts';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import { Load } from '../../support/lab/load.ts';

const APP = `
hostname | tr -d '\\n' >/srv/index.html
printf '%s\\n' [Service] 'ExecStart=python3 -m http.server -d /srv 80' StandardError=null \\
  [Install] WantedBy=multi-user.target >/etc/systemd/system/app.service
systemctl enable --now app`;
const SITE = '/etc/reeve/site.json';
const VALID = '{\n  "tags": { "role": "web" }\n}';
const TYPO = '{\n  "tags": { "role": "web" }\n  "log_level": "info"\n}';

it.runIf(canRunLab('a reboot with a typo'))(
  'keeps a host in the balancer after a typo and a reboot, and names the typo on a peer',
  { timeout: MAX_LAB_START_MS + 240_000 },
  async () => {
    const lab = await startLab(['lb', 'web1', 'web2']);
    onTestFinished(() => lab.close());
    const { lb, web1, web2 } = lab.hosts;
    for (const host of [lb, web1, web2]) installBuild(host);
    const token = lb.succeed('reeve init >/dev/null; reeve token -q').trim();
    for (const host of [web1, web2]) host.succeed(`${APP}; echo '${VALID}' >${SITE}; reeve join ${token}`);
    lb.succeed('systemctl start haproxy; reeve recipe add haproxy -set bind=:80 -now');
    const load = new Load(lab.gateway, lb, 20, join(folderOfTest(), 'load'));
    await load.untilAnswered(['web1', 'web2']);
    const status = (): string => lb.run('reeve status').text.replaceAll(/\s+/g, ' ');
    const tagsOfWeb1 = (): string => web1.run('reeve members -name=web1').text;

    web1.succeed(`reeve tags -set ready=yes; echo '${TYPO}' >${SITE}`);
    await web1.reboot();
    await load.untilAnswered(['web1', 'web2']);
    await lb.until('status names the typo', () => status().includes(`invalid at ${SITE}:3:3`));
    expect(status()).toContain('web1');
    expect(tagsOfWeb1()).not.toContain('ready=yes');

    // A crash changes nothing, and both kinds of restart report the typo.
    web1.succeed('reeve tags -set ready=yes; systemctl kill --kill-who=main --signal=KILL reeve');
    await web1.until('the agent is back with its tags', () => /ready=yes/.test(tagsOfWeb1()));
    expect(web1.run('reeve restart').text).toContain('the agent keeps running');
    expect(web1.run('systemctl restart reeve').code).toBe(1);

    web1.succeed(`echo '${VALID}' >${SITE}; systemctl restart reeve`);
    await load.untilAnswered(['web1', 'web2']);
    expect(status()).not.toContain('invalid');
    expect(tagsOfWeb1()).not.toContain('ready=yes');
    web1.succeed('test ! -e /var/lib/reeve/loaded-config.json');
  },
);
