import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { TargetRecord } from '../../../src/api/jobs.ts';
import { shellWord } from '../../../src/base/text.ts';
import {
  type Daemon,
  LAN,
  reeveCommand,
  runProgram,
  startReeve,
  stopAll,
  waitForMember,
} from '../../support/agents.ts';
import { folderOfFile } from '../../support/folder.ts';
import { MountSpace, NO_MOUNTS } from '../../support/host/mounts.ts';
import { publicJobs } from '../../support/public-jobs.ts';
import { until } from '../../support/until.ts';

const folder = folderOfFile();
const path = (name: string): string => join(folder, name);
const WEB_IP = '127.138.33.2';
const REEVE = reeveCommand().map(shellWord).join(' ');

const JOBS = {
  show: { run: path('show.sh') },
  flood: { run: 'wc -c; seq 400000; echo the end >&2; exit 3' },
  fixed: { run: 'echo one | cat' },
  hang: { run: 'echo started; sleep 600', timeout: '500ms' },
  // The script waits until the test creates the file that the first argument names.
  gated: { run: 'echo $$ >> "$1.pids"; until [ -e "$1" ]; do sleep 0.05; done', timeout: '1m' },
  drained: {
    run: 'echo $$ >> "$1.pids"; until [ -e "$1" ]; do sleep 0.05; done; exit 1',
    drain: true,
    drain_wait: '0s',
  },
  timed: { run: 'echo $$ >> "$1.pids"; until [ -e "$1" ]; do sleep 0.05; done', timeout: '4s' },
  upgrade: { run: `env -u REEVE_JOB_ID ${REEVE} restart -rpc-addr=${WEB_IP}:7373; exit $?` },
  reboot: { run: `echo booted >> ${path('reboots')}`, reboot: true },
};

let ops: Daemon;
let web: Daemon;
let space: MountSpace | undefined;

async function startWeb(): Promise<void> {
  const args = [LAN, `-config-file=${path('web.json')}`, `-state-dir=${path('web')}`, `-join=${ops.ip}`];
  web = await startReeve({ name: 'web', ip: WEB_IP, args, within: space?.entering ?? [] });
  await waitForMember(ops, 'web', 'alive');
}

async function killWeb(): Promise<void> {
  web.kill('SIGKILL');
  await web.gone;
}

