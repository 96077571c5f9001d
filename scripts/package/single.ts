import { execFileSync } from 'node:child_process';
import { cpSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { gzipSync } from 'node:zlib';
import { bundleSingle } from '../lib/bundle.ts';
import { compile } from '../lib/compile.ts';
import { ROOT } from '../lib/project.ts';
import { withNote } from './elf.ts';

/**
 * The ELF note that holds the application. Node.js runs the application if the fuse (a marker in the executable) ends
 * in 1.
 */
const NOTE = 'NODE_SEA_BLOB';
const FUSE = 'NODE_SEA_FUSE_fce680ab2cc467b6e072b8b5df1996b2:';

const USES = ['agent', 'client'];

/** A Node.js executable that runs on this machine, natively or under emulation. */
export interface Runtime {
  readonly path: string;
  readonly version: string;
  readonly arch: string;
}

/** Identifies a Node.js executable by running it. */
export function runtimeOf(path: string): Runtime {
  const question = 'JSON.stringify({ version: process.version, arch: process.arch })';
  try {
    const answer = execFileSync(path, ['-p', question], { encoding: 'utf8' });
    return { path, ...(JSON.parse(answer) as Omit<Runtime, 'path'>) };
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    throw new Error(
      `${path} does not run here: ${why}\nTo build for another architecture, see docs/install.md.`,
    );
  }
}

/** Combines the built program and Node.js into one executable. `work` is an empty folder for intermediate files. */
export async function singleProgram(runtime: Runtime, work: string): Promise<Buffer> {
  const bin = await compiledProgram(runtime, work);
  // Paths are embedded in the executable, so the paths must not reveal the build directory.
  const main = 'main.js';
  const names = await bundleSingle(bin, join(work, main));
  const assets: Record<string, string> = {};
  for (const name of names) {
    assets[name] = join(bin, name);
    for (const use of USES) {
      const compiled = join(bin, compiledName(name, use, runtime));
      if (statSync(compiled, { throwIfNoEntry: false })) assets[`${name}.${use}`] = compiled;
    }
  }
  for (const [name, folder] of Object.entries({ page: 'dist/page', recipes: 'handlers-examples' })) {
    assets[name] = join(work, name);
    writeFileSync(assets[name], packed(join(ROOT, folder)));
  }
  const output = 'blob';
  const config = { main, output, assets, disableExperimentalSEAWarning: true };
  writeFileSync(join(work, 'config.json'), JSON.stringify(config));
  execFileSync(runtime.path, ['--experimental-sea-config', 'config.json'], { cwd: work, stdio: 'pipe' });

  const program = readFileSync(runtime.path);
  const fuse = program.indexOf(`${FUSE}0`);
  if (fuse < 0)
    throw new Error(`${runtime.path} does not support single executables; use a Node.js from nodejs.org.`);
  program.write('1', fuse + FUSE.length);
  return withNote(program, NOTE, readFileSync(join(work, output)));
}

function compiledName(name: string, use: string, { path, version, arch }: Runtime): string {
  return `${name}.${use}-${version}-${arch}-${statSync(path).size}`;
}

/** Copies the built program and regenerates its code cache, because dist/ may hold caches from other runs. */
async function compiledProgram(runtime: Runtime, work: string): Promise<string> {
  const bin = join(work, 'bin');
  // Skip the code caches. A running command may create or rename a cache file during the copy.
  const filter = (path: string): boolean => !/\.js\.(agent|client)-/.test(path);
  cpSync(join(ROOT, 'dist/bin'), bin, { recursive: true, filter });
  await compile(join(bin, 'agent.js'), runtime.path);
  return bin;
}

/** Packs a folder's files and their paths into one compressed buffer. The file order is deterministic. */
function packed(folder: string): Buffer {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort();
  const texts = files.map((path) => [relative(folder, path), readFileSync(path, 'latin1')]);
  return gzipSync(Buffer.from(JSON.stringify(Object.fromEntries(texts)), 'latin1'), { level: 9 });
}
