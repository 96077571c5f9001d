import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { folderOfTest } from '../../support/folder.ts';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import { Load } from '../../support/lab/load.ts';

/** HAProxy has no health checks or retries here, so a deployment on an undrained host loses requests. */

const JOB = { run: 'touch /srv/down /srv/deployed; sleep 0.5; rm /srv/down', drain: true, drain_wait: '1s' };
const WEB_SERVER = `
echo 'require("http").createServer((_, reply) => require("fs").existsSync("/srv/down") ? reply.destroy() : reply.end(require("os").hostname())).listen(80)' >/srv/www.js
systemd-run node /srv/www.js
timeout 60 sh -c 'until curl -sf localhost; do sleep 0.1; done'`;
const ADOPT = 'reeve recipe add haproxy -set backend=app -now';

it.runIf(canRunLab('the rollout of agents'))(
  'installing agents one at a time behind a live HAProxy loses no request and keeps every server in rotation',
  { timeout: MAX_LAB_START_MS + 180_000 },
  async () => {
    const names = ['web1', 'web2', 'web3'] as const;
    const log = join(folderOfTest(), 'requests.log');
    const lab = await startLab(['lb', ...names]);
    onTestFinished(() => lab.close());
    const { lb } = lab.hosts;
    for (const host of Object.values(lab.hosts)) installBuild(host);
    await Promise.all(names.map((name) => lab.hosts[name].succeedAsync(WEB_SERVER)));
    const servers = names.map((name) => `server old-${name} ${lab.hosts[name].address}:80`);
    const section = [
      'listen app',
      'bind :80',
      'retries 0',
      '# BEGIN reeve haproxy',
      ...servers,
      '# END reeve haproxy',
    ];
    lb.succeed(`echo '${section.join('\n  ')}' >>/etc/haproxy/haproxy.cfg; systemctl restart haproxy`);
    const load = new Load(lab.gateway, lb, 50, log);
    const token = lb.succeed('reeve init >/dev/null; reeve token -q').trim();

    for (const name of names) {
      const host = lab.hosts[name];
      const deploy = `reeve job run -watch-time=1s -drain-timeout=30s -node=${name} deploy 2>&1`;
      host.succeed(
        `mkdir -p /etc/reeve; echo '${JSON.stringify({ jobs: { deploy: JOB } })}' >/etc/reeve/jobs.json`,
      );
      await host.succeedAsync(`reeve join -tag role=web ${token}`);
      await lb.until(`${name} joins`, () => lb.succeed('reeve members -tag role=web').includes(name));
      if (name !== 'web1') {
        expect(lb.succeed('! reeve health')).toContain(ADOPT);
        expect(lb.succeed(`! ${deploy}`)).toContain('the drain was refused');
        host.succeed('test ! -e /srv/deployed');
      }
      await lb.succeedAsync(`${ADOPT} && ${deploy}`);
      host.succeed('test -e /srv/deployed');
      await load.untilAnswered(names);
      expect(lb.succeed("grep -c '^ *server .*:80$' /etc/haproxy/haproxy.cfg").trim()).toBe('3');
      expect((await load.report()).lost).toEqual([]);
    }
  },
);
