import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { debianTree, NO_DEBIAN } from '../../support/host/debian.ts';
import { makeRelease } from '../../support/host/release.ts';
import { removeFolder } from '../../support/remove-folder.ts';

/** The RPM in a root of its own. That is Debian's smallest tree, so what the package asks of Fedora's cannot be checked. */

const LACK = spawnSync('rpmbuild', ['--version']).status === 0 ? NO_DEBIAN : 'rpmbuild is not installed';
if (LACK !== undefined) console.warn(`Skipped: the RPM, for ${LACK}`);

const SCRIPT = `
mount -t tmpfs tmpfs /mnt
mkdir /mnt/upper /mnt/work /mnt/root
mount -t overlay overlay -o lowerdir=$TREE,upperdir=/mnt/upper,workdir=/mnt/work /mnt/root
cd /mnt/root
mkdir -p var/lib/rpm
mount -t proc proc proc
on_root() { rpm --root=/mnt/root --nodeps "$@" 2>/dev/null; }
on_root --install $RPM
on_root --verify reeve
chroot . reeve version | head -n 1
chroot . id -gn reeve
chroot . reeve config check /etc/reeve | head -n 1
echo '{"node_name":"mine"}' >etc/reeve/reeve.json
chroot . systemctl --quiet enable reeve
on_root --upgrade --force $RPM
chroot . systemctl is-enabled reeve
cat etc/reeve/reeve.json
on_root --erase reeve
find usr etc -name '*reeve*'`;

const folder = mkdtempSync(join(tmpdir(), 'reeve-rpm-'));
afterAll(() => removeFolder(folder));

it.skipIf(LACK !== undefined)(
  'the RPM installs, keeps a changed configuration on upgrade, and disables the unit on removal',
  () => {
    const release = makeRelease(folder);
    const [rpm = ''] = readdirSync(release).filter((name) => name.endsWith('.rpm'));
    const env = { ...process.env, TREE: debianTree(), RPM: join(release, rpm) };
    const said = execFileSync('unshare', ['--mount', 'sh', '-ec', SCRIPT], { env, encoding: 'utf8' });
    expect(said.split('\n')).toEqual([
      expect.stringMatching(/^reeve v\d/),
      'reeve',
      expect.stringMatching(/^ok: /),
      'enabled',
      '{"node_name":"mine"}',
      'etc/reeve',
      'etc/reeve/reeve.json.rpmsave',
      '',
    ]);
  },
  400_000,
);
