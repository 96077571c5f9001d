import { readArguments, wholeNumber } from '../../../../scripts/lib/arguments.ts';
import { tryLongAbsences } from './trial.ts';

/** Checks the invariants of cluster settings through long absences, for a range of seeds. Exits with 1 if any seed violates an invariant. */

const USAGE = `npm run sim -- settings --seeds 100    the number of seeds
                        --from 1       the first seed
                        --trace        print the episodes and the writes of each seed`;

const { values } = readArguments(USAGE, {
  seeds: { type: 'string', default: '100' },
  from: { type: 'string', default: '1' },
  trace: { type: 'boolean', default: false },
});
const seeds = wholeNumber(USAGE, 'seeds', values.seeds, 1);
const from = wholeNumber(USAGE, 'from', values.from, 0);

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const total = { seeds, writes: 0, discards: 0, violations: 0 };
for (let seed = from; seed < from + seeds; seed += 1) {
  const { counts, violation } = await tryLongAbsences(seed, { trace: values.trace ? print : undefined });
  total.writes += counts.get('write of a setting') ?? 0;
  total.discards += counts.get('discarded copy of the settings') ?? 0;
  if (violation === undefined) continue;
  total.violations += 1;
  process.exitCode = 1;
  print(`seed ${seed}: ${violation.check}: ${violation.text}`);
}
print('| Seeds | Writes | Discarded copies | Violations |\n|---|---|---|---|');
print(`| ${Object.values(total).join(' | ')} |`);
if (process.exitCode === 1) print('To replay a seed, add: --from SEED --seeds 1 --trace');
