/**
 * Bundles the sources. The command-line program is bundled as scripts with a V8 code cache, so each command parses only
 * code that it uses. The library is a bundle of modules, without the command line.
 */
import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type BuildOptions, build, type Metafile, transform } from 'esbuild';
import { bundlePage } from './bundle-page.ts';
import { ROOT } from './project.ts';

const UNUSED = join(ROOT, 'scripts/lib/unused.ts');
/** The regular expression engine. It is a sixth of the agent's code and rarely used, so it is loaded lazily. */
const EXPRESSIONS = relative(ROOT, fileURLToPath(import.meta.resolve('re2js')));

export const OPTIONS = {
  absWorkingDir: ROOT,
  outbase: '.',
  bundle: true,
  platform: 'node',
  target: 'node26',
  // Keep identifiers, so that stack traces in bug reports are readable.
  minifySyntax: true,
  minifyWhitespace: true,
  // Keep lines short, because Node.js prints the whole source line of an uncaught error.
  lineLimit: 160,
  sourcemap: 'linked',
  legalComments: 'none',
  metafile: true,
  logLevel: 'error',
  alias: {
    // The package's main file is UMD, whose inner `require` calls esbuild cannot follow.
    'jsonc-parser': 'jsonc-parser/lib/esm/main.js',
    liquidjs: 'liquidjs/dist/liquid.node.mjs',
    'get-caller-file': UNUSED,
    'node:module': UNUSED,
    // Replace the unused features of prom-client with stubs: tracing, summaries, and pushing to a gateway.
    '@opentelemetry/api': UNUSED,
    tdigest: UNUSED,
    https: UNUSED,
  },
} as const satisfies BuildOptions;

type Outputs = Metafile['outputs'];

interface Built {
  readonly metafile: Metafile;
}

interface LinkedCode {
  readonly code: string;
  /** The source map. */
  readonly map: object;
}

interface Chunk extends LinkedCode {
  readonly name: string | undefined;
}

/**
 * Makes a program load Node's built-in modules on first use, because loading those modules takes about a
 * third of the start-up time. For example, an agent without encryption needs no ciphers, and an agent without
 * scripts needs no child processes.
 */
function loadLate(text: string): string {
  const names = new Set<string>();
  // esbuild may break a long line between any two words, so the pattern must allow newlines there.
  const declared = text.replace(/\b(import_\w+)=\s*require\(\s*("[^"]+")\s*\)/g, (_, name, module) => {
    names.add(name);
    return `${name}=$late(${module})`;
  });
  // Without the parentheses, `new module.Thing()` would call the loader function as a constructor.
  return declared.replace(/\b(import_\w+)(?=\s*\.)/g, (name) => (names.has(name) ? `(${name}())` : name));
}

/**
 * The parts of the program: common commands, the agent, HTTP, DNS, YAML, templates and regular expressions. Each part has
 * its own file, because load time grows with file size. All remaining code goes into one more file.
 */
const PARTS = {
  everyday: [
    'bin/agent.ts',
    'src/servers/rpc/client/client.ts',
    'src/servers/rpc/socket-path.ts',
    ...['event/event', 'info', 'join', 'leave', 'members/members', 'query/query', 'tags', 'version'].map(
      (name) => `src/cli/commands/${name}.ts`,
    ),
  ],
  run: ['src/cli/commands/run.ts', 'src/agent/agent.ts'],
  http: ['src/servers/http/server.ts'],
  dns: ['src/features/dns/server/server.ts'],
  yaml: ['src/agent/config/read/yaml.ts'],
  templates: ['src/features/render/template/template.ts'],
  expressions: [EXPRESSIONS],
  other: [],
};

const chunkOf = (path: string): string => basename(path, '.js');

/** Assigns each chunk to a part. If several entry points need the chunk, the first entry point decides the part. */
function partsOf(outputs: Outputs): Map<string, string> {
  const partOf = new Map<string, string>();
  const visit = (path: string, part: string): void => {
    if (partOf.has(path)) return;
    partOf.set(path, part);
    for (const { path: needed, kind, external } of outputs[path]?.imports ?? []) {
      if (kind === 'import-statement' && !external) visit(needed, part);
    }
  };
  const paths = Object.keys(outputs).filter((path) => path.endsWith('.js'));
  for (const [part, entries] of Object.entries(PARTS)) {
    for (const entry of entries) {
      const path = paths.find((each) => outputs[each]?.entryPoint === entry);
      if (path === undefined) throw new Error(`No chunk begins with ${entry}`);
      visit(path, part);
    }
  }
  for (const path of paths) visit(path, 'other');
  return partOf;
}

