import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { appendFileSync, chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { folderOfFile } from '../../support/folder.ts';
import { blocksUnder } from '../../support/guides.ts';
import { hasRootTo } from '../../support/host/root.ts';
import { until } from '../../support/until.ts';

/** Runs the README's trial with `npm start` as an ordinary user, in a copy of this checkout and in private namespaces. */

const ROOT = join(import.meta.dirname, '../../..');
const MAX_WAIT_MS = 40_000;

/** Another user may be unable to enter the folders of this checkout and of Node.js, so they are mounted elsewhere. */
const MACHINE = `
ip link set lo up
mkdir -p bin node tmp 'my clone/node_modules'
for name in .build bin dist scripts src package.json package-lock.json tsconfig.json; do cp -a "$ROOT/$name" 'my clone'; done
chown -R nobody:nogroup .
chmod -R g+w 'my clone'
mount --bind "$ROOT/node_modules" 'my clone/node_modules'
mount --bind "$NODE_PREFIX" node
ln -s /usr/bin/* bin
ln -sf ../node/bin/node ../node/bin/npm ../node/bin/npx bin
rm -f bin/serf bin/haproxy
`;

const LIKE_MACOS = `
ip address del 127.0.0.1/8 dev lo
ip address add 127.0.0.1/32 dev lo
rm bin/flock
echo "Object.defineProperty(process, 'platform', { value: 'darwin' });" > system.cjs
mount -t tmpfs none /proc
`;

describe.runIf(hasRootTo('create namespaces')).each([
  ['Linux', ''],
  ['an imitation of macOS', LIKE_MACOS],
])('npm start on %s', (_system, differences) => {
  const home = folderOfFile();
  const checkout = join(home, 'my clone');
  const textOf = (path: string) => readFileSync(join(checkout, '.run', path), 'utf8');
  let machine: ChildProcess;

  function asUser(command: string): string[] {
    const spaces = `/proc/${machine.pid}/ns`;
    return [
      ...[`--net=${spaces}/net`, `--mount=${spaces}/mnt`, `--pid=${spaces}/pid_for_children`],
      ...[
        '--setuid=65534',
        '--setgid=65534',
        'env',
        '-i',
        `HOME=${home}`,
        `PATH=${home}/bin`,
        `TMPDIR=${home}/tmp`,
      ],
      ...[`NODE_OPTIONS=--require=${home}/system.cjs`, 'npm_config_update_notifier=false'],
      ...['sh', '-ec', `umask 002; cd '${checkout}'; exec 2>&1; ${command}`],
    ];
  }

  const run = (command: string) =>
    spawnSync('nsenter', asUser(command), { encoding: 'utf8', timeout: MAX_WAIT_MS }).stdout;

  function screenOf(child: ChildProcess) {
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream?.on('data', (bytes) => (output += bytes));
    const text = () => output.replace(/\t+$/gm, '');
    const shows = (part: string) =>
      until(() => text().includes(part), { limitMs: MAX_WAIT_MS, context: () => `${part} in ${text()}` });
    return { shows, text, pid: () => /kill -9 (\d+)/.exec(output)?.[1] };
  }

  const terminal = (command: string) => screenOf(spawn('nsenter', asUser(command)));
  const members = (flags = '') => run(`npx reeve members -status=alive ${flags}`).match(/^\S+/gm);
  let one: ReturnType<typeof terminal>;
  let two: typeof one;

  beforeAll(async () => {
    chmodSync(home, 0o755);
    writeFileSync(join(home, 'system.cjs'), '');
    const spaces = ['--net', '--mount-proc', '--pid', '--fork', '--kill-child'];
    machine = spawn(
      'unshare',
      [...spaces, 'bash', '-ec', `${MACHINE}${differences}echo ready; read -r line`],
      {
        cwd: home,
        env: { ...process.env, ROOT, NODE_PREFIX: dirname(dirname(process.execPath)) },
      },
    );
    await screenOf(machine).shows('ready');
  });
  afterAll(() => void machine.kill('SIGKILL'));

  it('starts a healthy agent', async () => {
    one = terminal('npm start');
    await one.shows('+ server one');
    await one.shows('stdin: one');
    expect(one.text()).not.toContain('Serf agent');
    expect(run('npx reeve health')).toMatch(/^OK: one/);
  });

  it("shows the README's output when a second agent starts, and joins no other agent", async () => {
    await terminal('npx reeve run -node=other -bind=127.0.0.1:7947 -rpc-addr=127.0.0.1:7375').shows(
      'running!',
    );
    two = terminal('npm start');
    const [output] = blocksUnder('README.md', '## Run and test', 'text');
    for (const change of output.split(/^(?=\S)/m)) await one.shows(change);
    await two.shows('+ server one');
    expect(members(/-rpc-addr=\S+/.exec(two.text())?.[0])).toEqual(['one', 'two']);
  });

  it("runs the edited handler for the manual's commands", async () => {
    appendFileSync(join(checkout, '.run/handler.sh'), 'echo "edited on $SERF_SELF_NAME"\n');
    run(blocksUnder('docs/getting-started.md', '## Try reeve on one machine', 'sh')[0]);
    await two.shows('handler: user hello\n  stdin: world\nedited on two');
    await two.shows('+ server one 127.0.0.1:8080');
  });

  it('runs a job', () => {
    writeFileSync(
      join(checkout, '.run/one/conf/job.json'),
      '{ "jobs": { "hello": { "run": "echo hello", "signers": "none" } } }',
    );
    expect(run('npx reeve reload; npx reeve job run -node=one hello')).toContain('1 succeeded');
  });

  it("refuses the name of a running agent, and keeps that agent's files", () => {
    const before = [textOf('one/agent.json'), textOf('one/hosts')];
    expect(run('npm start -- -node=one')).toContain('Agent one is already running');
    expect([textOf('one/agent.json'), textOf('one/hosts')]).toEqual(before);
  });

  it('removes a killed agent from both files', async () => {
    run(`kill -9 ${two.pid()}`);
    await one.shows('handler: member-failed\n  stdin: two');
    await one.shows('- 127.0.0.1\ttwo');
    await one.shows('- server two');
    expect(textOf('one/hosts') + textOf('one/haproxy.cfg')).not.toContain('two');
    expect(one.text()).not.toContain("renderer '");
  });

  it('gives simultaneous starts their own names, and joins only the cluster that a flag names', async () => {
    const commands = ['npm start', 'npm start', 'npm start -- -node=db -join=127.0.0.1:7947'];
    await Promise.all(commands.map((command) => terminal(command).shows('Handler to edit')));
    await expect.poll(() => members()).toEqual(['one', 'three', 'two']);
    expect(members('-rpc-addr=127.0.0.1:7375')).toEqual(['db', 'other']);
  });

  it('leaves no agent behind if the script is killed, and then accepts the name again', async () => {
    await terminal('echo $$ > pid; exec node scripts/start.mjs -node=last').shows('Handler to edit');
    await one.shows('stdin: last');
    run('kill -9 $(cat pid)');
    await one.shows('handler: member-failed\n  stdin: last');
    await terminal('npm start -- -node=last').shows('Agent last is running');
  });
});
