import type { Command } from '../../src/cli/command.ts';
import { COMMANDS } from '../../src/cli/commands/index.ts';
import { usageOf } from '../../src/cli/program.ts';

/** Generates man pages for the program and each command from the command definitions. */

const MANUAL =
  'The manual is in /usr/share/doc/reeve/docs. Paths such as docs/encryption.md are relative to /usr/share/doc/reeve.';

/** Returns the pages by file name, such as `reeve-members.1`. */
export async function manualPages(version: string, date: string): Promise<ReadonlyMap<string, string>> {
  const pages = new Map<string, string>();
  const entries = Object.entries(COMMANDS);
  const title = (name: string): string => `.TH ${name.toUpperCase()} 1 "${date}" "reeve ${version}"`;
  for (const [name, [describe, load]] of entries) {
    const page = `reeve-${name.replaceAll(' ', '-')}`;
    pages.set(`${page}.1`, [title(page), ...body(page, name, describe, (await load()).command)].join('\n'));
  }
  const list = entries.flatMap(([name, [describe]]) => [
    '.TP',
    `.BR reeve\\-${text(name).replaceAll(' ', '\\-')} (1)`,
    text(describe),
  ]);
  const overview = [
    title('reeve'),
    '.SH NAME',
    'reeve \\- Serf\\-compatible cluster membership agent',
    '.SH SYNOPSIS',
    '.B reeve',
    '.I command',
    '[\\fIoption\\fR ...] [\\fIargument\\fR ...]',
    '.SH DESCRIPTION',
    'Tracks cluster membership and detects failures using gossip. When membership changes, it runs scripts and updates files.',
    'The program can also be invoked as \\fBagent\\fR or \\fBserf\\fR.',
    '.SH COMMANDS',
    ...list,
    '.SH FILES',
    '.TP\n.I /etc/reeve/*.json\nConfiguration files of the service, read in lexical order.',
    '.TP\n.I /var/lib/reeve\nState directory of the service, which also contains its socket.',
    `.TP\n.I /usr/share/doc/reeve\n${MANUAL}`,
    '',
  ];
  pages.set('reeve.1', overview.join('\n'));
  return pages;
}

function body(page: string, name: string, describe: string, command: Command): readonly string[] {
  const options = Object.entries(command.builder).flatMap(
    ([flag, { describe: what, type, value = 'value' }]) => [
      '.TP',
      type === 'boolean'
        ? `.B \\-${text(flag)}`
        : `.BI \\-${text(flag)}= ${text(value).replaceAll(' ', '\\ ')}`,
      text(what),
    ],
  );
  const examples = command.examples.flatMap(([line, meaning]) => [
    '.TP',
    `.B reeve ${text(`${name} ${line}`.trim())}`,
    text(meaning),
  ]);
  return [
    '.SH NAME',
    `${text(page)} \\- ${text(describe)}`,
    '.SH SYNOPSIS',
    `.B reeve ${text(usageOf(command))}`,
    '.SH DESCRIPTION',
    command.describe.split('\n\n').map(text).join('\n.PP\n'),
    ...(options.length === 0 ? [] : ['.SH OPTIONS', ...options]),
    ...(examples.length === 0 ? [] : ['.SH EXAMPLES', ...examples]),
    '.SH SEE ALSO',
    '.BR reeve (1)',
    '.PP',
    MANUAL,
    '',
  ];
}

/** Escapes the characters that are special in troff: backslash, hyphen, and a leading dot or quote. */
function text(words: string): string {
  return words
    .replaceAll('\\', '\\e')
    .replaceAll('-', '\\-')
    .replaceAll("'", '\\(aq')
    .replaceAll(/^\./gm, '\\&.');
}
