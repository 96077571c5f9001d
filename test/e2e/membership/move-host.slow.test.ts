import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { Host } from '../../support/lab/host.ts';
import { installBuild } from '../../support/lab/install.ts';
import { canRunLab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';

const POSTRM = join(import.meta.dirname, '../../../packaging/debian/postrm');
const MAX_MOVES_MS = 180_000;

const run = (host: Host, script: string): Promise<string> => host.admin.succeedAsync(script);

/** Lists the clusters whose setting the host has. */
const settingsOf = (host: Host): string[] => host.succeed('reeve setting list').match(/(?<=from-)\w+/g) ?? [];

it.runIf(canRunLab('moving a host'))(
  'keeps two clusters and their settings apart while a host moves between them',
  { timeout: MAX_LAB_START_MS + MAX_MOVES_MS },
  async () => {
    const lab = await startLab(['prod', 'staging', 'web']);
    onTestFinished(() => lab.close());
    const { prod, staging, web } = lab.hosts;
    for (const host of [prod, staging, web]) installBuild(host);
    const onSeeds = (script: string) => Promise.all([prod, staging].map((host) => run(host, script)));
    const expectIn = async (cluster: 'prod' | 'staging'): Promise<void> => {
      await expect.poll(() => web.run('reeve members -status=alive').text).toContain(cluster);
      await expect.poll(() => settingsOf(web)).toEqual([cluster]);
      expect(lab.hosts[cluster].succeed('reeve members')).toMatch(/web .*role=web/);
      expect(prod.succeed('reeve members')).not.toContain('staging');
      expect([settingsOf(prod), settingsOf(staging)]).toEqual([['prod'], ['staging']]);
    };
    const setUpSeeds = (start: string) =>
      onSeeds(`sudo ${start} && sudo reeve setting set from-$(hostname) 1`);

    await setUpSeeds('systemctl enable --now reeve');
    await run(web, `sudo reeve join -tag role=web ${prod.address}`);
    await expectIn('prod');

    const move = `sudo reeve join -new-cluster ${staging.address}`;
    await expect(run(web, move)).rejects.toThrow('still a member');
    await run(web, `sudo reeve leave && ${move} && ${move}`);
    await web.reboot();
    await expectIn('staging');

    // A purge stops the agent without a leave, so staging still expects the host back.
    web.copy(POSTRM, '/root');
    await run(web, 'sudo systemctl stop reeve && sudo sh /root/postrm purge && sudo touch /etc/reeve/plain');
    expect(await run(web, `sudo reeve join ${prod.address}`)).toContain(`join address ${staging.address}`);
    await web.reboot();
    await expectIn('prod');

    await run(web, 'sudo reeve leave');
    await setUpSeeds('reeve leave && sudo reeve init -new-cluster');
    const moveTo = (seed: Host): string =>
      `sudo reeve join -new-cluster ${seed.succeed('reeve token -q').trim()}`;
    await run(web, moveTo(prod));
    await expectIn('prod');
    await run(web, `sudo reeve leave && ${moveTo(staging)} && ${moveTo(staging)}`);
    await web.reboot();
    await expectIn('staging');
  },
);
