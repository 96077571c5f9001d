// Runs the README's deploy on a lab whose balancer already lists the web hosts.

import { join } from 'node:path';
import { expect } from 'vitest';
import { folderOfTest } from '../../support/folder.ts';
import { blocksUnder, withShortWatch } from '../../support/guides.ts';
import type { Host } from '../../support/lab/host.ts';
import type { Lab } from '../../support/lab/lab.ts';
import { Load } from '../../support/lab/load.ts';

type ReadmeLab = Lab<'lb' | 'web1' | 'web2'>;

const [DECLARE, DEPLOY = ''] = blocksUnder('README.md', '### Deploy a release', 'sh');
const REQUESTS_PER_SECOND = 50;

/** Serves the releases from the gateway. Each release is a file with its name. */
const RELEASE_SERVER = `
mkdir /run/releases; cd /run/releases
for version in v43 v44 broken; do printf $version >version; tar -czf app-$version.tgz version; done
'${process.execPath}' -e 'http.createServer(({ url }, reply) =>
  fs.readFile("." + url, (error, file) => reply.writeHead(error ? 404 : 200).end(file))).listen(80)' >/dev/null 2>&1 &`;

/** Replaces the web server with one that answers with its host and release. The release `broken` answers with 500. */
const APP = `
echo '10.0.0.254 files' >>/etc/hosts
mkdir /srv/app; printf v42 >/srv/app/version
cat >/srv/app.py <<END
import http.server, socket
version = open('/srv/app/version').read()
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(500 if version == 'broken' else 200)
        self.end_headers()
        self.wfile.write(f'{socket.gethostname()} {version}'.encode())
http.server.ThreadingHTTPServer(('', 80), Handler).serve_forever()
END
cat >/etc/systemd/system/app.service <<END
[Service]
ExecStart=python3 /srv/app.py
StandardError=null
[Install]
WantedBy=multi-user.target
END
systemctl disable --now www; systemctl enable --now app`;

const UNINSTALL = `
rm /etc/reeve/install-release.sh /etc/reeve/rolling-deploy.json; reeve reload; sed -i '/ files$/d' /etc/hosts
systemctl disable --now app; systemctl enable --now www`;

const deploy = (words: string): string => withShortWatch(DEPLOY.replace('deploy v43', words));
const websOf = ({ hosts }: ReadmeLab): Host[] => [hosts.web1, hosts.web2];

/** Runs `work` under requests, none of which may fail. Returns the responses. */
async function withoutLoss(lab: ReadmeLab, work: (load: Load) => Promise<void>): Promise<string[]> {
  const load = new Load(lab.gateway, lab.hosts.lb, REQUESTS_PER_SECOND, join(folderOfTest(), 'requests'));
  try {
    await work(load);
    const { lost, responses } = await load.report();
    expect(lost).toEqual([]);
    return responses;
  } finally {
    load.stop();
  }
}

const untilServing = (lb: Host, responses: readonly string[]): Promise<void> =>
  lb.until(`HAProxy serves ${responses}`, () => {
    const { text } = lb.run('curl -s -m 2 localhost localhost');
    return responses.every((response) => text.includes(response));
  });

/** In a plain cluster, the job gets the key that the README names. */
export async function deployFirstRelease(lab: ReadmeLab, isPlain: boolean): Promise<void> {
  const { lb } = lab.hosts;
  const declare = isPlain ? DECLARE.replace('"drain"', '"signers": "none", "drain"') : DECLARE;
  lab.gateway.succeed(RELEASE_SERVER);
  for (const host of websOf(lab)) host.succeed(APP);
  await untilServing(lb, ['web1 v42', 'web2 v42']);
  await withoutLoss(lab, async (load) => {
    await Promise.all(websOf(lab).map((host) => host.admin.succeedAsync(declare)));
    expect(await lb.admin.succeedAsync(withShortWatch(DEPLOY))).toContain(': 2 succeeded');
    await load.untilAnswered(['web1 v43', 'web2 v43']);
  });
}

export async function rollBackBrokenRelease(lab: ReadmeLab): Promise<void> {
  const { lb, web1 } = lab.hosts;
  const responses = await withoutLoss(lab, async (load) => {
    await lb.admin.succeedAsync(deploy('-detach deploy broken'));
    await web1.until('the canary is broken', () => web1.run('curl -s localhost').text.includes('broken'));
    expect(await lb.admin.succeedAsync(DEPLOY)).toContain(': 2 succeeded');
    await load.untilAnswered(['web1 v43', 'web2 v43']);
  });
  expect(responses).toEqual(['web1 v43', 'web2 v43']);
}

export async function catchUpAfterBoot(lab: ReadmeLab): Promise<void> {
  const { lb, web2 } = lab.hosts;
  await web2.powerOff();
  expect(await lb.admin.succeedAsync(deploy('-min-healthy=0 deploy v44'))).toContain(': 1 succeeded');
  await untilServing(lb, ['web1 v44']);
  const responses = await withoutLoss(lab, async (load) => {
    await web2.powerOn();
    await load.untilAnswered(['web2 v44']);
  });
  expect(responses).toEqual(['web1 v44', 'web2 v44']);
}

/** Brings back the web servers of the other tests. */
export function removeDeploy(lab: ReadmeLab): void {
  for (const host of websOf(lab)) host.succeed(UNINSTALL);
}
