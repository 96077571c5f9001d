import { exitWithUsage, readArguments, wholeNumber } from '../../../scripts/lib/arguments.ts';
import { BALANCER_TRIAL } from './balancer/trial.ts';
import { GROUP_TRIAL } from './events/groups.ts';
import { LOSS_TRIAL } from './events/losses.ts';
import { RESULT_TRIAL } from './events/results.ts';
import { PATCHING_TRIAL } from './jobs/trial.ts';
import { listTrial } from './lists/trial.ts';
import { QUERY_TRIAL } from './queries/workload.ts';
import { tryAgents } from './trial.ts';
import { WORKLOADS } from './workloads.ts';

/** Runs the combined simulation for a range of seeds. Exits with 1 if any seed violates an invariant. */

const USAGE = `npm run sim -- agents --seeds 200        the number of seeds
                      --from 1           the first seed
                      --workloads A,B    run only these of: ${Object.keys(WORKLOADS).join(', ')}
                      --churn            run only the balancer's workload, for longer and in every seed
                      --handlers         run only the handlers' workload, with all kinds of script and changing servers
                      --entries          the same, with most scripts in event_handlers
                      --serial           the same, with serial_event_handlers
                      --events           run only 'event -wait', with handlers that are slow or fail
                      --groups           run only user events, with hosts that start together and reach the others later
                      --losses           run only user events, with overlapping stops, rolling reboots and power cuts
                      --queries          run only queries, also from hosts that are alone or isolated
                      --patching         only drain or reboot the hosts of a duty, without faults
                      --trace            print the faults, the commands and the agents' logs`;

const { values } = readArguments(USAGE, {
  seeds: { type: 'string', default: '200' },
  from: { type: 'string', default: '1' },
  workloads: { type: 'string' },
  churn: { type: 'boolean', default: false },
  handlers: { type: 'boolean', default: false },
  entries: { type: 'boolean', default: false },
  serial: { type: 'boolean', default: false },
  events: { type: 'boolean', default: false },
  groups: { type: 'boolean', default: false },
  losses: { type: 'boolean', default: false },
  queries: { type: 'boolean', default: false },
  patching: { type: 'boolean', default: false },
  trace: { type: 'boolean', default: false },
});
const seeds = wholeNumber(USAGE, 'seeds', values.seeds, 1);
const from = wholeNumber(USAGE, 'from', values.from, 0);
const workloads = values.workloads
  ?.split(',')
  .map((name) => WORKLOADS[name] ?? exitWithUsage(USAGE, `There is no workload '${name}'`));
const options = (values.churn && BALANCER_TRIAL) ||
  (values.serial && listTrial('serial')) ||
  (values.entries && listTrial('concurrent')) ||
  (values.handlers && listTrial()) ||
  (values.events && RESULT_TRIAL) ||
  (values.groups && GROUP_TRIAL) ||
  (values.losses && LOSS_TRIAL) ||
  (values.queries && QUERY_TRIAL) ||
  (values.patching && PATCHING_TRIAL) || { workloads };
const print = (line: string): void => void process.stdout.write(`${line}\n`);

const totals = new Map<string, number>();
let violations = 0;
for (let seed = from; seed < from + seeds; seed += 1) {
  const { violation, counts } = await tryAgents(seed, {
    ...options,
    trace: values.trace ? print : undefined,
  });
  for (const [name, count] of counts) totals.set(name, (totals.get(name) ?? 0) + count);
  if (violation === undefined) continue;
  violations += 1;
  print(`seed ${seed}: ${violation.check}: ${violation.text}`);
}
print('| Fault, command or situation | Count |\n|---|---|');
for (const [name, count] of [...totals].sort()) print(`| ${name} | ${count} |`);
print(`\n${seeds} seeds, ${violations} violations`);
if (violations > 0) print('To replay a seed, add: --from SEED --seeds 1 --trace');
process.exitCode = violations > 0 ? 1 : 0;
