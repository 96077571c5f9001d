/**
 * `npm run build`: builds src and bin into dist/. With `--if-stale`, builds only if dist/ is older than its sources.
 * With `--types-optional`, skips the type check unless dist/ already has declarations.
 *
 * The compiler checks the sources and emits the types, and esbuild bundles the sources. Both results go to a staging
 * folder. If there are no errors, each file is renamed into dist/, so a concurrent build never sees a partial file.
 * dist/ is never emptied; obsolete files are removed last.
 */
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { bundleAll } from './lib/bundle.ts';
import { compile } from './lib/compile.ts';
import { isRunning, withLock } from './lib/lock.ts';
import {
  AGENT,
  BUILD_LOCK,
  BUILD_STAMP,
  buildNeeded,
  COMPILER,
  hasDeclarations,
  linkCommands,
  main,
  ROOT,
} from './lib/project.ts';
import { bundleSbom } from './lib/sbom.ts';
import { checkTypes, writeDeclarations } from './lib/types.ts';

const DIST = join(ROOT, 'dist');
/** Staging folders are siblings of dist/, so that relative paths in source maps stay valid after the move. */
const STAGE_PREFIX = '.build-';

function filesBelow(folder: string): string[] {
  if (!existsSync(folder)) return [];
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    return entry.isDirectory() ? filesBelow(path) : [path];
  });
}

/** Removes staging folders left by build processes that are no longer running. */
function sweep(): void {
  for (const name of readdirSync(ROOT)) {
    const pid = name.startsWith(STAGE_PREFIX) ? Number(name.slice(STAGE_PREFIX.length)) : Number.NaN;
    if (Number.isInteger(pid) && !isRunning(pid)) rmSync(join(ROOT, name), { recursive: true, force: true });
  }
}

function install(staged: string, target: string): void {
  if (existsSync(target) && readFileSync(staged).equals(readFileSync(target))) {
    if ((statSync(staged).mode & 0o777) === (statSync(target).mode & 0o777)) return;
  }
  mkdirSync(dirname(target), { recursive: true });
  renameSync(staged, target);
}

function removeEmptyFolders(folder: string): void {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    if (entry.isDirectory()) removeEmptyFolders(join(folder, entry.name));
  }
  if (folder !== DIST && readdirSync(folder).length === 0) rmdirSync(folder);
}

function publish(stage: string): void {
  const staged = filesBelow(stage).map((path) => relative(stage, path));
  const command = relative(DIST, AGENT);
  // Move the command's file into dist/ last, so that all imported files already exist.
  staged.sort((a, b) => Number(a === command) - Number(b === command));
  for (const name of staged) install(join(stage, name), join(DIST, name));
  const current = new Set(staged);
  for (const path of filesBelow(DIST)) if (!current.has(relative(DIST, path))) rmSync(path, { force: true });
  removeEmptyFolders(DIST);
}

const needsTypes = !process.argv.includes('--types-optional');
const isSkipped = (): boolean => process.argv.includes('--if-stale') && !buildNeeded({ needsTypes });

async function build(): Promise<void> {
  // Another build may have finished while this process was waiting for the lock.
  if (isSkipped()) return;
  const began = new Date();
  if (!existsSync(COMPILER)) throw new Error('The dependencies are not installed: run `npm ci` first.');
  sweep();
  const stage = join(ROOT, `${STAGE_PREFIX}${process.pid}`);
  try {
    if (needsTypes || hasDeclarations()) {
      const code = await checkTypes();
      if (code !== 0) throw new Error('Nothing was built: the sources do not compile. dist/ is unchanged.');
      await writeDeclarations(stage);
    }
    const notices = await bundleAll(stage);
    writeFileSync(join(stage, 'LICENSES.txt'), notices);
    writeFileSync(join(stage, 'reeve.cdx.json'), bundleSbom(notices));
    const command = join(stage, relative(DIST, AGENT));
    chmodSync(command, 0o755);
    await compile(command);
    publish(stage);
    mkdirSync(dirname(BUILD_STAMP), { recursive: true });
    writeFileSync(BUILD_STAMP, `${began.toISOString()}\n`);
    utimesSync(BUILD_STAMP, began, began);
  } finally {
    rmSync(stage, { recursive: true, force: true });
  }
}

await main(async () => {
  // An up-to-date dist/ stays usable while another build runs, so there is no reason to wait for that build's lock.
  if (!isSkipped()) await withLock(BUILD_LOCK, build);
  linkCommands();
});
