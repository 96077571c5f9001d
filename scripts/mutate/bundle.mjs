/** Bundles the tests with the instrumented sources. Vitest would otherwise load hundreds of modules for every mutant. */
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';

const withOriginalLocation = ({ path }) => ({
  loader: 'ts',
  contents: readFileSync(path, 'utf8')
    .replaceAll('import.meta.url', JSON.stringify(pathToFileURL(path)))
    .replaceAll('import.meta.dirname', JSON.stringify(dirname(path))),
});

// Each file gets its own suite, so that its hooks do not apply to other files.
const suites = process.argv.slice(2).map((file) => `describe('${file}', () => import('./${file}'));`);
await build({
  stdin: { contents: `import { describe } from 'vitest'; ${suites.join('\n')}`, resolveDir: '.' },
  // Vitest does not transform files in node_modules.
  outfile: 'node_modules/bundled-tests.mjs',
  bundle: true,
  format: 'esm',
  platform: 'node',
  target: 'node20',
  packages: 'external',
  logLevel: 'error',
  plugins: [{ name: 'location', setup: ({ onLoad }) => onLoad({ filter: /\.ts$/ }, withOriginalLocation) }],
});
writeFileSync('all.test.mjs', "import './node_modules/bundled-tests.mjs';");
