import { commandsBelow } from './commands/index.ts';

/** The top-level commands by task, with the everyday ones first. */
const SECTIONS = {
  'See what is happening': ['status', 'members', 'services', 'health', 'why', 'history'],
  'Operate the cluster': ['job', 'maint', 'setting', 'duty', 'run-if-owner', 'event', 'query'],
  'Add and remove hosts': ['init', 'token', 'join', 'leave', 'force-leave'],
  'Configure this host': ['recipe', 'config', 'reload', 'restart', 'tags', 'run'],
  'Manage encryption': ['keys', 'keygen'],
  Troubleshoot: ['checks', 'handlers', 'render', 'monitor', 'info', 'reachability', 'rtt'],
  'Other commands': ['sim', 'completion', 'version'],
};

const EXAMPLES = [
  ['init', 'Start a cluster on the first host'],
  ['join TOKEN', 'Add this host to that cluster'],
  ['status', 'Show the cluster and its problems'],
  ['job --help', "Show a command's help"],
] as const;

const NAME_WIDTH = 14;

/** The help of the whole program. yargs cannot group commands. */
export function overview(program: string): string {
  const summaries = new Map(commandsBelow(''));
  const row = (words: string, text = ''): string => `  ${program} ${words.padEnd(NAME_WIDTH)}${text}`;
  return [
    [`Usage: ${program} <command>`],
    ...Object.entries(SECTIONS).map(([title, names]) => [
      `${title}:`,
      ...names.map((name) => row(name, summaries.get(name))),
    ]),
    ['Examples:', ...EXAMPLES.map(([words, text]) => row(words, text))],
    ['Packages install the manual that messages refer to in /usr/share/doc/reeve/docs.'],
  ]
    .map((lines) => lines.join('\n'))
    .join('\n\n');
}
