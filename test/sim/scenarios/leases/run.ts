import { exitWithUsage, readArguments, wholeNumber } from '../../../../scripts/lib/arguments.ts';
import { tryLeases, VARIANT_NAMES, type VariantName, variantOf } from './variants.ts';

/** Checks the invariants of leases for a range of seeds. Exits with 1 if any seed violates one. */

const USAGE = `npm run sim -- leases --seeds 1000     the number of seeds
                      --from 1         the first seed
                      --variant duty   use only this variant: ${VARIANT_NAMES.join(', ')}
                      --trace          print the faults and the owners of each seed`;

const { values } = readArguments(USAGE, {
  seeds: { type: 'string', default: '1000' },
  from: { type: 'string', default: '1' },
  variant: { type: 'string' },
  trace: { type: 'boolean', default: false },
});
const seeds = wholeNumber(USAGE, 'seeds', values.seeds, 1);
const from = wholeNumber(USAGE, 'from', values.from, 0);
const only = VARIANT_NAMES.find((name) => name === values.variant);
if (only !== values.variant) exitWithUsage(USAGE, `There is no variant '${values.variant}'`);

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const totals = new Map<VariantName, Record<'seeds' | 'tenures' | 'violations', number>>();
for (let seed = from; seed < from + seeds; seed += 1) {
  const variant = only ?? variantOf(seed);
  const { tenures, violation } = await tryLeases(seed, { variant, trace: values.trace ? print : undefined });
  const total = totals.get(variant) ?? { seeds: 0, tenures: 0, violations: 0 };
  totals.set(variant, total);
  total.seeds += 1;
  total.tenures += tenures;
  if (violation === undefined) continue;
  total.violations += 1;
  process.exitCode = 1;
  print(`seed ${seed} (${variant}): ${violation.check}: ${violation.text}`);
}
print('| Variant | Seeds | Owners | Violations |\n|---|---|---|---|');
for (const [name, total] of totals) print(`| ${[name, ...Object.values(total)].join(' | ')} |`);
if (process.exitCode === 1) print('To replay a seed, add: --from SEED --seeds 1 --trace');
