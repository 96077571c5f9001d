import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { describe, expect, it, onTestFinished } from 'vitest';
import { signalChild, signalGroup, terminateGroup } from '../../../../src/system/programs/groups.ts';
import { needs } from '../../../support/machine.ts';

describe('a signal to a child process', () => {
  it('terminates the child', async () => {
    const child = spawn('sleep', ['30']);
    const signal = new Promise((resolve) => child.once('exit', (_code, by) => resolve(by)));
    expect(signalChild(child, 'SIGKILL')).toBe(true);
    expect(await signal).toBe('SIGKILL');
  });

  it('is not sent to this process or its group if the child failed to start', async () => {
    const child = spawn('/no/such/program');
    const failed = new Promise((resolve) => child.once('error', resolve));
    const signalled: unknown[] = [];
    child.kill = (signal) => signalled.push(signal) > 0;
    expect(signalChild(child, 'SIGKILL')).toBe(false);
    expect(signalled).toEqual([]);
    await failed;
  });
});

/** Starts a process group that runs the Perl code `setup`, and whose parent never reaps it. Resolves to the group's ID. */
async function unreapedGroup(setup: string): Promise<number> {
  const script = `$| = 1; if (fork) { sleep 600 } else { setpgrp; ${setup} print "$$\\n"; sleep 600 }`;
  const parent = spawn('perl', ['-e', script], { stdio: ['ignore', 'pipe', 'inherit'] });
  const group = Number(String((await once(parent.stdout, 'data'))[0]));
  onTestFinished(() => {
    signalGroup(group, 'SIGKILL');
    parent.kill('SIGKILL');
  });
  return group;
}

it(
  'treats a process group as gone when only zombies remain',
  needs('/proc', { program: 'perl' }),
  async () => {
    const group = await unreapedGroup('');
    expect(await terminateGroup(group, 600_000).gone).toBe(true);
    expect(signalGroup(group, 0)).toBe(true);
  },
);

it(
  'kills a process that ignores SIGTERM after the grace period',
  needs('/proc', { program: 'perl' }),
  async () => {
    const group = await unreapedGroup('$SIG{TERM} = "IGNORE";');
    expect(await terminateGroup(group, 20).gone).toBe(true);
  },
);
