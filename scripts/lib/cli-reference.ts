import { CONFIG_KEYS, specOf } from '../../src/agent/config/table/table.ts';
import type { Command } from '../../src/cli/command.ts';
import { COMMANDS } from '../../src/cli/commands/index.ts';
import { type Flag, type FlagTable, FORMAT_FLAGS, RPC_FLAGS } from '../../src/cli/flags.ts';
import { usageOf } from '../../src/cli/program.ts';

/** Generates the command reference in docs/cli.md from the command definitions. */

/** Markers around the generated part of the page. */
const START = '<!-- Made from the source by npm run docs; edit the commands, not these lines. -->';
const END = '<!-- End of what is made from the source. -->';

const SHARED_FLAGS: FlagTable = { ...FORMAT_FLAGS, ...RPC_FLAGS };

type NamedFlag = readonly [name: string, flag: Flag];

/** Returns `page` with its reference regenerated. */
export async function withReference(page: string): Promise<string> {
  const [before, rest] = [page.indexOf(START), page.indexOf(END)];
  if (before < 0 || rest < before) throw new Error(`the page lacks the lines "${START}" and "${END}"`);
  return `${page.slice(0, before)}${START}\n\n${await reference()}\n${page.slice(rest)}`;
}

async function reference(): Promise<string> {
  const entries = Object.entries(COMMANDS);
  const rows = entries.map(
    ([name, [describe]]) => `| [\`${name}\`](#reeve-${name.replaceAll(' ', '-')}) | ${describe} |`,
  );
  const { command: run } = await COMMANDS.run[1]();
  const sections: string[] = [];
  for (const [name, [, load]] of entries) {
    sections.push(section(name, (await load()).command, run));
  }
  const shared = [
    '### Shared flags\n',
    "Each command's section names the shared flags that the command accepts.\n",
    ...flagTable(Object.entries(SHARED_FLAGS)),
  ];
  return ['| Command | |\n| --- | --- |', ...rows, '', ...shared, ...sections].join('\n');
}

function section(name: string, command: Command, run: Command): string {
  const examples = command.examples.map(
    ([line, meaning]) => [`reeve ${name} ${line}`.trim(), meaning] as const,
  );
  const width = Math.max(0, ...examples.map(([line]) => line.length));
  return [
    `### reeve ${name}\n`,
    `Usage: \`reeve ${usageOf(command)}\`\n`,
    '```sh',
    ...examples.map(([line, meaning]) => `${line.padEnd(width)}  # ${meaning}`),
    '```\n',
    `${escaped(command.describe)}\n`,
    ...options(command, run),
  ].join('\n');
}

/**
 * Renders a command's options table. A command that accepts every option of `run` links to the options table
 * of `run` instead. A shared flag is only named, unless the command gives it another meaning.
 */
function options(command: Command, run: Command): string[] {
  const shown = Object.entries(command.builder);
  const inherits =
    command !== run && Object.keys(run.builder).every((name) => Object.hasOwn(command.builder, name));
  const flags = inherits ? shown.filter(([name]) => !Object.hasOwn(run.builder, name)) : shown;
  const isShared = ([name, flag]: NamedFlag): boolean => SHARED_FLAGS[name] === flag;
  const shared = flags.filter(isShared).map(([name]) => `\`-${name}\``);
  return [
    ...(inherits ? ['All of [run](#reeve-run), and:\n'] : []),
    ...flagTable(
      flags.filter((flag) => !isShared(flag)),
      command === run ? keyLink : undefined,
    ),
    ...(shared.length === 0 ? [] : [`[Shared flags](#shared-flags): ${shared.join(', ')}.\n`]),
  ];
}

/** Links a flag of `run` to its configuration key, whose section has the description. */
function keyLink(flag: string): string | undefined {
  const key = CONFIG_KEYS.find((candidate) => specOf(candidate).flag === flag);
  if (key === undefined) return undefined;
  const verb = specOf(key).inverted ? 'Disables' : 'Sets';
  return `${verb} [\`${key}\`](configuration.md#${key.replaceAll('.', '')}).`;
}

function flagTable(flags: readonly NamedFlag[], linkOf?: (flag: string) => string | undefined): string[] {
  if (flags.length === 0) return [];
  const rows = flags.map(
    ([name, flag]) => `| \`-${name}${valueWord(flag)}\` | ${linkOf?.(name) ?? escaped(flag.describe)} |`,
  );
  return ['| Option | |\n| --- | --- |', ...rows, ''];
}

function valueWord({ type, value = 'value' }: Flag): string {
  return type === 'boolean' ? '' : ` ${value.replaceAll('|', '\\|')}`;
}

/** Escapes Markdown syntax, including `|`, which would end a table cell. */
function escaped(text: string): string {
  return text.replaceAll('|', '\\|').replaceAll('*', '\\*').replaceAll('<', '\\<').replaceAll('_', '\\_');
}
