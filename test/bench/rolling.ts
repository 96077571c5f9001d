import { blocksUnder } from '../support/guides.ts';
import { HAPROXY_BIN } from '../support/interop.ts';
import { BROKEN_RELEASE, RollingSite } from '../support/load-balancer/rolling-site.ts';

/**
 * Runs the rolling deploy of docs/rolling-deploy.md behind HAProxy, and counts the lost requests. Then deploys a broken
 * release, which must stop at the canary. Run: npm run bench -- rolling. The variables HOSTS and RATE change the size.
 */

const HOSTS = Number(process.env['HOSTS'] ?? 10);
const RATE = Number(process.env['RATE'] ?? 100);

const print = (line: string): boolean => process.stdout.write(`${line}\n`);

const webs = Array.from({ length: HOSTS }, (_, index) => `web${index + 1}`);
const [commands] = blocksUnder('docs/rolling-deploy.md', '## 2. Deploy', 'sh');
const deploy = (commands.trim().split('\n').at(-1) ?? '').replace(
  'job run',
  'job run -batch=2 -watch-time=0',
);
const RUNS = [
  { name: 'Working', command: deploy, release: 'v42', status: 0, updated: HOSTS },
  {
    name: 'Broken',
    command: deploy.replace('deploy v42', `quick-deploy ${BROKEN_RELEASE}`),
    release: BROKEN_RELEASE,
    status: 1,
    updated: 1,
  },
];

async function measure(haproxy: string, usesSocket: boolean): Promise<void> {
  const rolling = await RollingSite.open({ webs, haproxy, usesSocket, loopback: '127.113.34', rate: RATE });
  try {
    for (const expected of RUNS) {
      const earlier = { lost: (await rolling.lostRequests()).length, sent: rolling.site.asked.length };
      const beganAt = performance.now();
      const { status, output } = await rolling.run(expected.command);
      const seconds = ((performance.now() - beganAt) / 1_000).toFixed(1);
      const lost = (await rolling.lostRequests()).slice(earlier.lost);
      const sent = rolling.site.asked.length - earlier.sent;
      const updated = webs.filter((host) => rolling.release(host) === expected.release).length;
      const cells = [usesSocket ? 'Socket' : 'Reload', expected.name, updated, seconds, sent, lost.length];
      print(`| ${cells.join(' | ')} |`);
      if (status === expected.status && updated === expected.updated && lost.length === 0) continue;
      print(`FAILED with exit status ${status}\n${output}${lost.join('\n')}`);
      process.exitCode = 1;
    }
  } finally {
    await rolling.close();
  }
}

if (HAPROXY_BIN === undefined) throw new Error('HAProxy is not installed');
print(`${HOSTS} hosts, ${RATE} requests per second, HAProxy without retries: ${deploy}\n`);
print('| HAProxy update | Release | Hosts updated | Duration (s) | Requests | Lost requests |');
print('| --- | --- | ---: | ---: | ---: | ---: |');
for (const usesSocket of [false, true]) await measure(HAPROXY_BIN, usesSocket);
