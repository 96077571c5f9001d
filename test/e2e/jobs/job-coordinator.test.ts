import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { afterEach, describe, expect, it } from 'vitest';
import type { RunStatus } from '../../../src/api/jobs.ts';
import type { ReplyOf, RequestOf, RpcOperationName } from '../../../src/api/operations.ts';
import { RpcClient } from '../../../src/index.ts';
import { type Daemon, LAN, startReeve, stopAll } from '../../support/agents.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

afterEach(stopAll);

const WEBS = ['web1', 'web2', 'web3'];
const INPUT = Buffer.from('release v42\n');

async function call<N extends RpcOperationName>(
  { ip }: Daemon,
  name: N,
  request: RequestOf<N>,
): Promise<ReplyOf<N>> {
  await using client = await RpcClient.connect({ address: { host: ip, port: 7373 } });
  return await client.call(name, ...([request] as never));
}

describe('the coordinator of a rolling job', () => {
  it('continues after a restart and after a crash, and yields to a member that has resumed the run', async () => {
    const folder = folderOfTest();
    const [config, log] = [join(folder, 'web.json'), join(folder, 'log')];
    const started = (): string[] => (existsSync(log) ? readFileSync(log, 'utf8').trim().split('\n') : []);
    const finish = (name: string): void => writeFileSync(join(folder, `${name}.done`), '');
    // The script also ends if the test's folder disappears, so that a failed test leaves no process behind.
    const wait = `while [ -e ${log} ] && [ ! -e ${folder}/$SERF_SELF_NAME.done ]; do sleep 0.05; done`;
    writeFileSync(
      config,
      JSON.stringify({
        jobs: { deploy: { run: `echo $SERF_SELF_NAME >> ${log}; ${wait}; cat`, signers: 'none' } },
      }),
    );
    const start = (name: string, host: number, ...args: string[]): Promise<Daemon> =>
      startReeve({
        name,
        ip: `127.138.91.${host}`,
        args: [LAN, `-state-dir=${join(folder, name)}`, ...args],
      });
    const kill = async (agent: Daemon): Promise<void> => {
      agent.kill('SIGKILL');
      await agent.gone;
    };
    let ops = await start('ops', 1);
    const webs = await Promise.all(
      WEBS.map((name, at) => start(name, 11 + at, `-config-file=${config}`, `-join=${ops.ip}`)),
    );
    const [web1, , web3] = webs as [Daemon, Daemon, Daemon];
    const filters = { job: 'deploy', nodes: [], tags: [], services: [] };
    const selectAll = (agent: Daemon) =>
      until(`${agent.name} to see all targets`, async () => {
        const selection = await call(agent, 'job-targets', filters);
        return (
          selection.targets.filter(({ obstacle }) => obstacle === undefined).length === WEBS.length &&
          selection
        );
      });
    const { id, now } = await selectAll(ops);
    await Promise.all([web1, web3].map(selectAll));
    const statusOn = (agent: Daemon, state: RunStatus['state']): Promise<RunStatus> =>
      until(`the run to be ${state} on ${agent.name}`, async () => {
        const status = await call(agent, 'job-status', { id, version: 0, waitMs: 0 });
        return status.state === state && status;
      });
    const inputDigest = createHash('sha256').update(INPUT).digest('hex');
    const request = { id, job: 'deploy', args: [], inputDigest, targets: WEBS, round: 1, expires: now };
    const plan = JSON.stringify({
      request,
      rollout: { batch: 1, maxFailures: 0, drainTimeoutMs: 60_000 },
      by: 'root',
    });

    await call(ops, 'job-start', { plan, input: INPUT.toString('base64') });
    await until('the canary', () => started().length === 1);
    await kill(ops);
    finish('web1');
    ops = await start('ops', 1, `-retry-join=${web1.ip}`);
    await until('the second target', () => started().length === 2);

    const restart = await ops.cli(['restart']);
    expect(restart.code, restart.stderr).toBe(0);
    expect(await statusOn(web3, 'running')).toMatchObject({ coordinator: 'ops' });
    await until(
      'the new process to follow the second target',
      async () => (await statusOn(ops, 'running')).counts['running'] === 1,
    );

    await kill(ops);
    await until('the states of the targets without a coordinator', async () => {
      const { counts } = await statusOn(web3, 'interrupted');
      return isDeepStrictEqual(counts, { succeeded: 1, running: 1, waiting: 1 });
    });
    await call(web3, 'job-resume', { plan, force: false });
    await until('the witnesses to accept the new coordinator', async () => {
      const { coordinator } = await statusOn(web1, 'running');
      return coordinator === 'web3';
    });
    ops = await start('ops', 1, `-retry-join=${web1.ip}`);
    await until('the old coordinator to yield', () =>
      ops.logs().includes('superseded: web3 has resumed the run'),
    );
    expect(started()).toEqual(['web1', 'web2']);

    finish('web2');
    finish('web3');
    expect(await statusOn(ops, 'succeeded')).toMatchObject({ coordinator: 'web3', counts: { succeeded: 3 } });
    expect(started()).toEqual(WEBS);
    expect((await call(ops, 'job-output', { id, node: 'web3' })).output).toBe(INPUT.toString('base64'));
    expect((await call(ops, 'jobs', {})).runs).toMatchObject([{ id, state: 'succeeded' }]);
  });
});
