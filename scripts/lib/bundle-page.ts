/**
 * Bundles the web UI into `page/index.html` and `page/assets/`. Asset names contain a content hash, so
 * browsers can cache the assets indefinitely. Compressible files also get a gzip copy, because gzip is the
 * best compression that browsers accept over plain HTTP.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { constants, gzipSync } from 'node:zlib';
import { build, type Metafile } from 'esbuild';
import { ROOT } from './project.ts';

const HTML = 'src/servers/ui/index.html';

/** Font files are compressed already. */
const COMPRESSED = /\.woff2$/;

/** Writes the web UI under `outdir`, and returns esbuild's metadata about its inputs. */
export async function bundlePage(outdir: string): Promise<{ readonly metafile: Metafile }> {
  const html = readFileSync(join(ROOT, HTML), 'utf8');
  const sources = [
    ...new Set([...html.matchAll(/"(src\/servers\/ui\/[^"]+)"/g)].map(([, path = '']) => path)),
  ];
  if (sources.length === 0)
    throw new Error(`${HTML} names no file below src/servers/ui, so the web UI would be empty`);
  const page = join(outdir, 'page');
  const built = await build({
    absWorkingDir: ROOT,
    entryPoints: sources,
    outdir: page,
    write: false,
    bundle: true,
    format: 'esm',
    platform: 'browser',
    target: ['chrome123', 'firefox120', 'safari17.5'],
    jsx: 'automatic',
    jsxImportSource: 'preact',
    loader: { '.woff2': 'file', '.svg': 'copy' },
    entryNames: 'assets/[name]-[hash]',
    assetNames: 'assets/[name]-[hash]',
    minify: true,
    legalComments: 'none',
    metafile: true,
    logLevel: 'error',
  });
  const names = new Map(
    Object.entries(built.metafile.outputs).flatMap(([path, { entryPoint, inputs }]) => {
      const source = entryPoint ?? Object.keys(inputs)[0];
      return source === undefined ? [] : [[source, relative(page, join(ROOT, path))] as const];
    }),
  );
  const linked = html.replace(/"(src\/servers\/ui\/[^"]+)"/g, (_, path) => {
    const name = names.get(path);
    if (name === undefined) throw new Error(`${HTML} names ${path}, which was not built`);
    return `"${name}"`;
  });
  const files = built.outputFiles.map(({ path, contents }) => ({ path, contents }));
  files.push({ path: join(page, basename(HTML)), contents: Buffer.from(linked.replace(/>\s+</g, '><')) });
  for (const { path, contents } of files) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, contents);
    if (COMPRESSED.test(path)) continue;
    writeFileSync(`${path}.gz`, gzipSync(contents, { level: constants.Z_BEST_COMPRESSION }));
  }
  return built;
}
