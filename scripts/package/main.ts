import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempDisposableSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { buildIfStale, main, ROOT } from '../lib/project.ts';
import { billOfMaterials, licencesOf } from './contents.ts';
import { writeDebianPackage } from './debian.ts';
import { embeddedNodeText } from './node-support.ts';
import { removeOtherVersions } from './other-versions.ts';
import { progress } from './progress.ts';
import { rpmName, writeRpm } from './rpm.ts';
import { runtimeOf, singleProgram } from './single.ts';

const DEFAULT_OUT = join(ROOT, 'release');

/**
 * `npm run package`: builds all release artifacts into `release/`. The command needs no network, and its
 * output is reproducible for the same commit and Node.js.
 *
 * `--node=FILE` embeds a different Node.js, which may be for another architecture. `--out=FOLDER` sets the output
 * folder. `--quick` builds larger packages in less time.
 */
await main(async () => {
  const { values } = parseArgs({
    options: {
      node: { type: 'string' },
      out: { type: 'string', default: DEFAULT_OUT },
      quick: { type: 'boolean', default: false },
    },
  });
  // Progress goes to stderr, because stdout is the list of files.
  const step = progress(6, (line) => process.stderr.write(line));
  const slow = values.quick ? '' : '; compression takes a minute or more, --quick shortens it';
  step('Checking that dist/ is current');
  await buildIfStale();
  const out = resolve(values.out);
  const runtime = runtimeOf(resolve(values.node ?? process.execPath));
  process.stderr.write(embeddedNodeText(runtime, new Date()));
  const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as { version: string };
  const date = dateOfSources();
  using work = mkdtempDisposableSync(join(tmpdir(), 'reeve-package-'));
  const written: string[] = [];
  const write = (name: string, content: string | Buffer, mode = 0o644): string => {
    const path = join(out, name);
    // Remove the old file first, because a running executable cannot be overwritten.
    rmSync(path, { force: true });
    writeFileSync(path, content, { mode });
    written.push(path);
    return path;
  };
  mkdirSync(out, { recursive: true });
  step('Building the single executable');
  const program = write('reeve', await singleProgram(runtime, work.path), 0o755);
  const licences = licencesOf(runtime, (text) => process.stderr.write(text));
  write('LICENSES.txt', licences);
  const sbom = billOfMaterials(runtime, date);
  write('reeve.cdx.json', sbom);
  const root = join(work.path, 'debian');
  const name = `reeve_${version}_${runtime.arch === 'x64' ? 'amd64' : runtime.arch}.deb`;
  const release = {
    version,
    date,
    arch: runtime.arch,
    licences,
    sbom,
    program,
  };
  const compression = values.quick ? 0 : 9;
  step(`Building the Debian package${slow}`);
  await writeDebianPackage(program, release, root, join(out, name), compression);
  written.push(join(out, name));
  const rpm = rpmName(release);
  if (rpm === undefined) step('Skipping the RPM: rpmbuild is not installed (package rpm or rpm-build)');
  else {
    step(`Building the RPM${slow}`);
    writeRpm(release, root, out, rpm, compression);
    written.push(join(out, rpm));
  }
  step('Packing the npm tarball');
  const tarball = execFileSync('npm', ['pack', '--silent', '--ignore-scripts', '--pack-destination', out], {
    cwd: ROOT,
    encoding: 'utf8',
  });
  written.push(join(out, tarball.trim()));
  step('Writing the checksums');
  const sums = written.map(
    (path) => `${createHash('sha256').update(readFileSync(path)).digest('hex')}  ${basename(path)}\n`,
  );
  write('SHA256SUMS', sums.join(''));
  if (out === DEFAULT_OUT)
    for (const path of removeOtherVersions(out, version)) process.stderr.write(`Removed ${path}\n`);
  process.stdout.write(`${written.join('\n')}\n`);
});

/** Returns the commit time in seconds. Using the build time would make builds unreproducible. */
function dateOfSources(): number {
  const given = process.env['SOURCE_DATE_EPOCH'];
  if (given !== undefined) return Number(given);
  const args = ['log', '-1', '--format=%ct'];
  return Number(execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' }));
}
