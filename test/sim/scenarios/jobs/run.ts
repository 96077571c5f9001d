import { readArguments, wholeNumber } from '../../../../scripts/lib/arguments.ts';
import { tryCatchUp } from '../../agents/jobs/catch-up/trial.ts';
import { tryPromise } from '../../agents/jobs/promise/trial.ts';
import { tryServing } from '../../agents/jobs/serving/trial.ts';
import { tryJobs } from '../../agents/jobs/trial.ts';
import { MAX_FOOTPRINT_BYTES, measureCoordinator } from './footprint.ts';

/** Checks the invariants of jobs for a range of seeds. Exits with 1 if any seed violates an invariant. */

const USAGE = `npm run sim -- jobs --seeds 200  the number of seeds
                    --from 1     the first seed
                    --trace      print the faults, commands and state changes of each seed
                    --catch-up   deploy with catch_up, on up to 40 hosts
                    --promise    check the exit code of deploys, and follow the advice
                    --serving    deploy behind balancers that have their own view
                    --memory     instead, measure the coordinator's memory with 1,000 targets`;

const { values } = readArguments(USAGE, {
  seeds: { type: 'string', default: '200' },
  from: { type: 'string', default: '1' },
  trace: { type: 'boolean', default: false },
  'catch-up': { type: 'boolean', default: false },
  promise: { type: 'boolean', default: false },
  serving: { type: 'boolean', default: false },
  memory: { type: 'boolean', default: false },
});
const seeds = wholeNumber(USAGE, 'seeds', values.seeds, 0);
const from = wholeNumber(USAGE, 'from', values.from, 0);
const print = (line: string): void => void process.stdout.write(`${line}\n`);

if (values.memory) await printFootprint();
else await checkSeeds();

async function printFootprint(): Promise<void> {
  const { state, outputBytes, peakBytes } = await measureCoordinator(1_000);
  const mib = (bytes: number): string => (bytes / 2 ** 20).toFixed(1);
  print(
    `The run on 1,000 targets has ${state}, and the coordinator has relayed ${mib(outputBytes)} MiB of output.`,
  );
  print(`The coordinator and the simulated targets together have used at most ${mib(peakBytes)} MiB.`);
  if (state !== 'succeeded' || peakBytes > MAX_FOOTPRINT_BYTES) process.exitCode = 1;
}

function chosenTrial(): typeof tryJobs {
  if (values.serving) return tryServing;
  if (values.promise) return tryPromise;
  return values['catch-up'] ? tryCatchUp : tryJobs;
}

async function checkSeeds(): Promise<void> {
  const totals = new Map<string, number>();
  const trial = chosenTrial();
  let violations = 0;
  for (let seed = from; seed < from + seeds; seed += 1) {
    const { violation, counts } = await trial(seed, { trace: values.trace ? print : undefined });
    for (const [name, count] of counts) totals.set(name, (totals.get(name) ?? 0) + count);
    if (violation === undefined) continue;
    violations += 1;
    process.exitCode = 1;
    print(`seed ${seed}: ${violation.check}: ${violation.text}`);
  }
  print('| Fault, command or situation | Count |\n|---|---|');
  for (const [name, count] of [...totals].sort()) print(`| ${name} | ${count} |`);
  print(`\n${seeds} seeds, ${violations} violations`);
  if (violations > 0) print('To replay a seed, add: --from SEED --seeds 1 --trace');
}
