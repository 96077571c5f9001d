import { expect, it, onTestFinished } from 'vitest';
import { blocksUnder } from '../../support/guides.ts';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';

const [REJOINS] = blocksUnder('docs/hosts.md', '### An image that rejoins automatically', 'sh');
const [RUNS_JOIN] = blocksUnder('docs/hosts.md', '### Machine images and clones', 'sh');

it.runIf(canRunLab('machine images')).each(['address', 'token'])(
  "boots the guides' two kinds of image into the intended cluster after a join by %s",
  { timeout: MAX_LAB_START_MS + 180_000 },
  async (kind) => {
    const lab = await startLab(['prod', 'staging', 'web']);
    onTestFinished(() => lab.close());
    const { prod, staging, web } = lab.hosts;
    for (const host of [prod, staging, web]) installBuild(host);
    const startCluster = async (host) => {
      const output = await host.succeedAsync(
        kind === 'token' ? 'reeve init; reeve token -q' : 'systemctl enable --now reeve',
      );
      return /reeve1-[\w-]+/.exec(output)?.[0] ?? host.address;
    };
    const [toProd, toStaging] = await Promise.all([prod, staging].map(startCluster));
    web.succeed(`mkdir -p /etc/reeve; echo '{ "event_handlers": ["cat"] }' >/etc/reeve/list.json`);
    await web.admin.succeedAsync(`sudo reeve join -tag role=web ${toProd}`);
    const bootImage = async (steps, name) => {
      await web.admin.succeedAsync(steps);
      web.succeed(`echo '{ "node_name": "${name}" }' >/etc/reeve/name.json`);
      await web.reboot();
    };

    await bootImage(REJOINS, 'clone1');
    await expect.poll(() => prod.succeed('reeve members -status=alive')).toMatch(/clone1 .*role=web/);

    await bootImage(RUNS_JOIN, 'clone2');
    await web.admin.succeedAsync(`sudo reeve join -tag role=web ${toStaging}`);
    await web.reboot();
    await expect.poll(() => staging.succeed('reeve members -status=alive')).toMatch(/clone2 .*role=web/);
    expect(prod.succeed('reeve members')).not.toMatch(/staging|clone2/);
  },
);
