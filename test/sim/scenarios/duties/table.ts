import { ascending, quantile } from '../../../../src/base/math.ts';
import { SITUATIONS, type SituationName } from './situations.ts';
import { type Trial, tryFault } from './trial.ts';

/** The situations whose outcome depends on whether a quorum is required. */
const BY_QUORUM: readonly string[] = [
  'cut-off',
  'partition',
  'partition-beside',
] satisfies readonly SituationName[];

interface Row {
  readonly fault: SituationName;
  readonly quorum: number;
}

export const ROWS: readonly Row[] = (Object.keys(SITUATIONS) as SituationName[]).flatMap((fault) =>
  (BY_QUORUM.includes(fault) ? [0, 0.5] : [0.5]).map((quorum) => ({ fault, quorum })),
);

/** Runs one fault with the seeds 1 to `seeds`, and formats the results as a table row. */
export async function tableRow({ fault, quorum }: Row, seeds: number): Promise<string> {
  const trials: Trial[] = [];
  for (let seed = 1; seed <= seeds; seed += 1) trials.push(await tryFault(fault, quorum, seed));
  const how = BY_QUORUM.includes(fault) ? `; ${quorum === 0 ? 'no quorum' : '`"quorum": "50%"`'}` : '';
  const cell = (value: (trial: Trial) => number): string => spanOf(trials.map(value));
  return `| ${SITUATIONS[fault].what}${how} | ${cell((trial) => trial.twoMs)} | ${cell((trial) => trial.nobodyMs)} |`;
}

export function tableOf(rows: readonly string[]): string {
  const head =
    '| What happens to the owner | Two owners, median (s) | Two owners, worst (s) | No owner, median (s) | No owner, worst (s) |';
  return [head, '| --- | ---: | ---: | ---: | ---: |', ...rows].join('\n');
}

function spanOf(times: readonly number[]): string {
  const sorted = ascending(times);
  const [middle = 0, worst = 0] = [quantile(sorted, 0.5), quantile(sorted, 1)].map((ms = 0) => ms / 1_000);
  return worst === 0 ? 'never | never' : `${middle.toFixed(1)} | ${worst.toFixed(1)}`;
}
