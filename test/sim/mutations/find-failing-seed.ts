import { GROUP_TRIAL } from '../agents/events/groups.ts';
import { LOSS_TRIAL } from '../agents/events/losses.ts';
import { tryCatchUp } from '../agents/jobs/catch-up/trial.ts';
import { tryPromise } from '../agents/jobs/promise/trial.ts';
import { tryServing } from '../agents/jobs/serving/trial.ts';
import { PATCHING_TRIAL, tryJobs } from '../agents/jobs/trial.ts';
import { tryAgents } from '../agents/trial.ts';
import { WORKLOADS } from '../agents/workloads.ts';
import { scenarioOf } from '../randomized/generate.ts';
import { runScenario } from '../randomized/run.ts';
import { tryLeases, type VariantName } from '../scenarios/leases/variants.ts';
import { tryRacks } from '../scenarios/services/trial.ts';
import { tryLongAbsences } from '../scenarios/settings/trial.ts';

/**
 * Usage: `find-failing-seed.ts FROM COUNT [SCENARIOS]`, in a copy of the project with a mutated source. Runs
 * seeds in order, and prints the first violation as one line of JSON, or null if there is none. Logs each
 * seed to standard error when it starts.
 */
const [from, count] = process.argv.slice(2).map(Number);
if (from === undefined || count === undefined)
  throw new Error(
    'usage: find-failing-seed.ts FROM COUNT [random | settings | services | local-state | absence | patching | catch-up | promise | serving | groups | losses | jobs INVARIANT | LEASE_VARIANT]',
  );
const scenarios = process.argv[4] ?? 'random';

async function firstViolation(
  seed: number,
): Promise<{ readonly check: string; readonly text: string } | undefined> {
  if (scenarios === 'random') return runScenario(scenarioOf(seed)).violations[0];
  const tryWorkloads = async (...names: string[]) =>
    (await tryAgents(seed, { workloads: names.flatMap((name) => WORKLOADS[name] ?? []) })).violation;
  if (scenarios === 'settings')
    return (await tryWorkloads('settings')) ?? (await tryLongAbsences(seed)).violation;
  if (scenarios === 'services') return (await tryRacks(seed)).violation;
  if (scenarios === 'local-state') return tryWorkloads('services', 'maintenance');
  if (scenarios === 'absence') return tryWorkloads('events', 'absence');
  if (scenarios === 'patching') return (await tryAgents(seed, PATCHING_TRIAL)).violation;
  if (scenarios === 'promise') return (await tryPromise(seed)).violation;
  if (scenarios === 'serving') return (await tryServing(seed)).violation;
  if (scenarios === 'catch-up') return (await tryCatchUp(seed)).violation;
  if (scenarios === 'groups') return (await tryAgents(seed, GROUP_TRIAL)).violation;
  if (scenarios === 'losses') return (await tryAgents(seed, LOSS_TRIAL)).violation;
  if (scenarios === 'jobs') return (await tryJobs(seed, { only: process.argv[5] })).violation;
  return (await tryLeases(seed, { variant: scenarios as VariantName })).violation;
}

let found: { readonly seed: number; readonly check: string; readonly text: string } | null = null;
for (let seed = from; seed < from + count && found === null; seed += 1) {
  process.stderr.write(`seed ${seed}\n`);
  const first = await firstViolation(seed);
  if (first !== undefined) found = { seed, check: first.check, text: first.text };
}
process.stdout.write(`${JSON.stringify(found)}\n`);
