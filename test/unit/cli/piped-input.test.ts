import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { describe, expect, it } from 'vitest';
import { folderOfTest } from '../../support/folder.ts';
import { needs } from '../../support/machine.ts';

const [bundle] = buildSync({
  stdin: {
    contents: "import { hasPipedInput } from './piped-input.ts'; console.log(String(hasPipedInput()));",
    resolveDir: join(import.meta.dirname, '../../../src/cli'),
  },
  bundle: true,
  platform: 'node',
  write: false,
}).outputFiles;

describe('hasPipedInput', needs('/proc', { program: 'bash' }), () => {
  // Each writer creates the file `written`, so that the check cannot run before the data has arrived.
  const write = (text: string): string => `{ printf '${text}'; : >written; }`;
  const check = '(until [ -e written ]; do sleep 0.01; done; exec "$NODE" -e "$CHECK")';
  // Like sudo, this shell keeps the input open while it waits for the command.
  const link = `ln -s "$BASH" sudo; echo '${check}; exit' >command`;
  it.each([
    ['a pipeline into sudo', `${link}; ${write('v42')} | ./sudo command`, 'true'],
    ['sudo in a piped script', `${link}; ${write('./sudo command\\necho rest\\n')} | bash`, 'false rest'],
    ['a pipeline with data', `${write('v42')} | ${check}`, 'true'],
    ['a file with data', `${write('v42')} >file; ${check} <file`, 'true'],
    ['an empty file', `${write('')} >file; ${check} <file`, 'false'],
    ['an empty, closed pipe, as from cron', `${write('')} | ${check}`, 'false'],
    [
      'an idle pipe',
      `{ ${write('')}; until [ -s out ]; do sleep 0.01; done; } | ${check} >out; cat out`,
      'false',
    ],
    ['a script that is piped into bash', `${write(`${check}\\necho rest\\n`)} | bash`, 'false rest'],
    ['a pipe that the parent reads later', `${write('v42')} | { ${check}; cat; }`, 'false v42'],
    ['a file that the parent reads later', `${write('v42')} >file; { ${check}; cat; } <file`, 'false v42'],
    [
      'a pipe that only the grandparent reads later',
      `${write('v42')} | { (${check} <&0 & exec <&-; wait); cat; }`,
      'false v42',
    ],
  ])('with %s', (_, script, expected) => {
    const output = execFileSync('bash', ['-c', `${script}; exit`], {
      cwd: folderOfTest(),
      env: { PATH: process.env['PATH'], NODE: process.execPath, CHECK: bundle?.text },
      stdio: ['ignore', 'pipe', 'inherit'],
      encoding: 'utf8',
      timeout: 20_000,
    });
    expect(output.trim().split('\n').join(' ')).toBe(expected);
  });
});
