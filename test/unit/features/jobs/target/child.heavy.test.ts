import { spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { readlinkSync } from 'node:fs';
import { userInfo } from 'node:os';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { marksOf } from '../../../../../src/features/jobs/target/marks.ts';
import { openFiles, processIds } from '../../../../../src/system/programs/open-files.ts';
import { statusOf } from '../../../../../src/system/programs/processes.ts';
import { RunningProgram } from '../../../../../src/system/programs/running-program.ts';
import { ChannelPool } from '../../../../../src/system/scripts/channels.ts';
import { jobEnvironment } from '../../../../../src/system/scripts/environment.ts';
import { needs } from '../../../../support/machine.ts';

const VARIABLES = {
  PATH: process.env['PATH'] ?? '',
  REEVE_JOB_ID: `run-${process.pid}`,
  REEVE_JOB_ROUND: '2',
  SERF_SELF_NAME: 'web1',
  WORK: 'echo $$; exec sleep 30',
};

const isRunning = (pid: number): boolean => statusOf(pid)?.hasExited === false;

/** Starts a job, and waits until the job has printed the PID of its worker process. */
async function startJob(line: string, environment = VARIABLES) {
  const pool = new ChannelPool(() => undefined);
  const launch = { file: '/bin/sh', args: ['-c', line], environment, hasSeparateStderr: false };
  const printed = new EventEmitter();
  const script = new RunningProgram({
    channels: await pool.acquire(new Uint8Array(), launch),
    timeoutMs: 0,
    termGraceMs: 0,
    marks: marksOf(environment),
    onOutput: (bytes) => printed.emit('pid', Number.parseInt(Buffer.from(bytes).toString(), 10)),
  });
  const [pid] = (await once(printed, 'pid')) as [number];
  onTestFinished(() => {
    pool.close();
    script.stop(0);
    if (isRunning(pid)) process.kill(pid, 'SIGKILL');
  });
  return { script, pid };
}

describe('a job that is a child of the agent', needs('/proc'), () => {
  // The command substitution returns when the worker has printed its PID and the worker's parent has exited.
  const orphan = (prefix: string, redirection: string): string =>
    `exec 3>&1; echo $(${prefix} sh -c 'echo $$; exec sleep 30 ${redirection} 2>&- 3>&-' &); exec sleep 30`;

  it.each([
    ['is in another process group', 'timeout 30 sh -c "$WORK"; true'],
    ['is a descendant without any mark', `env -i setsid sh -c 'echo $$; exec sleep 30 >&- 2>&-'; true`],
    ['ignores SIGTERM', `setsid sh -c "trap '' TERM; $WORK"; true`],
    ["shares only the job's environment", orphan('setsid', '>&-')],
    ["shares only the job's output", orphan('env -i setsid', '>&3')],
    ["shares only the job's session", orphan('env -i', '>&-')],
  ])('terminates a process that %s', async (_how, line) => {
    const { script, pid } = await startJob(line);
    script.stop(50);
    expect((await script.done).survivors).toBeUndefined();
    expect(isRunning(pid)).toBe(false);
  });

  it("does not terminate the processes of other runs, rounds and agents, or the agent's other children", async () => {
    const { script } = await startJob(VARIABLES.WORK);
    const changes = [{ REEVE_JOB_ID: 'other' }, { REEVE_JOB_ROUND: '1' }, { SERF_SELF_NAME: 'web2' }];
    const others = await Promise.all(
      changes.map((change) => startJob(orphan('setsid', '>&-'), { ...VARIABLES, ...change })),
    );
    const child = spawn('sleep', ['30'], { env: VARIABLES });
    onTestFinished(() => void child.kill());
    await once(child, 'spawn');
    script.stop(0);
    await script.done;
    expect([child, ...others].map(({ pid = 0 }) => isRunning(pid))).toEqual([true, true, true, true]);
  });

  it("leaves a daemon's output to a reader that exits with the daemon", async () => {
    const { script, pid } = await startJob('sh -c "$WORK" &');
    await script.done;
    const pipe = readlinkSync(`/proc/${pid}/fd/1`);
    const holders = () => processIds().filter((one) => openFiles(one).some(({ name }) => name === pipe));
    await vi.waitFor(() => expect(holders()).not.toContain(process.pid));
    expect(holders()).toHaveLength(2);
    process.kill(pid, 'SIGKILL');
    await vi.waitFor(() => expect(holders()).toEqual([]), 5_000);
  });
});

describe('the environment of a job', () => {
  const { homedir, username } = userInfo();

  it.each([
    [{}, undefined, homedir],
    [{ HOME: '', USER: '' }, undefined, homedir],
    [{ HOME: '/inherited' }, undefined, '/inherited'],
    [{ HOME: '/inherited' }, [], homedir],
  ])('has HOME, USER and LOGNAME if the agent has %j and passes on %j', (inherited, inherit, home) => {
    const environment = jobEnvironment(
      { inherited, self: { name: 'web1', tags: new Map() } },
      { rule: { inherit, set: new Map() }, user: undefined, about: [] },
    );
    expect(environment).toMatchObject({ HOME: home, USER: username, LOGNAME: username });
  });
});
