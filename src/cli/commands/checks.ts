import type { CheckRecord } from '../../api/checks.ts';
import type { Verdict } from '../../api/service.ts';
import { defineCommand, EXIT, explained, failure, usageError, withAgent } from '../command.ts';
import { FORMAT_FLAGS, outputFormat, RPC_FLAGS } from '../flags.ts';
import { goJson } from '../format.ts';
import { fill, type Palette, palette, printable } from '../style.ts';
import { ageText } from './handlers/text.ts';

/** Number of output lines shown for a check that is not passing. */
const OUTPUT_LINES = 3;

export const command = defineCommand({
  command: 'checks [name]',
  examples: [
    ['', 'List all checks, and show the output of any check that is not passing'],
    ['web', 'Show one check and the full output of its last run'],
  ],
  describe:
    "Shows the agent's health checks: the status of each check, when the status last changed, and the last result. Use 'reeve history -type=check' for past status changes and 'reeve handlers log NAME' for the output at each change.",
  flagsAnywhere: true,
  builder: { ...FORMAT_FLAGS, ...RPC_FLAGS },
  handler: async ({ _: args, ...flags }, context) => {
    const [name, ...more] = args;
    if (more.length > 0) throw usageError('Give at most one check name');
    const format = outputFormat(flags);
    return withAgent(context, flags, async (client) => {
      const all = await explained('Error listing checks', client.call('checks'));
      const checks = name === undefined ? all : all.filter((check) => check.name === name);
      if (name !== undefined && checks.length === 0) {
        const known = all.map((check) => `'${check.name}'`).join(', ');
        throw failure(`No check '${name}'; this agent has ${known || 'none'}`);
      }
      const lines = name === undefined ? OUTPUT_LINES : Number.POSITIVE_INFINITY;
      if (format === 'json') context.out.line(goJson({ checks }));
      else context.out.line(checksText(checks, lines, palette(context.screen.colours), Date.now()));
      return EXIT.ok;
    });
  },
});

const PAINTS = { passing: 'green', warning: 'yellow', failing: 'red' } as const satisfies Record<
  Verdict,
  keyof Palette
>;

/** Formats one line per check. Below each line are the check's target and the last lines of its output, if any. */
function checksText(
  checks: readonly CheckRecord[],
  outputLines: number,
  paint: Palette,
  now: number,
): string {
  if (checks.length === 0)
    return "This agent has no checks. Define them under 'checks' in its configuration.";
  const width = Math.max(...checks.map(({ name }) => name.length));
  return checks
    .flatMap((check) => {
      const { name, verdict, since, last, kind, target } = check;
      const state = verdict === null ? paint.dim('unknown') : paint[PAINTS[verdict]](verdict);
      const age = since === null ? '' : ` for ${ageText(now - Date.parse(since))}`;
      const result =
        last === null
          ? 'no result yet'
          : `${printable(last.text)}, ${ageText(now - Date.parse(last.at))} ago`;
      const all = (last?.output ?? '')
        .trimEnd()
        .split('\n')
        .filter((line) => line !== '');
      const isShown = outputLines === Number.POSITIVE_INFINITY || last?.verdict !== 'passing';
      const output = isShown ? all.slice(-outputLines) : [];
      return [
        `${paint.bold(fill(name, width))}  ${state}${age}: ${result}${pendingChangeText(check)}`,
        paint.dim(
          `  ${kind === 'command' ? '$' : kind} ${printable(target)}  (${printable(effectText(check))})`,
        ),
        ...output.map((line) => `  ${paint.dim('|')} ${printable(line)}`),
      ];
    })
    .join('\n');
}

/** Names the tag and the services that a check affects. */
function effectText({ tag, services = [] }: CheckRecord): string {
  return [...(tag === '' ? [] : [`tag ${tag}`]), ...services.map((id) => `service ${id}`)].join(', ');
}

function pendingChangeText({ against, needed, last }: CheckRecord): string {
  return against === 0
    ? ''
    : `; ${last?.verdict} ${against} of the ${needed} times needed to change the status`;
}
