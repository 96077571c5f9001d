import { readArguments, wholeNumber } from '../../../../scripts/lib/arguments.ts';
import type { ProfileName } from '../../../../src/swim/config.ts';
import { churn } from './churn.ts';

const USAGE = `npm run sim -- ephemeral --hosts 1000    how many hosts a cluster of 50 replaces, at 1,000 per day
                         --profile lan   the timing profile`;
const ROUNDS_PER_ROW = 100;

const { values } = readArguments(USAGE, {
  hosts: { type: 'string', default: '1000' },
  profile: { type: 'string', default: 'lan' },
});
const replacements = wholeNumber(USAGE, 'hosts', values.hosts, 1);
const profile = values.profile as ProfileName;

let round = 0;
let peaks: Record<string, number> = {};
for await (const sample of churn({ permanent: 5, ephemeral: 45, replacements, everyMs: 86_400, profile })) {
  round += 1;
  for (const [name, value] of Object.entries(sample)) peaks[name] = Math.max(peaks[name] ?? 0, value);
  if (round % ROUNDS_PER_ROW !== 0 && round < replacements) continue;
  const label = round > replacements ? 'at the end' : `maximum up to host ${round}`;
  process.stdout.write(`${label}: ${JSON.stringify(peaks)}\n`);
  process.exitCode = sample.problems + sample.absent > 0 ? 1 : 0;
  peaks = {};
}
