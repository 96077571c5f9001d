import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { makeRelease } from '../host/release.ts';
import { removeFolder } from '../remove-folder.ts';
import type { Host } from './host.ts';

const ROOT = join(import.meta.dirname, '../../..');

/** Where `installBuild` puts the npm package. */
export const NPM_PACKAGE = '/usr/lib/node_modules/reeve';

/** Installs Node.js, dist/, the units and the handler scripts, as npm and packaging/README.md do. This needs no release, allows a plain cluster, and does not start the agent. */
export function installBuild(host: Host): void {
  execFileSync(process.execPath, [join(ROOT, 'scripts/build.ts'), '--if-stale'], { stdio: 'pipe' });
  host.copy(process.execPath, '/usr/bin');
  for (const name of ['dist', 'handlers-examples', 'package.json']) host.copy(join(ROOT, name), NPM_PACKAGE);
  for (const unit of ['reeve.service', 'reeve-backoff.service', 'reeve-drain.service']) {
    host.copy(join(ROOT, 'packaging', unit), '/etc/systemd/system');
  }
  host.copy(join(ROOT, 'packaging/reeve-drain-generator'), '/etc/systemd/system-generators');
  host.copy(join(ROOT, 'packaging/needrestart.conf'), '/etc/needrestart/conf.d');
  host.succeed(`install -D -t /usr/share/reeve/handlers ${NPM_PACKAGE}/handlers-examples/scripts/*.sh`);
  host.succeed(
    `ln -s ${NPM_PACKAGE}/dist/bin/agent.js /usr/bin/reeve; mkdir /etc/reeve; touch /etc/reeve/plain; systemctl daemon-reload`,
  );
}

/** Returns the path of the .deb. The package is built below `work` first, unless `REEVE_RELEASE` names a release. */
export function debianPackage(work: string): string {
  const release = makeRelease(work);
  const deb = readdirSync(release).find((name) => name.endsWith('.deb'));
  if (deb === undefined) throw new Error(`${release} contains no .deb`);
  return join(release, deb);
}

/** Copies the .deb into `folder` on each host. */
export function copyDebianPackage(hosts: readonly Host[], folder: string): void {
  const work = mkdtempSync(join(tmpdir(), 'reeve-lab-'));
  try {
    const deb = debianPackage(work);
    for (const host of hosts) host.copy(deb, folder);
  } finally {
    removeFolder(work);
  }
}

/**
 * Makes the host like a new cloud image: libatomic1 is not installed, and apt finds it only after an update.
 * The lab has no mirror, so the installed library is packed into a repository on the host.
 */
export function removeDependency(host: Host): void {
  host.succeed(`
mkdir -p /srv/mirror /tmp/package/DEBIAN; cd /srv/mirror
dpkg-query -s libatomic1 | grep -v '^Status:' >/tmp/package/DEBIAN/control
(cd / && cp -a --parents usr/lib/*/libatomic.so.1* /tmp/package)
dpkg-deb --build /tmp/package libatomic1.deb
{
  echo 'Filename: ./libatomic1.deb'
  echo "Size: $(stat -c %s libatomic1.deb)"
  echo "SHA256: $(sha256sum <libatomic1.deb | cut -d' ' -f1)"
  cat /tmp/package/DEBIAN/control
} >Packages
echo 'deb [trusted=yes] copy:/srv/mirror ./' >/etc/apt/sources.list
dpkg --purge libatomic1`);
}
