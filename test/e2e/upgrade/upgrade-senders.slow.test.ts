import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { expect, it, onTestFinished } from 'vitest';
import { folderOfTest } from '../../support/folder.ts';
import { copyDebianPackage } from '../../support/lab/install.ts';
import { canRunLab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';

const CONFIG = JSON.stringify({ rpc_addr: '127.0.0.1:7373', event_handlers: ['user:count=cat >>/srv/ran'] });
const SEND = `for round in $(seq 500); do
  [ ! -e /srv/stop ] || break
  /srv/node /srv/sender.cjs node-serf 127.0.0.1:7373 $round 100 100 >>/srv/sent 2>/dev/null || echo $? >>/srv/errors
done`;

it.runIf(canRunLab('a Serf client during upgrades'))(
  'runs each event of a persistent Serf client once, or gives it an error, through ten upgrades',
  async () => {
    const lab = await startLab(['web1']);
    onTestFinished(() => lab.close());
    const { web1 } = lab.hosts;
    const outfile = join(folderOfTest(), 'sender.cjs');
    const entryPoints = [join(import.meta.dirname, '../../support/event-sender.cjs')];
    buildSync({ entryPoints, outfile, bundle: true, platform: 'node', external: ['serf-rpc'] });
    for (const file of [outfile, process.execPath]) web1.copy(file, '/srv');
    copyDebianPackage([web1], '/opt');
    await web1.succeedAsync(
      `dpkg -i /opt/*.deb; touch /etc/reeve/plain; echo '${CONFIG}' >/etc/reeve/z.json; systemctl enable --now reeve`,
    );

    web1.succeed(`(${SEND}; touch /srv/done) </dev/null >/dev/null 2>&1 &`);
    for (let count = 0; count < 10; count += 1)
      expect(await web1.succeedAsync('dpkg -i /opt/*.deb 2>&1')).toContain('Restart complete');
    await web1.succeedAsync('touch /srv/stop; until [ -e /srv/done ]; do sleep 0.2; done');

    expect(web1.succeed('sort -u /srv/errors')).toMatch(/^1\n(4\n)?$/);
    const sent = web1.succeed('sort /srv/sent');
    expect(sent.split('\n').length).toBeGreaterThan(50);
    await expect.poll(() => web1.succeed('sort /srv/ran')).toBe(sent);
  },
  MAX_LAB_START_MS + 300_000,
);
