// Validates the positional arguments of the job commands.

import { MAX_JOB_ARGUMENT_BYTES, MAX_JOB_ARGUMENTS, RUN_ID } from '../../../api/jobs.ts';
import { nearest } from '../../../base/suggest.ts';
import { shellWord, soundText } from '../../../base/text.ts';
import { flagOf } from '../../argv.ts';
import { usageError } from '../../command.ts';
import type { FlagTable } from '../../flags.ts';
import { FLAG_GUESSES } from '../../guesses.ts';
import { type Mistake, mayMeanHosts, retyped, type TypedLine } from '../../likely-mistake.ts';

/**
 * Rejects an option of `job run` that follows the job's name. Otherwise the option would become an argument of the job,
 * and `job run deploy v42 -batch=2` would deploy to all hosts at once. The check ends at the first `--`.
 */
export function refuseMisplacedOptions(words: readonly string[], table: FlagTable, program: string): void {
  const [job = '', ...args] = words;
  const misplaced = args.slice(0, args.includes('--') ? args.indexOf('--') : undefined).find((word) => {
    const { dashes, name } = flagOf(word);
    return dashes !== '' && (name === 'help' || Object.hasOwn(table, name));
  });
  if (misplaced === undefined) return;
  const option = `-${flagOf(misplaced).name}`;
  throw usageError(
    [
      `Nothing was started, because the option ${option} comes after the job's name. Everything after the name is passed to the job.`,
      `To use the option, put it before the name:     ${program} job run ${option} ... ${shellWord(job)} ...`,
      `To pass it to the job, put -- before the name: ${program} job run -- ${shellWord(job)} ... ${option} ...`,
    ].join('\n'),
  );
}

/** Detects `deploy v42 --dryrun` and `deploy v42 --nodes=web1`: an argument resembles an option that limits the run. */
export function optionAsArgument(line: TypedLine, hosts: readonly string[]): Mistake | undefined {
  const { args, dashesAt } = line;
  if (dashesAt !== undefined) return undefined;
  const maySelect = mayMeanHosts(line) && hosts.length > 1;
  const options = ['dry-run', 'batch', ...(maySelect ? ['node', 'tag', 'service'] : [])];
  for (const [at, word] of args.entries()) {
    if (word === '--') break;
    // The first word is the job's name.
    const meant = at === 0 ? undefined : meantOption(word, args[at + 1], options, hosts);
    if (meant === undefined) continue;
    const { typed, option, takesNext } = meant;
    const otherArgs = [...args.slice(0, at), ...args.slice(at + (takesNext ? 2 : 1))];
    return {
      problem: `'${typed}' is passed to the job and does not act as -${option}`,
      forms: [
        [`use -${option}`, retyped(line, ...flagsFor(meant), ...otherArgs)],
        ['pass it to the job', retyped(line, '--', ...args)],
      ],
      hosts,
    };
  }
  return undefined;
}

/** An option of `job run` that the operator probably meant by an argument of the job. */
interface MeantOption {
  /** The argument without its value, such as `--nodes`. */
  readonly typed: string;
  /** The option's name, such as `node`. */
  readonly option: string;
  readonly value: string | undefined;
  /** True if the value is the next argument. */
  readonly takesNext: boolean;
}

function meantOption(
  word: string,
  nextWord: string | undefined,
  options: readonly string[],
  hosts: readonly string[],
): MeantOption | undefined {
  const { dashes, name, value: attached } = flagOf(word);
  const option = nearest(name.toLowerCase(), options) ?? FLAG_GUESSES.get(name) ?? '';
  if (!options.includes(option) || (dashes === '' && attached === undefined)) return undefined;
  const takesNext = option !== 'dry-run' && attached === undefined;
  const value = takesNext ? (nextWord ?? 'VALUE') : attached;
  // Similarity alone is not enough, because scripts have options such as --mode, --patch and --re-run.
  const isVariant = option === 'dry-run' ? /^d/i.test(name) : name.toLowerCase().replace(/s$/, '') === option;
  const namesTarget = option === 'node' && value?.split(',').some((host) => hosts.includes(host));
  if (!namesTarget && !(isVariant && dashes !== '')) return undefined;
  // Ansible's `--tags=app` cannot be a filter.
  if (option === 'tag' && !value?.includes('=')) return undefined;
  return { typed: `${dashes}${name}`, option, value, takesNext };
}

/** Spells the option correctly. For example, `--nodes=a,b` becomes `-node=a -node=b`. */
function flagsFor({ option, value }: MeantOption): readonly string[] {
  if (value === undefined) return [`-${option}`];
  const values = option === 'node' ? value.split(',') : [value];
  return values.map((item) => `-${option}=${item}`);
}

export function checkJobArguments(args: readonly string[]): void {
  const bytes = args.reduce((sum, word) => sum + Buffer.byteLength(word), 0);
  if (args.length > MAX_JOB_ARGUMENTS || bytes > MAX_JOB_ARGUMENT_BYTES) {
    throw usageError(
      `A job takes at most ${MAX_JOB_ARGUMENTS} arguments with a total size of ${MAX_JOB_ARGUMENT_BYTES >> 10} KiB. Pass more data on standard input.`,
    );
  }
  if (args.some((word) => soundText(word) !== word))
    throw usageError("A job's arguments must be valid UTF-8. Pass binary data on standard input.");
}

/** Returns the run ID, which must be the only argument. */
export function runIdOf(args: readonly string[], program: string): string {
  const [id = '', ...more] = args;
  if (!RUN_ID.test(id)) {
    const problem = id === '' ? 'Give the ID of a run' : `'${id}' is not the ID of a run`;
    throw usageError(`${problem}. '${program} job list' shows the IDs, such as 20261226-060102-k3x9qa.`);
  }
  if (more.length > 0) throw usageError(`Too many arguments: ${args.join(' ')}`);
  return id;
}
