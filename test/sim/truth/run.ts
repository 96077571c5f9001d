import { exitWithUsage, readArguments, wholeNumber } from '../../../scripts/lib/arguments.ts';
import { matrix, nameOf } from './matrix.ts';
import { tryCell } from './trial.ts';

/** Runs the matrix of changes and absences. Exits with 1 if the oracle rejects an event or a final state. */

const USAGE = `npm run sim -- truth                    the whole matrix
                     --only REGEX       the cells whose names match, such as leaves/suspended/75s/4/
                     --seed 1           the seed of all cells
                     --trace            print the nodes' logs and every complaint`;

const { values } = readArguments(USAGE, {
  only: { type: 'string', default: '' },
  seed: { type: 'string', default: '1' },
  trace: { type: 'boolean', default: false },
});
const seed = wholeNumber(USAGE, 'seed', values.seed, 0);
const cells = matrix().filter((cell) => new RegExp(values.only).test(nameOf(cell)));
if (cells.length === 0) exitWithUsage(USAGE, `No cell matches '${values.only}'`);

const print = (line: string): void => void process.stdout.write(`${line}\n`);
let failed = 0;
for (const cell of cells) {
  const complaints = tryCell(cell, seed, values.trace ? print : undefined);
  if (complaints.length > 0) failed += 1;
  for (const text of values.trace ? complaints : complaints.slice(0, 1)) print(`${nameOf(cell)} ${text}`);
}
print(`${failed} of ${cells.length} cells failed`);
if (failed > 0) process.exitCode = 1;