function isRunning(pid: number): boolean {
  try {
    return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}

const targetIn = (json: string): TargetRecord & { readonly output: string } => JSON.parse(json).targets[0];
const run = async (...words: string[]) => targetIn((await ops.cli(['job', 'run', '-json', ...words])).stdout);
const detach = async (...words: string[]) =>
  (await ops.cli(['job', 'run', '-detach', ...words])).stdout.trim();
const resultOf = async (id: string) =>
  targetIn((await ops.cli(['job', 'status', '-json', '-follow', id])).stdout);
const pidsOf = (gate: string): number[] =>
  existsSync(`${gate}.pids`) ? readFileSync(`${gate}.pids`, 'utf8').split('\n').slice(0, -1).map(Number) : [];

beforeAll(async () => {
  writeFileSync(path('show.sh'), '#!/bin/sh\nprintf "[%s]" "$REEVE_JOB" "$SERF_SELF_NAME" "$@"\n', {
    mode: 0o755,
  });
  writeFileSync(path('web.json'), JSON.stringify({ jobs: publicJobs(JOBS) }));
  writeFileSync(path('boot-id'), 'first boot\n');
  if (NO_MOUNTS === undefined)
    space = await MountSpace.open(`mount --bind ${path('boot-id')} /proc/sys/kernel/random/boot_id`);
  ops = await startReeve({ name: 'ops', ip: '127.138.33.1', args: [LAN, `-state-dir=${path('ops')}`] });
  await startWeb();
});

afterAll(async () => {
  await stopAll();
  space?.close();
});

describe('a job on its target', () => {
  it('receives its arguments as data, and appears in the run history but cannot be rerun from it', async () => {
    const args = ['a b', '', `$(touch ${path('injected')})`, `'; exit 9; "`, '*'];
    expect(await run('show', ...args)).toMatchObject({
      state: 'succeeded',
      output: ['show', 'web', ...args].map((arg) => `[${arg}]`).join(''),
    });
    expect(existsSync(path('injected'))).toBe(false);
    expect((await web.cli(['handlers', 'log', 'show'])).stdout).toContain('[show][web]');
    expect(await web.cli(['handlers', 'rerun', 'show'])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('is a job'),
    });
  });

  it('receives 1 MiB of input, and keeps the start and the end of long output', async () => {
    writeFileSync(path('input'), Buffer.alloc(1 << 20));
    const line = `${REEVE} job run -rpc-addr=${ops.rpcAddr} -json flood < ${path('input')}`;
    const { code, stdout } = await runProgram(['sh', '-c', line]);
    const { output, ...record } = targetIn(stdout);
    expect([code, record]).toMatchObject([1, { state: 'failed', exitCode: 3, outputBytes: 1 << 20 }]);
    expect(record.cutBytes).toBeGreaterThan(1 << 20);
    expect([output.slice(0, 10), output.slice(-15)]).toEqual(['1048576\n1\n', '400000\nthe end\n']);
  });

  it('succeeds with a note if its command does not use the arguments', async () => {
    const { code, stdout, stderr } = await ops.cli(['job', 'run', 'fixed', 'v42']);
    expect([code, stdout + stderr]).toEqual([0, expect.stringContaining('web: the arguments were not used')]);
  });

  it("makes status suggest 'maint off' only after the run has left the host drained", async () => {
    const gate = path('drain');
    const id = await detach('drained', gate);
    await until('the script', () => pidsOf(gate)[0]);
    for (const words of [['status'], ['why', 'web']]) {
      const { stdout } = await web.cli(words);
      expect(stdout).toContain(`reeve job status ${id}`);
      expect(stdout).not.toContain('maint off');
    }
    writeFileSync(gate, '');
    await resultOf(id);
    expect((await web.cli(['status'])).stdout).toContain('maint off');
    await web.cli(['maint', 'off']);
  });

  it('is terminated after its timeout', async () => {
    expect(await run('hang')).toMatchObject({ state: 'timed-out', reason: expect.stringContaining('500ms') });
  });

  it('is not timed out if it has exited in time while the agent was stalled', async () => {
    const gate = path('stall');
    const running = run('timed', gate);
    const pid = await until('the script', () => pidsOf(gate)[0]);
    const timeoutAt = performance.now() + 4_000;
    web.kill('SIGSTOP');
    writeFileSync(gate, '');
    await until('the exit and the timeout', () => !isRunning(pid) && performance.now() > timeoutAt).finally(
      () => web.kill('SIGCONT'),
    );
    expect(await running).toMatchObject({ state: 'succeeded' });
  });

  it('has an unknown result after a crash, and does not start again while the old script runs', async () => {
    const gate = path('crash');
    const id = await detach('gated', gate);
    await until(
      'the script',
      () => pidsOf(gate).length === 1 && readFileSync(path(`web/job-runs/${id}.pid`), 'utf8') !== '',
    );
    await killWeb();
    await startWeb();
    expect((await resultOf(id)).state).toBe('unknown');
    expect(await run('gated', gate)).toMatchObject({
      state: 'refused',
      reason: expect.stringContaining(`process ${pidsOf(gate)[0]}`),
    });
    writeFileSync(gate, '');
    await until('the exit of the script', () => !pidsOf(gate).some(isRunning));
    expect(pidsOf(gate)).toHaveLength(1);
  });

  it('succeeds as a reboot job when the host has a new boot ID', async ({ skip }) => {
    if (NO_MOUNTS !== undefined) skip(NO_MOUNTS);
    const id = await detach('reboot');
    await until('the end of the script', () => web.logs().includes(`${id}: rebooting`));
    await killWeb();
    writeFileSync(path('boot-id'), 'second boot\n');
    await startWeb();
    expect((await resultOf(id)).state).toBe('succeeded');
    expect(readFileSync(path('reboots'), 'utf8')).toBe('booted\n');
  });

  it('delays a restart of the agent until the script has exited', async () => {
    const gate = path('restart');
    const id = await detach('gated', gate);
    await until('the script', () => pidsOf(gate).length === 1);
    const restarted = web.cli(['restart']);
    await until('the wait of the restart', () => web.logs().includes(`The restart waits for job 'gated'`));
    expect(web.logs()).not.toContain('Handing over');
    writeFileSync(gate, '');
    expect((await restarted).stdout).toContain('Restart complete');
    expect((await resultOf(id)).state).toBe('succeeded');
  });

  it('can restart its own agent without a deadlock', async () => {
    const handovers = (): number => web.logs().split('Handing over').length;
    const before = handovers();
    expect(await run('upgrade')).toMatchObject({
      state: 'succeeded',
      output: expect.stringContaining('Restart scheduled'),
    });
    await until('the restart', () => handovers() > before);
  });
});
