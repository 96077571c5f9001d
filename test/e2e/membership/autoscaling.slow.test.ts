import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { folderOfFile } from '../../support/folder.ts';
import { blocksUnder, withShortWatch } from '../../support/guides.ts';
import type { Host } from '../../support/lab/host.ts';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';
import { Load } from '../../support/lab/load.ts';

/** Runs the blocks of docs/autoscaling.md under 100 requests per second, through an HAProxy that does not retry. */

const NAMES = ['lb', 'web1', 'web2', 'web3', 'web4', 'web5', 'web6'] as const;
const MAX_TEST_MS = 240_000;

const blocks = (heading: string) => blocksUnder('docs/autoscaling.md', heading, 'sh').map(withShortWatch);
const [JOB] = blocksUnder('README.md', '### Deploy a release', 'sh');
const [UNIT] = blocks('## 1. Build the image');
const IMAGE = `echo '10.0.0.254 files' >>/etc/hosts\n${JOB.replace('sudo reeve reload', '')}${UNIT}`;
const [INIT, BALANCER = ''] = blocks('## 2. Start the cluster');
const [USER_DATA] = blocks('## 3. Write the cloud-init file');
const [PROVIDER] = blocks("### Finding members with the provider's CLI");
const [DEPLOY] = blocks('## 4. Deploy');
const [TERMINATION_HOOK] = blocks('## 5. Scale in');

/** Serves two releases from the gateway. Each answers with its host and version, but does not start while /hold exists. */
const RELEASE_SERVER = `
mkdir /run/releases; cd /run/releases
for version in v41 v42; do
  cat >run <<END
#!/bin/sh
while [ -e /hold ]; do sleep 0.2; done
exec node -e 'http.createServer((_, reply) => reply.end(os.hostname() + " $version")).listen(80)'
END
  chmod +x run; tar -czf app-$version.tgz run
done
'${process.execPath}' -e 'http.createServer(({ url }, reply) =>
  fs.readFile("." + url, (error, file) => reply.writeHead(error ? 404 : 200).end(file))).listen(80)' >/dev/null 2>&1 &`;

const folder = folderOfFile();

describe.runIf(canRunLab('the autoscaling guide'))('the autoscaling guide', { timeout: MAX_TEST_MS }, () => {
  let lab: Lab<(typeof NAMES)[number]>;
  let load: Load;
  let token: string;

  async function launch(host: Host, version: string, userData = USER_DATA): Promise<void> {
    await host.succeedAsync(`cat >/root/user-data <<'END'\n${userData.replace('TOKEN', token)}END
      chmod +x /root/user-data; /root/user-data`);
    await load.untilAnswered([`${host.name} ${version}`]);
  }

  async function responsesWithoutLoss(): Promise<string[]> {
    const { sent, lost, responses } = await load.report();
    expect(lost).toEqual([]);
    expect(sent).toBeGreaterThan(300);
    return responses;
  }

  beforeAll(async () => {
    lab = await startLab(NAMES, { hasPrivateNetwork: true });
    const { lb, ...webs } = lab.hosts;
    lab.gateway.succeed(RELEASE_SERVER);
    lab.addDnsRecord('members.example.internal', lb.privateAddress);
    for (const host of Object.values(lab.hosts)) installBuild(host);
    for (const host of Object.values(webs)) host.succeed(IMAGE);
    webs.web1.succeed(INIT);
    token = webs.web1.succeed('reeve token -q').trim();
    lb.succeed(`sed -i '/^defaults/a retries 0' /etc/haproxy/haproxy.cfg; systemctl enable --now haproxy`);
    lb.succeed(BALANCER.replace('TOKEN', token));
    load = new Load(lab.gateway, lb, 100, join(folder, 'requests.log'));
    await load.untilAnswered(['web1 v41']);
    await load.report();
    await launch(webs.web2, 'v41');
  }, MAX_LAB_START_MS);
  afterAll(() => lab?.close());

  it('gives the new release to a host that joins during a deploy', async () => {
    const { lb, web2, web3 } = lab.hosts;
    const joinMeanwhile = async (): Promise<void> => {
      await lb.until('the first drain', () => lb.succeed('reeve maint').includes('deploy'));
      const launched = launch(web3, 'v42');
      await lb.until('web3 waits', () => /web3 .*catching up/.test(lb.succeed('reeve maint')));
      web2.succeed('rm /hold');
      await launched;
    };
    web2.succeed('touch /hold');
    await Promise.all([lb.succeedAsync(DEPLOY), joinMeanwhile()]);
    expect(await responsesWithoutLoss()).not.toContain('web3 v41');
  });

  it('replaces every web host twice with the first token, and serves only the new release', async () => {
    const { lb, web1, web2, web3, web4, web5, web6 } = lab.hosts;
    await load.untilAnswered(['web1 v42', 'web2 v42']);
    await web1.powerOff();
    await Promise.all([launch(web4, 'v42'), web2.powerOff()]);

    // A provider also lists the new instance itself, and one that has just stopped.
    const instances = [web6, web2, web4].map((host) => host.privateAddress).join('\t');
    web6.succeed(`printf '#!/bin/sh\necho "${instances}"' >/usr/bin/aws; chmod +x /usr/bin/aws`);
    await Promise.all([
      launch(web5, 'v42'),
      launch(web6, 'v42', USER_DATA.replace(/^members=.*\n/m, PROVIDER)),
    ]);
    await Promise.all([web3.powerOff(), web4.succeedAsync(TERMINATION_HOOK).then(() => web4.cutPower())]);
    await lb.until('web4 fails', () => /^web4 .* failed/m.test(lb.succeed('reeve members')));
    expect(await responsesWithoutLoss()).toEqual(NAMES.slice(1).map((name) => `${name} v42`));
  });

  it('ends with the private addresses of the last hosts in HAProxy, and without a problem', async () => {
    const { lb, web5, web6 } = lab.hosts;
    const servers = lb.succeed('cat /etc/haproxy/haproxy.cfg').match(/(?<=^\s*server \S+ )[\d.]+/gm);
    expect(servers).toEqual([web5.privateAddress, web6.privateAddress]);
    for (const host of [lb, web5, web6]) {
      await expect.poll(() => JSON.parse(host.succeed('reeve status -json')).problems).toEqual([]);
    }
  });
});
