import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { gzipSync } from 'node:zlib';
import { ROOT } from '../lib/project.ts';
import { maintainerScript } from './maintainer-script.ts';
import { manualPages } from './man.ts';
import { manualFiles } from './manual.ts';

/** Debian's names for the supported architectures. */
const ARCHITECTURES: Readonly<Record<string, string>> = { x64: 'amd64', arm64: 'arm64' };

export interface Release {
  readonly version: string;
  /** Unix time in seconds. No file in the package is newer than this time. */
  readonly date: number;
  readonly arch: string;
  /** The text of every licence that applies to the package. */
  readonly licences: string;
  readonly sbom: string;
  /** An executable that runs on this machine, used to generate shell completions. */
  readonly program: string;
}

const MAINTAINER = 'The reeve authors <reeve@localhost>';

/** The synopsis and the extended description, in Debian's format. */
export const DESCRIPTION = `Cluster membership agent compatible with Serf
 Tracks cluster membership, detects failures, runs scripts when membership
 changes, and keeps files such as /etc/hosts in sync with the cluster. Agents
 communicate by gossip and interoperate with Serf agents.
 .
 The package includes its own Node.js runtime.`;

/**
 * The conffiles, with their sources in packaging/. Never change their bytes: dpkg would stop at a prompt on every host that
 * has edited or deleted one. To change what a new host gets, edit debian/reeve.json, which postinst installs.
 */
export const CONFFILES = [
  { path: '/etc/needrestart/conf.d/reeve.conf', source: 'needrestart.conf', mode: 0o644 },
  // The configuration may contain encryption keys.
  { path: '/etc/reeve/reeve.json', source: 'debian/reeve.json.conffile', mode: 0o600 },
] as const;

