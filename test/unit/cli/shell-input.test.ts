import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { describe, expect, it } from 'vitest';
import { folderOfTest } from '../../support/folder.ts';
import { needs } from '../../support/machine.ts';

const [bundle] = buildSync({
  stdin: {
    contents: "import { shellClaim } from './shell-input.ts'; console.log(shellClaim() ?? 'none');",
    resolveDir: join(import.meta.dirname, '../../../src/cli'),
  },
  bundle: true,
  platform: 'node',
  write: false,
}).outputFiles;

const CHECK = '"$NODE" -e "$CHECK"';

describe('shellClaim', needs('/proc', { program: 'bash' }), () => {
  it.each([
    ['a script in a file', 'bash <script', CHECK, 'script'],
    ['a piped script', 'cat script | bash -euo pipefail', CHECK, 'script'],
    ['a piped script with arguments', 'cat script | bash -e -s -- word', CHECK, 'script'],
    ['a subshell of a piped script', 'cat script | bash', `(${CHECK}; exit)`, 'script'],
    [
      'a piped script that redirects its output',
      'cat script | bash | cat',
      `{ ${CHECK}; } >out; cat out`,
      'script',
    ],
    ['a pipeline in a piped script', 'cat script | bash', `echo a | ${CHECK}`, 'none'],
    ["a function's here-document", 'cat script | bash', `f() { ${CHECK}; }\nf <<END\na\nEND`, 'shared'],
    ['a wrapper that passes its input on', 'echo a | bash script', CHECK, 'none'],
    ['a command string', `echo a | bash -ec '${CHECK}; exit'`, '', 'none'],
    ['a loop over a pipe', `echo a | while read -r _; do ${CHECK}; done`, '', 'shared'],
    ['a loop in a script file', 'echo a | sh script', `while read -r _; do ${CHECK}; done`, 'shared'],
    ['a wrapper in a loop', 'echo a | while read -r _; do sh script; done', CHECK, 'shared'],
    ['a wrapper that mentions a loop', 'echo a | sh script', `# for a while\n${CHECK}`, 'none'],
    ['a script that loads other commands', 'echo a | sh script', `. /dev/null; ${CHECK}`, 'shared'],
    [
      'a loop in an exported function',
      'bash script',
      `each() { while read -r _; do ${CHECK}; done; }; export -f each; echo a | bash -c each`,
      'shared',
    ],
    ['a pipeline in a loop', `echo a | while read -r _; do echo b | ${CHECK}; done`, '', 'none'],
    ['an unread file', `${CHECK} <script`, 'a', 'none'],
    ['a partly read file', `{ read -r _; ${CHECK}; } <script`, 'a', 'list'],
  ])('with %s', (_, command, script, expected) => {
    const cwd = folderOfTest();
    writeFileSync(join(cwd, 'script'), `${script}\nexit\n`);
    const output = execFileSync('bash', ['-c', `${command}; exit`], {
      cwd,
      env: { PATH: process.env['PATH'], NODE: process.execPath, CHECK: bundle?.text },
      stdio: ['ignore', 'pipe', 'inherit'],
      encoding: 'utf8',
      timeout: 20_000,
    });
    expect(output.trim()).toBe(expected);
  });
});