/**
 * The maximum size of one agent bundle. When V8 reads a code cache, it allocates a list of all objects in the cache,
 * and the C library then retains that much memory per thread. A single bundle for the whole agent would permanently
 * cost 2 MiB.
 */
const FILE_BYTES = 240_000;

/** Splits the `run` part, which contains the agent, into `run1`, `run2` and so on. */
function cutUp(partOf: Map<string, string>, outputs: Outputs): void {
  const sizes: number[] = [];
  for (const [path, part] of partOf) {
    if (part !== 'run') continue;
    const size = Object.values(outputs[path]?.inputs ?? {}).reduce(
      (sum, input) => sum + input.bytesInOutput,
      0,
    );
    const fitting = sizes.findIndex((taken) => taken + size <= FILE_BYTES);
    const at = fitting < 0 ? sizes.push(0) - 1 : fitting;
    sizes[at] = (sizes[at] ?? 0) + size;
    partOf.set(path, `${part}${at + 1}`);
  }
}

/** Matches any `import()` but the fallback in src/handlers/kinds/module.ts, which runs only without a launcher. */
const DYNAMIC_IMPORT = /(?<![\w$.]|\blauncher\d*\([\w.]+\):)import\([^)]*\)/;

/**
 * Wraps a chunk in a function that `bin/launchers/launch.ts` calls. The function loads the chunk's imports and returns its
 * exports. Imports are bound once, so they are as fast as local variables. As a result, an exported variable must never
 * be reassigned (`test/tidy` checks this rule). The launcher's helpers have names that no source file uses.
 */
export async function linked(
  text: string,
  nameOf: (chunk: string) => string | undefined,
): Promise<LinkedCode> {
  const bound = text
    .replace(/import(?:(\{[^{}]*\})from)?"\.\.?\/([\w-]+)\.js";/g, (_, names, chunk) =>
      names === undefined
        ? `$load("${nameOf(chunk)}");`
        : `const${names.replaceAll(' as ', ':')}=$load("${nameOf(chunk)}");`,
    )
    .replace(
      /\bimport\("\.\.?\/([\w-]+)\.js"\)/g,
      (_, chunk) => `Promise.resolve("${nameOf(chunk)}").then($load)`,
    )
    .replace(/\bimport\(("node:[\w/]+")\)/g, (_, module) => `Promise.resolve(${module}).then(require)`)
    .replace(/export\{([^{}]*)\};(?=\s*\/\/# sourceMappingURL=\S*\s*$)/, (_, names: string) => {
      const given = names.split(',').map((name) => name.replace(/^(\S+) as (\S+)$/, '$2:$1'));
      // V8 stores an object without a prototype as a dictionary, instead of creating a hidden class for each property.
      return `$give({__proto__:null,${given}});`;
    });
  const [call] = DYNAMIC_IMPORT.exec(bound) ?? [];
  if (call !== undefined)
    throw new Error(
      `Cannot link ${call}: code from a V8 code cache cannot call import(), so it would fail at run time. Use a static import.`,
    );
  const { code, map } = await transform(bound, {
    format: 'cjs',
    platform: 'node',
    target: OPTIONS.target,
    minifySyntax: true,
    minifyWhitespace: true,
    lineLimit: OPTIONS.lineLimit,
    sourcemap: 'external',
    define: { 'import.meta.url': '$url' },
  });
  return { code: loadLate(code), map: JSON.parse(map) };
}

/**
 * Writes chunks as one script with a function per chunk. Returns the script's file name, which depends on the content.
 */
function writePart(folder: string, part: string, chunks: readonly Chunk[]): string {
  const sections: object[] = [];
  let text = '({';
  let line = 0;
  for (const { name, code, map } of chunks) {
    // V8 compiles a function in parentheses at once, so the code cache has the top level of every chunk.
    text += `"${name}":(function($load,$give,$late,require,$url){"use strict";\n`;
    line += 1;
    sections.push({ offset: { line, column: 0 }, map });
    text += `${code.trimEnd()}\n}),`;
    line += code.trimEnd().split('\n').length;
  }
  const name = `${part}-${createHash('sha256').update(text).digest('hex').slice(0, 12)}.js`;
  writeFileSync(join(folder, name), `${text}})\n//# sourceMappingURL=${name}.map\n`);
  writeFileSync(join(folder, `${name}.map`), JSON.stringify({ version: 3, sections }));
  return name;
}

