import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { folderOfTest } from '../../support/folder.ts';
import { blocksUnder } from '../../support/guides.ts';
import { hasRootTo } from '../../support/host/root.ts';

/** Follows the README's first section in a copy of the sources that has never been built, in private namespaces. */

const ROOT = join(import.meta.dirname, '../../..');

const FIRST_STEPS = `
ip link set lo up
for name in bin scripts src packaging handlers-examples LICENSE package.json package-lock.json tsconfig.json; do cp -a "$ROOT/$name" .; done
mkdir node_modules
mount --bind "$ROOT/node_modules" node_modules
echo 'console.log("The compiler has run."); process.exit(1);' > tsc
mount --bind tsc node_modules/@typescript/native/bin/tsc

shows() { until grep -q "$2" "$1"; do [ -z "$(grep -s 'compiler has run' "$1")" ]; sleep 0.2; done; }
trap 'cat one two' EXIT
touch one two
npm start > one 2>&1 &
shows one 'Agent one is running'
# Otherwise, both joins can reach the handler in one run.
shows one 'stdin: one'
npm start > two 2>&1 &
shows one '+ server two'
shows one 'stdin: two'
shows two '+ server one'
$EVENT
shows two 'stdin: world'
`;

it.runIf(hasRootTo('create namespaces'))(
  "the README's first section runs an event's handler without waiting for the compiler",
  async () => {
    const cwd = folderOfTest();
    const env = {
      PATH: process.env['PATH'],
      HOME: cwd,
      ROOT,
      EVENT: /`(npx reeve event .*?)`/.exec(readFileSync(join(ROOT, 'README.md'), 'utf8'))?.[1],
      npm_config_offline: 'true',
      npm_config_update_notifier: 'false',
    };
    const spaces = ['--net', '--mount-proc', '--pid', '--fork', '--kill-child'];
    const options = { cwd, env, timeout: 170_000, killSignal: 'SIGKILL' };
    const { stdout } = await promisify(execFile)('unshare', [...spaces, 'bash', '-ec', FIRST_STEPS], options);
    const [output] = blocksUnder('README.md', '## Run and test', 'text');
    for (const change of output.split(/^(?=\S)/m)) expect(stdout.replace(/\t+$/gm, '')).toContain(change);
    expect(stdout).toContain('handler: user hello');
  },
  180_000,
);
