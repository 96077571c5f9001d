import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { DESCRIPTION, type Release } from './debian.ts';
import { maintainerScript } from './maintainer-script.ts';

/** Builds the RPM for Fedora, Red Hat and SUSE with `rpmbuild`, from the Debian package's files and scripts. */

/** RPM's names for the supported architectures. */
const ARCHITECTURES: Readonly<Record<string, string>> = { x64: 'x86_64', arm64: 'aarch64' };
/** Paths that differ between Debian and RPM distributions. */
const MOVED = {
  'lib/systemd': 'usr/lib/systemd',
  'usr/share/zsh/vendor-completions': 'usr/share/zsh/site-functions',
} as const;
const DEBIAN_ONLY = ['DEBIAN', 'lib', 'usr/share/lintian', 'usr/share/doc/reeve/changelog.gz'];

const SKIP_AT_UPGRADE = '[ "$1" = 0 ] || exit 0\n';
/** Debian disables the unit at a purge, which RPM does not have. */
const DISABLE = 'systemctl --quiet --no-reload disable reeve.service || true\n';

/**
 * Each row has four columns: an RPM scriptlet, the Debian maintainer script that the scriptlet runs, the arguments for
 * that script, and the shell lines that precede it.
 */
const SCRIPTS = [
  ['%pre', 'preinst', 'install', ''],
  ['%post', 'postinst', 'configure "$([ "$1" = 1 ] || echo upgrade)"', ''],
  ['%preun', 'prerm', 'remove', SKIP_AT_UPGRADE + DISABLE],
  ['%postun', 'postrm', 'remove', SKIP_AT_UPGRADE],
] as const;

/** Returns the RPM file name for a release, or undefined if `rpmbuild` is not installed. */
export function rpmName({ version, arch }: Release): string | undefined {
  return spawnSync('rpmbuild', ['--version']).status === 0
    ? `reeve-${version}-1.${ARCHITECTURES[arch]}.rpm`
    : undefined;
}

/** Writes the package `name` to `out`. Uses and modifies the Debian package's staging folder. */
export function writeRpm(
  release: Release,
  root: string,
  out: string,
  name: string,
  compression: number,
): void {
  for (const [from, to] of Object.entries(MOVED)) {
    mkdirSync(join(root, dirname(to)), { recursive: true });
    renameSync(join(root, from), join(root, to));
  }
  for (const path of DEBIAN_ONLY) rmSync(join(root, path), { recursive: true });
  // RPM never prompts for a changed configuration file, so it can own the current one.
  writeFileSync(join(root, 'etc/reeve/reeve.json'), readFileSync(join(root, 'usr/share/reeve/reeve.json')));
  const [summary = '', ...description] = DESCRIPTION.split('\n').map((line) =>
    line.trim().replace(/^\.$/, ''),
  );
  const files = readdirSync(root, { recursive: true, withFileTypes: true })
    // The package must not own shared system directories.
    .filter(
      (entry) =>
        !entry.isDirectory() ||
        /\/reeve[^/]*(?:\/|$)/.test(join(entry.parentPath, entry.name).slice(root.length)),
    )
    .map((entry) => {
      const path = `/${relative(root, join(entry.parentPath, entry.name))}`;
      if (entry.isDirectory()) return `%dir ${path}`;
      return path.startsWith('/etc/') ? `%config(noreplace) ${path}` : path;
    })
    .sort();
  const scripts = SCRIPTS.map(([when, script, word, preamble]) => {
    const text = maintainerScript(script);
    return `${when}\n${preamble}set -- ${word}\n${text.replaceAll('%', '%%')}`;
  });
  const spec = `Name: reeve
Version: ${release.version}
Release: 1
Summary: ${summary}
License: MIT
AutoReqProv: no
Requires: glibc >= 2.28, libstdc++.so.6()(64bit), libgcc_s.so.1()(64bit), libatomic.so.1()(64bit)
Recommends: iproute, iputils, libndp
Requires(post): /usr/sbin/useradd, /usr/sbin/groupadd
%description
${description.join('\n')}
%install
cp -a ${root}/. %{buildroot}
${scripts.join('\n')}
%files
%defattr(-, root, root)
${files.join('\n')}
`;
  const work = `${root}-rpm`;
  const path = `${work}.spec`;
  writeFileSync(path, spec);
  const macros = {
    _topdir: work,
    _rpmdir: out,
    _build_name_fmt: name,
    _binary_payload: `w${compression}.xzdio`,
    // Leave the executable unmodified, and do not record the build host or time.
    __os_install_post: '%{nil}',
    _build_id_links: 'none',
    _buildhost: 'localhost',
    use_source_date_epoch_as_buildtime: '1',
    clamp_mtime_to_source_date_epoch: '1',
  };
  const defined = Object.entries(macros).flatMap(([key, value]) => ['--define', `${key} ${value}`]);
  execFileSync('rpmbuild', ['-bb', '--quiet', `--target=${ARCHITECTURES[release.arch]}`, ...defined, path], {
    env: { ...process.env, SOURCE_DATE_EPOCH: String(release.date) },
    stdio: 'pipe',
  });
}