/**
 * Writes the launcher bin/agent.js and the program. Both are plain scripts, because ES modules cannot use a code cache.
 */
async function bundleCommand(outdir: string): Promise<Built[]> {
  const program = await build({
    ...OPTIONS,
    entryPoints: ['bin/agent.ts', { in: EXPRESSIONS, out: 're2js' }],
    external: ['re2js'],
    outdir,
    write: false,
    format: 'esm',
    splitting: true,
    lineLimit: 0,
    sourcemap: 'inline',
    entryNames: '[name]',
    chunkNames: '[name]-[hash]',
  });
  const parts = partsOf(program.metafile.outputs);
  cutUp(parts, program.metafile.outputs);
  // A chunk's name includes its part, so the chunk can be found without reading other parts.
  const named = new Map([...parts].map(([path, part]) => [chunkOf(path), `${part}/${chunkOf(path)}`]));
  const nameOf = (chunk: string): string | undefined => named.get(chunk);
  const chunks = await Promise.all(
    program.outputFiles.map(async ({ path, text }) => ({
      name: nameOf(chunkOf(path)),
      part: parts.get(relative(ROOT, path)),
      ...(await linked(text, nameOf)),
    })),
  );
  const folder = join(outdir, 'bin');
  mkdirSync(folder, { recursive: true });
  const names = [...new Set(parts.values())].map((name) =>
    writePart(
      folder,
      name,
      chunks.filter(({ part }) => part === name),
    ),
  );
  writeFileSync(join(folder, 'package.json'), '{"type":"commonjs"}\n');
  return [program, await bundleLauncher('bin/launchers/launch.ts', names, join(outdir, 'bin/agent.js'))];
}

/** Bundles the launcher, a script that starts the program from the files in `names`. */
function bundleLauncher(entry: string, names: readonly string[], outfile: string): Promise<Built> {
  return build({
    ...OPTIONS,
    entryPoints: [entry],
    outfile,
    format: 'cjs',
    define: { PROGRAM: JSON.stringify(names) },
  });
}

/**
 * Writes the launcher of the single executable. Returns the names of the files that the launcher expects to
 * be embedded.
 */
export async function bundleSingle(folder: string, outfile: string): Promise<string[]> {
  const names = readdirSync(folder).filter((name) => /^\w+-[\da-f]+\.js$/.test(name));
  await bundleLauncher('bin/launchers/single.ts', names, outfile);
  return names;
}

function bundleLibrary(outdir: string): Promise<Built> {
  const chunkNames = 'chunks/[name]-[hash]';
  return build({
    ...OPTIONS,
    entryPoints: ['src/index.ts'],
    outdir,
    format: 'esm',
    splitting: true,
    chunkNames,
  });
}

/** Returns the package folder in node_modules that contains an input file. */
function packageOf(input: string): string | undefined {
  return /^(.*node_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(input)?.[1];
}

/** Returns the licence texts of the bundled packages. */
function notices(inputs: readonly string[]): string[] {
  const folders = [...new Set(inputs.map(packageOf).filter((folder) => folder !== undefined))].sort();
  return folders.map((folder) => {
    const path = join(ROOT, folder);
    const { name, version, license } = JSON.parse(readFileSync(join(path, 'package.json'), 'utf8'));
    const file = readdirSync(path).find((each) => /^licen[sc]e/i.test(each));
    if (file === undefined) throw new Error(`${folder} has no licence file: it cannot be bundled.`);
    return `${name} ${version} (${license})\n\n${readFileSync(join(path, file), 'utf8').trim()}\n`;
  });
}

/** Writes all bundles under `outdir`, and returns the licence texts of the bundled packages. */
export async function bundleAll(outdir: string): Promise<string> {
  const built = [...(await bundleCommand(outdir)), await bundleLibrary(outdir), await bundlePage(outdir)];
  const texts = notices(built.flatMap(({ metafile }) => Object.keys(metafile.inputs)));
  return `The files below this folder contain code of these packages.\n\n${texts.join(`\n${'-'.repeat(78)}\n\n`)}`;
}
