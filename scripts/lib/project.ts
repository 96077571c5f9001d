import { type SpawnOptions, type StdioOptions, spawn } from 'node:child_process';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  utimesSync,
} from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { codeOf } from '../../src/system/errors.ts';
import { withLock } from './lock.ts';

/** The project's folder. */
export const ROOT = dirname(dirname(import.meta.dirname));

/** The built command. */
export const AGENT = join(ROOT, 'dist/bin/agent.js');

/** The last file that each build writes. The file's modification time is set to the time when the build began. */
export const BUILD_STAMP = join(ROOT, '.build/built');

export const COMPILER = join(ROOT, 'node_modules/@typescript/native/bin/tsc');

export const BUILD_LOCK = join(ROOT, '.build/lock');

const LOCKFILE = join(ROOT, 'package-lock.json');
/** npm's own record of what it installed. */
const INSTALLED = join(ROOT, 'node_modules/.package-lock.json');
/** The files and folders that a build reads. */
const BUILD_INPUTS = [
  'src',
  'bin',
  'tsconfig.json',
  'package.json',
  'scripts/build.ts',
  'scripts/lib/bundle.ts',
  'scripts/lib/bundle-page.ts',
  'scripts/lib/write-code-cache.cts',
  'scripts/lib/types.ts',
];

function modified(path: string): number {
  return existsSync(path) ? statSync(path).mtimeMs : Number.NEGATIVE_INFINITY;
}

/** Returns the latest modification time under a path. Folders are included, so that deletions are detected. */
function newest(path: string): number {
  const own = modified(path);
  if (!existsSync(path) || !statSync(path).isDirectory()) return own;
  return Math.max(own, ...readdirSync(path).map((name) => newest(join(path, name))));
}

/**
 * Runs a command that writes to this terminal, and resolves to its exit code. If a signal killed the command, resolves
 * to 130 for SIGINT and 143 otherwise.
 */
export function run(command: string, args: readonly string[], options: SpawnOptions = {}): Promise<number> {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, { cwd: ROOT, stdio: 'inherit', ...options });
    child.once('error', reject);
    child.once('exit', (code, signal) => resolve(code ?? (signal === 'SIGINT' ? 130 : 143)));
  });
}

function installNeeded(): boolean {
  return !existsSync(COMPILER) || modified(LOCKFILE) > modified(INSTALLED);
}

/** Installs the dependencies if they are missing or older than the lockfile. */
export async function installIfNeeded(): Promise<void> {
  if (!installNeeded()) return;
  await withLock(BUILD_LOCK, async () => {
    if (!installNeeded()) return;
    process.stderr.write('Installing dependencies...\n');
    const quiet = ['--loglevel=error', '--no-progress', '--no-fund', '--no-audit'];
    // An outer `npm install -g` or `npm pack --dry-run` passes its settings down in the environment.
    const here = [`--prefix=${ROOT}`, '--global=false', '--location=project', '--dry-run=false'];
    // No dependency needs its install script, and `prepare` would wait for the lock that this process holds.
    const args = ['ci', '--include=dev', '--ignore-scripts', ...here, ...quiet];
    const npm = process.env['npm_execpath'];
    const stdio: StdioOptions = ['ignore', 'ignore', 'inherit'];
    const code = npm?.endsWith('.js')
      ? await run(process.execPath, [npm, ...args], { stdio })
      : await run('npm', args, { stdio });
    if (code !== 0) throw new Error('npm ci failed; its messages are above');
    const now = new Date();
    utimesSync(INSTALLED, now, now);
  });
}

/** False if dist/ is missing, or was built without the type check. */
export function hasDeclarations(): boolean {
  return existsSync(join(ROOT, 'dist/src/index.d.ts'));
}

/** True if dist/ is incomplete or older than its sources. */
export function buildNeeded({ needsTypes = true } = {}): boolean {
  if (!existsSync(AGENT) || (needsTypes && !hasDeclarations())) return true;
  const built = modified(BUILD_STAMP);
  return BUILD_INPUTS.some((path) => newest(join(ROOT, path)) > built);
}

/**
 * Links this package's commands next to the commands of its dependencies, where `npx agent` looks for
 * commands. Without these links, npx creates links in its own cache. npx creates the cached links only once.
 * If npx first ran before dist/ existed, the links in its cache stay missing.
 */
export function linkCommands(): void {
  const commands = join(ROOT, 'node_modules/.bin');
  const { bin } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  mkdirSync(commands, { recursive: true });
  for (const [name, path] of Object.entries<string>(bin)) {
    const link = join(commands, name);
    if (lstatSync(link, { throwIfNoEntry: false })) continue;
    try {
      symlinkSync(relative(commands, join(ROOT, path)), link);
    } catch (error) {
      // A concurrent build may have created the link.
      if (codeOf(error) !== 'EEXIST') throw error;
    }
  }
}

/** Rebuilds dist/ if it is out of date. */
export async function buildIfStale({ needsTypes = true } = {}): Promise<void> {
  if (!buildNeeded({ needsTypes })) {
    linkCommands();
    return;
  }
  process.stderr.write('Building...\n');
  const flags = needsTypes ? ['--if-stale'] : ['--if-stale', '--types-optional'];
  const code = await run(process.execPath, [join(ROOT, 'scripts/build.ts'), ...flags]);
  if (code !== 0) throw new Error('the build failed; its messages are above');
}

/** Runs a script's body. If the body throws, prints one line on stderr and sets exit code 1. */
export async function main(body: () => Promise<number> | Promise<void>): Promise<void> {
  try {
    process.exitCode = (await body()) ?? 0;
  } catch (error) {
    process.stderr.write(`${error instanceof Error ? error.message : error}\n`);
    process.exitCode = 1;
  }
}
