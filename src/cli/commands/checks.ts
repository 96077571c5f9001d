import type { CheckRecord } from '../../api/checks.ts';
import type { Verdict } from '../../api/service.ts';
import { defineCommand, EXIT, explained, failure, usageError, withAgent } from '../command.ts';
import { FORMAT_FLAGS, outputFormat, RPC_FLAGS } from '../flags.ts';
import { goJson, type Json } from '../format.ts';
import { fill, type Palette, palette, printable } from '../style.ts';
import { ageText } from './handlers/text.ts';

/** Lines of output below a check that does not pass. */
const OUTPUT_LINES = 3;

/** `checks`: what the agent looks at, and what came of it. */
export const command = defineCommand({
  command: 'checks [name]',
  examples: [
    ['', 'All checks of this host, and what those printed that do not pass'],
    ['web', 'One, with all of its last output'],
  ],
  describe:
    "Shows the checks of the agent: what each says, since when, and the last result. 'reeve history -type=check' has what changed, and 'reeve handlers log NAME' what was printed then.",
  flagsAnywhere: true,
  builder: { ...FORMAT_FLAGS, ...RPC_FLAGS },
  handler: async ({ _: args, ...flags }, context) => {
    const [name, ...more] = args;
    if (more.length > 0) throw usageError('Give the name of one check, or none');
    const format = outputFormat(flags);
    return withAgent(context, flags, async (client) => {
      const all = await explained('Error asking for checks', client.call('checks'));
      const checks = name === undefined ? all : all.filter((check) => check.name === name);
      if (name !== undefined && checks.length === 0) {
        const known = all.map((check) => `'${check.name}'`).join(', ');
        throw failure(`No check '${name}'; this agent has ${known || 'none'}`);
      }
      const lines = name === undefined ? OUTPUT_LINES : Number.POSITIVE_INFINITY;
      if (format === 'json') context.out.line(goJson({ checks } as unknown as Json));
      else context.out.line(checksText(checks, lines, palette(context.screen.colours), Date.now()));
      return EXIT.ok;
    });
  },
});

const PAINTS = { passing: 'green', warning: 'yellow', failing: 'red' } as const satisfies Record<
  Verdict,
  keyof Palette
>;

/** A line for each check; below it what it looks at and, where something is to be seen, the end of its output. */
function checksText(
  checks: readonly CheckRecord[],
  outputLines: number,
  paint: Palette,
  now: number,
): string {
  if (checks.length === 0) return "This agent has no checks: 'checks' in its configuration makes some.";
  const width = Math.max(...checks.map(({ name }) => name.length));
  return checks
    .flatMap((check) => {
      const { name, verdict, since, last, kind, target, tag } = check;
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
        paint.dim(`  ${kind === 'command' ? '$' : kind} ${printable(target)}  (tag ${printable(tag)})`),
        ...output.map((line) => `  ${paint.dim('|')} ${printable(line)}`),
      ];
    })
    .join('\n');
}

function pendingChangeText({ against, needed, last }: CheckRecord): string {
  return against === 0 ? '' : `; ${last?.verdict} ${against} of ${needed} times`;
}
