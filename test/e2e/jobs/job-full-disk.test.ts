import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import type { RunStatus } from '../../../src/api/jobs.ts';
import { type Daemon, LAN, startReeve, stopAll, waitForMember } from '../../support/agents.ts';
import { BadDisk, skipsBadDisk } from '../../support/bad-disk.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

/** Starts `a` and `b`, which both declare a job. `b` has the bad disk. A script runs until the test calls `finish`. */
async function cluster(subnet: number) {
  const folder = folderOfTest();
  const [config, log, gate] = ['jobs.json', 'log', 'gate'].map((name) => join(folder, name)) as [
    string,
    string,
    string,
  ];
  const wait = `while [ -e ${log} ] && [ ! -e ${gate} ]; do sleep 0.05; done`;
  writeFileSync(
    config,
    JSON.stringify({
      jobs: { deploy: { run: `echo $SERF_SELF_NAME >> ${log}; ${wait}; seq 5000`, signers: 'none' } },
    }),
  );
  const disk = await BadDisk.open(folder);
  onTestFinished(() => disk.close());
  const args = [LAN, `-config-file=${config}`];
  const a = await startReeve({
    name: 'a',
    ip: `127.138.${subnet}.1`,
    args: [...args, `-state-dir=${join(folder, 'a')}`],
  });
  const startB = async (): Promise<Daemon> => {
    const own = [`-state-dir=${disk.path}`, `-join=${a.ip}`];
    const b = await startReeve({
      name: 'b',
      ip: `127.138.${subnet}.2`,
      within: disk.within,
      args: [...args, ...own],
    });
    await Promise.all([waitForMember(a, 'b', 'alive'), waitForMember(b, 'a', 'alive')]);
    return b;
  };
  const started = (): string[] => (existsSync(log) ? readFileSync(log, 'utf8').trim().split('\n') : []);
  const begin = async (agent: Daemon, flag: string): Promise<string> => {
    const { stdout } = await agent.cli(['job', 'run', '-detach', flag, 'deploy']);
    await until('the first script', () => started().length > 0);
    return stdout.trim();
  };
  return { a, b: await startB(), startB, disk, started, begin, finish: () => writeFileSync(gate, '') };
}

async function endOf(agent: Daemon, id: string): Promise<RunStatus & { targets: { output: string }[] }> {
  return JSON.parse((await agent.cli(['job', 'status', '-json', '-follow', id])).stdout);
}

describe.skipIf(skipsBadDisk('jobs on a full disk'))('jobs on a full disk', () => {
  it('keep a run cancelled through a restart and a crash, and save it when there is space', async () => {
    const { b, startB, disk, started, begin, finish } = await cluster(92);
    const id = await begin(b, '-batch=1');
    disk.setFull(true);
    expect((await b.cli(['job', 'cancel', id])).stderr).toMatch(/not on disk yet.*no space left/i);
    expect((await b.cli(['health'])).stdout).toContain('cannot save a run that this agent coordinates');
    expect((await b.cli(['restart'])).code).toBe(0);
    b.kill('SIGKILL');
    await b.gone;
    const again = await startB();
    finish();
    expect(await endOf(again, id)).toMatchObject({
      state: 'cancelled',
      counts: { succeeded: 1, 'not-started': 1 },
    });
    disk.setFull(false);
    const file = join(disk.seen, 'coordinated-runs', `${id}.json`);
    await until('the retried write', () => readFileSync(file, 'utf8').includes('"state":"cancelled"'));
    expect(started()).toEqual(['a']);
  });

  it('keep a result and its output through a restart', async () => {
    const { a, b, disk, begin, finish } = await cluster(93);
    const id = await begin(a, '-node=b');
    disk.setFull(true);
    const restarted = b.cli(['restart']);
    await until('the restart to wait', () => b.logs().includes('The restart waits for job'));
    finish();
    expect((await restarted).code).toBe(0);
    const { state, targets } = await endOf(b, id);
    expect([state, targets[0]?.output.slice(-10)]).toEqual(['succeeded', '4999\n5000\n']);
  });
});
