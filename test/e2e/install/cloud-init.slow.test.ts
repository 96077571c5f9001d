import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { folderOfFile } from '../../support/folder.ts';
import { blocksUnder } from '../../support/guides.ts';
import { debianTree } from '../../support/host/debian.ts';
import type { Host } from '../../support/lab/host.ts';
import { copyDebianPackage } from '../../support/lab/install.ts';
import { canRunLab, type Lab, MAX_LAB_START_MS, startLab } from '../../support/lab/lab.ts';

/** Boots the manual's user data with Debian's cloud-init. */

/** The first three get the addresses that the manual lists in `retry_join`. */
const NAMES = ['web1', 'web2', 'web3', 'lb', 'spot'] as const;
const MAX_TEST_MS = 240_000;

const [EVERY_HOST] = blocksUnder('docs/configuration-management.md', '## One script for every host', 'sh');
const [AUTOSCALING] = blocksUnder('docs/autoscaling.md', '## 3. Write the cloud-init file', 'sh');

/** NoCloud reads local files, so no host asks a metadata address. cloud-init stays off until a host has its user data. */
const SETTINGS = `umask 022
mkdir -p "$1/etc/cloud/cloud.cfg.d"
cd "$1/etc/cloud"
touch cloud-init.disabled
cat >cloud.cfg.d/99_lab.cfg <<'END'
datasource_list: [ NoCloud ]
network: { config: disabled }
growpart: { mode: 'off' }
resize_rootfs: false
locale: false
END`;

const folder = folderOfFile();

/** Returns two overlay layers, so that the settings apply from the first boot. */
function cloudImage(): string {
  const layer = join(folder, 'settings');
  execFileSync('sh', ['-ec', SETTINGS, 'sh', layer]);
  return `${layer}:${debianTree(['cloud-init', 'procps', 'sudo'])}`;
}

async function launch(host: Host, userData: string): Promise<void> {
  await host.succeedAsync(`dpkg -i /opt/reeve/*.deb
    rm /etc/cloud/cloud-init.disabled
    mkdir -p /var/lib/cloud/seed/nocloud; cd /var/lib/cloud/seed/nocloud
    echo 'instance-id: ${host.name}' >meta-data
    cat >user-data <<'END'\n${userData}END`);
  await host.reboot();
  const status = await host.succeedAsync('cloud-init status --wait --long');
  expect(status).toContain('status: done');
  expect(status).toContain('DataSourceNoCloud');
}

function aliveWebs(host: Host): string[] | undefined {
  return host.succeed('reeve members -status alive -tag role=web').match(/^\S+/gm)?.sort();
}

describe.runIf(canRunLab('cloud-init'))('cloud-init', { timeout: MAX_TEST_MS }, () => {
  let lab: Lab<(typeof NAMES)[number]>;

  beforeAll(async () => {
    lab = await startLab(NAMES, { image: cloudImage() });
    copyDebianPackage(Object.values(lab.hosts), '/opt/reeve');
  }, 2 * MAX_LAB_START_MS);
  afterAll(() => lab?.close());

  it('forms a cluster with the script for every host', async () => {
    const { web1, web2, web3 } = lab.hosts;
    await Promise.all([web1, web2, web3].map((host) => launch(host, EVERY_HOST)));
    await expect.poll(() => aliveWebs(web1), { timeout: 60_000 }).toEqual(['web1', 'web2', 'web3']);
  });

  it("adds an ephemeral host with the autoscaling guide's user data", async () => {
    const { lb, spot } = lab.hosts;
    const token = lb
      .succeed('{ dpkg -i /opt/reeve/*.deb; reeve init; } >/dev/null 2>&1; reeve token -q')
      .trim();
    lab.addDnsRecord('members.example.internal', lb.address);
    await launch(spot, AUTOSCALING.replace('TOKEN', token));
    await expect.poll(() => aliveWebs(lb), { timeout: 60_000 }).toEqual(['spot']);
    expect(lb.succeed('reeve members -name spot')).toContain('ephemeral');
  });
});
