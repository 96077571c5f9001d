/**
 * `npm run coverage`: runs the fast suites, prints their coverage of src/ by folder, and writes an HTML report. Takes
 * the arguments of `npm test`. Other suites would add little, because their agents run in separate processes.
 */
import { readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { main, ROOT, run } from './lib/project.ts';

const REPORT = join(ROOT, 'coverage');
const MEASURES = ['functions', 'lines', 'branches'] as const;
/** The part of a file's path that names its row: the layer, or the feature. */
const FOLDER = /^src\/(?:features\/)?[^/]+(?=\/)/;

type Coverage = Record<(typeof MEASURES)[number], { readonly total: number; readonly covered: number }>;
/** The coverage of each file, by its path. */
type Summary = { readonly total: Coverage } & Record<string, Coverage>;

function row(name: string, cells: readonly string[]): string {
  return name.padEnd(26) + cells.map((cell) => cell.padStart(15)).join('');
}

function percentages(files: readonly Coverage[]): string[] {
  return MEASURES.map((measure) => {
    const sum = (field: 'total' | 'covered'): number =>
      files.reduce((count, file) => count + file[measure][field], 0);
    return sum('total') === 0 ? '-' : ((100 * sum('covered')) / sum('total')).toFixed(1);
  });
}

function table({ total, ...files }: Summary): string {
  const folders = new Map<string, Coverage[]>();
  for (const [path, file] of Object.entries(files).sort(([a], [b]) => Number(a > b) - Number(a < b))) {
    const [folder] = FOLDER.exec(relative(ROOT, path)) ?? [];
    if (folder !== undefined && file.lines.total > 0) folders.getOrInsert(folder, []).push(file);
  }
  const headings = MEASURES.map((measure) => `${measure} (%)`);
  const rows = [...folders.set('all', [total])].map(([name, parts]) => row(name, percentages(parts)));
  return [row('folder', headings), ...rows].join('\n');
}

await main(async () => {
  const projects = ['--project=fast', '--project=mocking', '--project=heavy'];
  const args = ['--coverage.enabled', ...projects, ...process.argv.slice(2)];
  const code = await run(process.execPath, [join(ROOT, 'scripts/test.mjs'), ...args]);
  if (code !== 0) return code;
  const summary = JSON.parse(readFileSync(join(REPORT, 'coverage-summary.json'), 'utf8'));
  process.stdout.write(`${table(summary)}\n\nReport by file and line: ${join(REPORT, 'index.html')}\n`);
  return 0;
});