/** Writes a Debian package that contains `executable` to `out`. `root` is an empty staging folder. */
export async function writeDebianPackage(
  executable: string,
  release: Release,
  root: string,
  out: string,
  compression: number,
): Promise<void> {
  const { version, date, licences } = release;
  const debian = join(ROOT, 'packaging/debian');
  const add = (path: string, content: string | Buffer, mode = 0o644): void => {
    mkdirSync(join(root, dirname(path)), { recursive: true, mode: 0o755 });
    writeFileSync(join(root, path), content, { mode });
  };
  const link = (path: string, target: string): void => symlinkSync(target, join(root, path));

  mkdirSync(join(root, 'usr/bin'), { recursive: true });
  cpSync(executable, join(root, 'usr/bin/reeve'));
  link('usr/bin/agent', 'reeve');
  const unit = readFileSync(join(ROOT, 'packaging/reeve.service'), 'utf8');
  add('lib/systemd/system/reeve.service', unit.replaceAll(/^(Exec\w+=)reeve /gm, '$1/usr/bin/reeve '));
  add('lib/systemd/system/reeve.service.d/group.conf', readFileSync(join(debian, 'group.conf')));
  add(
    'lib/systemd/system/reeve-backoff.service',
    readFileSync(join(ROOT, 'packaging/reeve-backoff.service')),
  );
  const drain = readFileSync(join(ROOT, 'packaging/reeve-drain.service'), 'utf8');
  add('lib/systemd/system/reeve-drain.service', drain.replace('exec reeve ', 'exec /usr/bin/reeve '));
  const generator = readFileSync(join(ROOT, 'packaging/reeve-drain-generator'));
  add('lib/systemd/system-generators/reeve-drain-generator', generator, 0o755);
  for (const { path, source, mode } of CONFFILES)
    add(path, readFileSync(join(ROOT, 'packaging', source)), mode);
  add('usr/share/reeve/reeve.json', readFileSync(join(debian, 'reeve.json')));

  const completion = (shell: string): string =>
    execFileSync(release.program, ['completion', shell], { encoding: 'utf8' });
  add('usr/share/bash-completion/completions/reeve', completion('bash'));
  link('usr/share/bash-completion/completions/agent', 'reeve');
  add('usr/share/zsh/vendor-completions/_reeve', completion('zsh'));
  add('usr/share/fish/vendor_completions.d/reeve.fish', completion('fish'));

  const day = new Date(date * 1_000).toISOString().slice(0, 10);
  for (const [name, page] of await manualPages(version, day)) {
    add(`usr/share/man/man1/${name}.gz`, gzipSync(page, { level: 9 }));
  }
  link('usr/share/man/man1/agent.1.gz', 'reeve.1.gz');
  const documents = 'usr/share/doc/reeve';
  for (const path of manualFiles()) add(`${documents}/${path}`, readFileSync(join(ROOT, path)));
  const licence = readFileSync(join(ROOT, 'LICENSE'), 'utf8');
  add(
    `${documents}/copyright`,
    `${licence}\nThis package bundles Node.js and other software. See LICENSES.txt.gz for their licences.\n`,
  );
  const zipped = (text: string | Buffer): Buffer => gzipSync(text, { level: 9 });
  add(`${documents}/LICENSES.txt.gz`, zipped(licences));
  // Minimal images exclude /usr/share/doc.
  add('usr/share/reeve/reeve.cdx.json', release.sbom);
  for (const name of ['hosts.sh', 'haproxy.sh']) {
    const script = readFileSync(join(ROOT, 'handlers-examples/scripts', name));
    add(`usr/share/reeve/handlers/${name}`, script, 0o755);
  }
  for (const language of ['shell', 'python', 'typescript'])
    for (const name of readdirSync(join(ROOT, 'handlers-examples', language))) {
      const content = readFileSync(join(ROOT, 'handlers-examples', language, name));
      add(`usr/share/reeve/handlers/${language}/${name}`, content, name.endsWith('.json') ? 0o644 : 0o755);
    }
  const time = new Date(date * 1_000).toUTCString().replace('GMT', '+0000');
  add(
    `${documents}/changelog.gz`,
    zipped(
      `reeve (${version}) stable; urgency=medium\n\n  * See CHANGELOG.md for the changes.\n\n -- ${MAINTAINER}  ${time}\n`,
    ),
  );
  add('usr/share/lintian/overrides/reeve', readFileSync(join(debian, 'lintian-overrides')));

  for (const script of ['preinst', 'postinst', 'prerm', 'postrm']) {
    add(`DEBIAN/${script}`, maintainerScript(script), 0o755);
  }
  add('DEBIAN/conffiles', CONFFILES.map(({ path }) => `${path}\n`).join(''));
  const architecture = ARCHITECTURES[release.arch];
  if (architecture === undefined) throw new Error(`Debian has no name for the processor ${release.arch}.`);
  const files = readdirSync(root, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
  const bytes = files.reduce((sum, path) => sum + statSync(path).size, 0);
  // dpkg keeps its own checksums of the conffiles.
  const summed = files.map((path) => relative(root, path)).filter((path) => !/^(?:DEBIAN|etc)\//.test(path));
  const md5 = (path: string): string =>
    createHash('md5')
      .update(readFileSync(join(root, path)))
      .digest('hex');
  add(
    'DEBIAN/md5sums',
    summed
      .sort()
      .map((path) => `${md5(path)}  ${path}\n`)
      .join(''),
  );
  const fields = {
    Package: 'reeve',
    Version: version,
    Architecture: architecture,
    Maintainer: MAINTAINER,
    'Installed-Size': Math.ceil(bytes / 1_024),
    // The system requirements of Node.js.
    Depends: 'libc6 (>= 2.28), libstdc++6 (>= 9), libgcc-s1, libatomic1, passwd',
    // The address recipe runs `ip`. The recipe also runs Perl, which is an essential package.
    Recommends: 'systemd, iproute2',
    Section: 'admin',
    Priority: 'optional',
    Description: DESCRIPTION,
  };
  add(
    'DEBIAN/control',
    `${Object.entries(fields)
      .map(([name, value]) => `${name}: ${value}`)
      .join('\n')}\n`,
  );

  for (const entry of readdirSync(root, { recursive: true, withFileTypes: true })) {
    if (!entry.isSymbolicLink()) utimesSync(join(entry.parentPath, entry.name), date, date);
  }
  utimesSync(root, date, date);
  const options = ['--root-owner-group', '-Zxz', `-z${compression}`, '--build', root, out];
  execFileSync('dpkg-deb', options, {
    env: { ...process.env, SOURCE_DATE_EPOCH: String(date) },
    stdio: 'pipe',
  });
}
