import { execFileSync, spawnSync } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { AGENT, reeveOutput } from '../../support/agents.ts';
import { makeRelease } from '../../support/host/release.ts';
import { hasRootTo } from '../../support/host/root.ts';
import { removeFolder } from '../../support/remove-folder.ts';
import { until } from '../../support/until.ts';

/** Debian's own init script for serf drives our agent, changed as docs/coming-from-serf.md says. */

const ROOT = join(import.meta.dirname, '../../..');
const SCRIPT = '/etc/init.d/serf';
const IP = '127.20.9.9';
const canRun = hasRootTo('run an init script') && existsSync(SCRIPT);

const folder = mkdtempSync(join(tmpdir(), 'init-'));
const pidFile = join(folder, 'serf.pid');
const script = join(folder, 'serf-init');

beforeAll(() => {
  symlinkSync(AGENT, join(folder, 'serf'));
}, 120_000);
afterAll(() => {
  if (canRun) init('stop');
  removeFolder(folder);
});

function init(verb: string): number | null {
  return spawnSync('sh', [script, verb], { stdio: 'ignore' }).status;
}

const pid = (): number => Number(readFileSync(pidFile, 'utf8'));
/**
 * Waits until the agent responds, checks the process name that the script looks for, and returns the PID. The name alone
 * does not show that the agent runs, because `env` has the same name before it executes Node.js.
 */
async function named(): Promise<number> {
  await until('the agent responds', () => reeveOutput(['members', `-rpc-addr=${IP}:7373`]));
  expect(readFileSync(`/proc/${pid()}/comm`, 'utf8')).toBe('serf\n');
  return pid();
}
/** The processes that the script's `status` finds. They include every Serf agent on the machine that was started as `serf`. */
const foundByStatus = (): number[] =>
  spawnSync('pidof', ['-c', '-x', join(folder, 'serf')], { encoding: 'utf8' })
    .stdout.split(' ')
    .map(Number);
const runs = (id: number): boolean => existsSync(`/proc/${id}`);

describe.runIf(canRun)("Debian's init script (skipped without root or the package serf)", () => {
  it('starts only one agent on repeated starts, and reloads, restarts and stops it', async () => {
    const [, program = ''] =
      /sed -i '([^']+)' \/etc\/init\.d\/serf/.exec(
        readFileSync(join(ROOT, 'docs/coming-from-serf.md'), 'utf8'),
      ) ?? [];
    const values = {
      DAEMON: join(folder, 'serf'),
      DAEMON_ARGS: `"-bind=${IP} -rpc-addr=${IP}:7373 -profile=local"`,
      PATH: `${dirname(process.execPath)}:/sbin:/usr/sbin:/bin:/usr/bin`,
      PIDFILE: pidFile,
      USER: 'root',
      GROUP: 'root',
    };
    const edits = Object.entries(values).flatMap(([name, value]) => [
      '-e',
      `s,^${name}=.*,${name}=${value},`,
    ]);
    const node = program.replace('/usr/bin/node', process.execPath);
    writeFileSync(script, execFileSync('sed', [...edits, '-e', node, SCRIPT]));

    expect(init('start')).toBe(0);
    const first = await named();
    expect(init('start')).toBe(0);
    expect(pid()).toBe(first);
    expect(init('status')).toBe(0);
    expect(foundByStatus()).toContain(first);
    expect(init('restart')).toBe(0);
    const second = await named();
    expect([runs(first), runs(second), second === first]).toEqual([false, true, false]);
    expect(init('reload')).toBe(0);
    expect(init('stop')).toBe(0);
    expect(runs(second)).toBe(false);
  }, 60_000);
});

/** Prints what the script and the tools of every day say, in a host of its own where `$PROGRAMS` lie before those of the system. */
const TRANSCRIPT = `
ip link set lo up
mount -t tmpfs tmpfs /run && mkdir /run/lock
mount -t proc proc /proc
mount --bind "$CONFIG" /etc/serf
mount -t overlay overlay -o "lowerdir=$PROGRAMS:/usr/bin" /usr/bin
export _SYSTEMCTL_SKIP_REDIRECT=1
say() { "$@" 2>&1 | sed "s/$(cat /run/serf.pid 2>/dev/null || echo none)/PID/"; "$@" >/dev/null 2>&1; echo "$? $*"; }
init() { ${SCRIPT} "$1" 2>&1; echo "$? $1"; }
up() { for i in $(seq 100); do serf members >/dev/null 2>&1 && break; sleep 0.1; done; }
gone() { for i in $(seq 100); do pgrep -x serf >/dev/null || break; sleep 0.1; done; }
init status; init start; up; first=$(cat /run/serf.pid)
init start; init status; init reload
say pgrep -x serf; say pidof serf; say killall -HUP serf; up; say pgrep -x serf
init restart; up; test "$first" != "$(cat /run/serf.pid)"; echo "$? another"
init status; init stop; init status; init stop; say pgrep -x serf
for end in pkill killall; do init start; up; $end serf; echo "$? $end"; gone; init status; done`;

describe.runIf(canRun)('the single executable, linked as serf in place of Serf', () => {
  it("behaves like Serf for Debian's init script, pkill and similar tools", () => {
    const programs = join(folder, 'programs');
    const config = join(folder, 'config');
    for (const path of [programs, config]) mkdirSync(path);
    chmodSync(folder, 0o755);
    writeFileSync(join(config, 'agent.json'), '{"bind":"127.0.0.1"}');
    const transcript = (): string => {
      const env = { ...process.env, PROGRAMS: programs, CONFIG: config };
      const own = ['--net', '--mount', '--pid', '--fork', '--kill-child'];
      return spawnSync('unshare', [...own, 'sh', '-c', TRANSCRIPT], { env, encoding: 'utf8' }).stdout;
    };
    const real = transcript();
    expect(real).toContain('serf is running.\n0 status');
    copyFileSync(join(makeRelease(folder), 'reeve'), join(programs, 'reeve'));
    symlinkSync('reeve', join(programs, 'serf'));
    expect(transcript()).toBe(real);
  }, 400_000);
});
