import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { readArguments, wholeNumber } from '../../../../scripts/lib/arguments.ts';
import { ROWS, tableOf, tableRow } from './table.ts';

/** Applies each fault to the owner of a duty, and prints how long the duty had two owners or none. */

const USAGE = `npm run sim -- duties --seeds 40  runs of each fault
                      --jobs 2    rows made at the same time
                      --row 3     only this one, counted from 1
                      --write     puts the table into docs/evaluation/measurements.md`;
const PAGE = new URL('../../../../docs/evaluation/measurements.md', import.meta.url);

const { values } = readArguments(USAGE, {
  seeds: { type: 'string', default: '40' },
  jobs: { type: 'string', default: '2' },
  row: { type: 'string' },
  write: { type: 'boolean', default: false },
});
const seeds = wholeNumber(USAGE, 'seeds', values.seeds, 1);
const jobs = wholeNumber(USAGE, 'jobs', values.jobs, 1);

if (values.row === undefined) await makeTable();
else {
  const row = ROWS[wholeNumber(USAGE, 'row', values.row, 1) - 1];
  if (row !== undefined) process.stdout.write(`${await tableRow(row, seeds)}\n`);
}

async function makeTable(): Promise<void> {
  const rows: string[] = [];
  const left = ROWS.keys();
  const work = async (): Promise<void> => {
    for (const i of left) rows[i] = await rowOfOwnProcess(i);
  };
  await Promise.all(Array.from({ length: jobs }, work));
  if (!values.write) return;
  const page = readFileSync(PAGE, 'utf8');
  const made = `<!-- table -->\n\n${tableOf(rows)}\n\nEach scenario was simulated ${seeds} times. To regenerate the table, run \`npm run sim -- duties --seeds ${seeds} --write\`.\n\n<!-- /table -->`;
  writeFileSync(
    PAGE,
    page.replace(/<!-- table -->.*<!-- \/table -->/s, () => made),
  );
}

async function rowOfOwnProcess(i: number): Promise<string> {
  const args = [
    '--import',
    'tsx',
    fileURLToPath(import.meta.url),
    '--row',
    `${i + 1}`,
    '--seeds',
    `${seeds}`,
  ];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  process.stdout.write(stdout);
  return stdout.trimEnd();
}
