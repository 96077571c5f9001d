import { defineCommand, EXIT, usageError } from '../../command.ts';
import { completionScript, SHELLS } from './scripts.ts';

export const command = defineCommand({
  command: 'completion <shell>',
  offers: [SHELLS],
  examples: [
    ['bash > /etc/bash_completion.d/reeve', 'Install for all bash users'],
    ['zsh > /usr/local/share/zsh/site-functions/_reeve', 'Install for all zsh users'],
    ['fish > /etc/fish/completions/reeve.fish', 'Install for all fish users'],
    ['bash -- keys -', "List the completions of 'keys -'"],
  ],
  describe: [
    'Prints a shell completion script for commands, options, option values, files and recipes. The names of members, services, renderers, jobs and runs are also completed if an agent responds within half a second.',
    'The bash script has no dependencies. If the bash-completion package is installed, that package loads the script from /etc/bash_completion.d.',
    'The completion scripts call "reeve completion -- WORD...", where WORD... is the command line typed so far. This command prints the candidates for the last word, one per line; for zsh and fish, each candidate is followed by a tab and a description. If the command prints ":files" or ":directories", the shell completes the paths itself. Names that contain shell metacharacters are omitted.',
  ].join('\n\n'),
  builder: {},
  handler: async ({ _: args }, context) => {
    const [shell, marker, ...words] = args;
    const known = SHELLS.find((each) => each === shell);
    if (known === undefined) {
      throw usageError(shell === undefined ? 'Name a shell: bash, zsh or fish.' : `Unknown shell: ${shell}`);
    }
    if (marker === undefined) {
      const names = [...new Set(['reeve', 'agent', context.program])];
      context.out.raw(completionScript(known, names));
      return EXIT.ok;
    }
    if (marker !== '--') throw usageError(`Unexpected argument: ${marker}`);
    for (const line of await context.complete(known, words)) context.out.line(line);
    return EXIT.ok;
  },
});
