import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { startReeve, stopAll } from '../../support/agents.ts';
import { makeRelease } from '../../support/host/release.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { until } from '../../support/until.ts';

/** The program as one file, which brings its own Node.js: whatever the installed package does, it does. */

const ROOT = join(import.meta.dirname, '../../..');
/** A build may be due first. */
const PACKAGE_MS = 180_000;

const folder = mkdtempSync(join(tmpdir(), 'reeve-one-file-'));
const reeve = join(folder, 'reeve');
let release = '';
/** Nothing is on its PATH but the shell's own commands: no Node.js. */
const env = { PATH: '/nowhere', HOME: folder, XDG_CACHE_HOME: join(folder, 'cache') };

beforeAll(() => {
  release = makeRelease(folder);
  copyFileSync(join(release, 'reeve'), reeve);
  for (const name of ['agent', 'serf']) symlinkSync('reeve', join(folder, name));
}, PACKAGE_MS);
afterAll(stopAll);
afterAll(() => removeFolder(folder));

const run = (program: string, ...args: readonly string[]): string =>
  execFileSync(join(folder, program), args, { env, encoding: 'utf8' });

describe('the single executable', () => {
  it('works under each of its names, and handles Node.js flags itself', () => {
    expect(run('reeve', 'version')).toMatch(/^reeve v\d/);
    expect(run('agent', 'version')).toMatch(/^reeve v\d/);
    expect(run('serf', 'version')).toMatch(/^Serf v\d/);
    const { stderr, stdout } = spawnSync(reeve, ['--eval', 'console.log("no")'], { env, encoding: 'utf8' });
    expect(`${stdout}${stderr}`).not.toMatch(/^no$/m);
  });

  it('runs an agent with a module handler and the web UI, with the executable itself as the process', async () => {
    const noted = join(folder, 'noted');
    const module = join(folder, 'note.mjs');
    writeFileSync(
      module,
      `import { appendFileSync } from 'node:fs';
       export const handle = ({ type }) => appendFileSync(${JSON.stringify(noted)}, type);`,
    );
    const ip = '127.20.10.1';
    const args = [`-event-handler=user,module=${module}`, `-http-addr=${ip}:7470`];
    const agent = await startReeve({ name: 'one', ip, binary: reeve, args });
    expect(readlinkSync(`/proc/${agent.pid}/exe`)).toBe(reeve);
    expect(readFileSync(`/proc/${agent.pid}/comm`, 'utf8')).toBe('reeve\n');
    expect(run('agent', 'event', `-rpc-addr=${ip}:7373`, 'deploy')).toContain('deploy');
    await until('the module', () => readFileSync(noted, 'utf8') === 'user');
    const page = await (await fetch(`http://${ip}:7470/`)).text();
    const [, script = ''] = /src="([^"]+\.js)"/.exec(page) ?? [];
    expect((await fetch(`http://${ip}:7470/${script}`)).status).toBe(200);
    expect(agent.logs()).not.toMatch(/Warning:/);
    expect(await agent.stop()).toBe(0);
  });

  it('is the same when it is built again on a busy host, and so are the packages', async () => {
    // The build competes with the busy loops at a low priority, so that agents of other tests keep their deadlines.
    // Its duration therefore depends on those tests, and the time limit is generous.
    const node = ['-n', '5', process.execPath];
    const build = promisify(execFile)('nice', [...node, join(ROOT, 'scripts/build.ts')]);
    // Load can affect only the bundles and their code caches. The staging folder appears after the long type check.
    const isChecked = () =>
      existsSync(join(ROOT, `.build-${build.child.pid}`)) || build.child.exitCode !== null;
    await Promise.race([build, until('the type check', isChecked, { limitMs: 600_000, pollMs: 200 })]);
    const busy = Array.from({ length: 4 }, () => spawn('nice', [...node, '-e', 'for (;;);']));
    try {
      await build;
    } finally {
      for (const child of busy) child.kill('SIGKILL');
    }
    const again = join(folder, 'again');
    execFileSync('npm', ['run', 'package', '--', '--quick', `--out=${again}`], { cwd: ROOT, stdio: 'pipe' });
    const sums = (out: string): string => readFileSync(join(out, 'SHA256SUMS'), 'utf8');
    expect(sums(again)).toBe(sums(release));
  }, 900_000);

  it('includes the recipes and simulates a cluster', () => {
    expect(run('reeve', 'recipe', 'list')).toMatch(/^hosts /m);
    const conf = join(folder, 'conf');
    run('reeve', 'recipe', 'add', 'hosts', `-config-dir=${conf}`, `-target=${join(folder, 'hosts')}`);
    expect(run('reeve', 'config', 'check', `-config-dir=${conf}`)).toBeTruthy();
    expect(run('reeve', 'sim', '-nodes=10')).toContain('Converged');
  });
});
