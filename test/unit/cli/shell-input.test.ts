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
    ["a function's here-document", 'cat script | bash', `f() { ${CHECK}; }\nf <<END\na\nEND`, 'none'],
    ['a wrapper that passes its input on', 'echo a | bash script', CHECK, 'none'],
    ['a command string', `echo a | bash -ec '${CHECK}; exit'`, '', 'none'],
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
