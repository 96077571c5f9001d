import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { RpcClient } from '../../../src/servers/rpc/client/client.ts';
import { type Daemon, startReeve, stopAll } from '../../support/agents.ts';
import { BadDisk, skipsBadDisk } from '../../support/bad-disk.ts';
import { folderOfTest } from '../../support/folder.ts';
import { until } from '../../support/until.ts';

/** The lease is long enough for an owner that stalls on a busy machine. */
const DUTY = { lease: '5s', voters: ['n1', 'n2', 'n3'] };

afterEach(stopAll);

interface Layout {
  /** The third byte of the agents' addresses. */
  readonly net: number;
  /** The duty's configuration on n1, n2 and so on. An agent without one only votes. */
  readonly duties: readonly (object | undefined)[];
  /** What the script does for `duty-lost` on an owner. */
  readonly release?: string;
  /** The state directory of n1. */
  readonly disk?: BadDisk;
}

/** Starts agents whose script logs `NAME acquired`, `NAME releasing` and `NAME released`. */
async function startCluster({ net, duties, release = 'true', disk }: Layout) {
  const folder = folderOfTest();
  const log = join(folder, 'log');
  writeFileSync(log, '');
  const note = (text: string): string => `echo $SERF_SELF_NAME ${text} >> ${log}`;
  const run = `if [ $SERF_EVENT = duty-acquired ]; then ${note('acquired')}
    elif [ -n "$REEVE_DUTY_EPOCH" ]; then ${note('releasing')}; ${release}; ${note('released')}; fi`;
  const start = (duty: object | undefined, i: number): Promise<Daemon> => {
    const name = `n${i + 1}`;
    const [config, ownDisk] = [join(folder, `${name}.json`), i === 0 ? disk : undefined];
    writeFileSync(config, JSON.stringify(duty === undefined ? {} : { duties: { vip: { run, ...duty } } }));
    // With saved votes, a voter does not abstain for its first 10 s.
    const state = ownDisk?.seen ?? join(folder, name);
    mkdirSync(state, { recursive: true, mode: 0o700 });
    writeFileSync(join(state, 'votes.json'), '{"votes":[],"evictedEpoch":0}', { mode: 0o600 });
    const peer = `-retry-join=127.87.${net}.${i === 0 ? 2 : 1}`;
    const args = [
      `-config-file=${config}`,
      `-state-dir=${ownDisk?.path ?? state}`,
      peer,
      '-retry-interval=1s',
    ];
    return startReeve({ name, ip: `127.87.${net}.${i + 1}`, args, within: ownDisk?.within ?? [] });
  };
  const agents = await Promise.all(duties.map(start));
  const events = (): string[] => readFileSync(log, 'utf8').split('\n').slice(0, -1);
  const logged = (line: string) => until(`'${line}'`, () => events().at(-1) === line, 40_000);
  /** Moves the duty to the agent, and clears the log. */
  const settleOn = async (agent: Daemon): Promise<void> => {
    await until('an owner', () => events().at(-1)?.endsWith('acquired'), 40_000);
    await until('the move', async () => (await agent.cli(['duty', 'move', 'vip'])).code === 0, 40_000);
    await logged(`${agent.name} acquired`);
    writeFileSync(log, '');
  };
  return { agents: agents as [Daemon, Daemon, Daemon, Daemon], events, logged, settleOn };
}

it('gives a duty an owner again after both candidates have entered maintenance together', async () => {
  const { agents } = await startCluster({ net: 32, duties: [DUTY, DUTY, undefined] });
  const clients = await Promise.all(
    agents.slice(0, 2).map(({ ip }) => RpcClient.connect({ address: { host: ip, port: 7373 } })),
  );
  onTestFinished(async () => void (await Promise.all(clients.map((client) => client.close()))));
  const nextOwner = () =>
    until('an owner', async () => {
      for (const client of clients)
        if ((await client.call('duties')).duties[0]?.here?.acquired) return client;
      return undefined;
    });
  for (let round = 0; round < 5; round += 1) {
    const owner = await nextOwner();
    for (const client of [owner, ...clients.filter((one) => one !== owner)])
      await client.call('maint-set', { on: true, reason: '', by: '', forMs: 0 });
    // The owner hands over now, before it learns that its successor is in maintenance too.
    await owner.call('duties');
    await delay(500);
    for (const client of clients) await client.call('maint-set', { on: false, reason: '', by: '', forMs: 0 });
  }
  expect((await (await nextOwner()).call('duties')).duties[0]?.state).toBe('owned');
});

it('lets a running duty-lost finish before its agent restarts and the next owner acquires', async () => {
  const { agents, events, logged, settleOn } = await startCluster({
    net: 33,
    duties: [{ ...DUTY, weight: 1_000 }, DUTY, undefined],
    release: 'sleep 6',
  });
  const [owner] = agents;
  await settleOn(owner);
  await owner.cli(['maint', 'on']);
  await logged('n1 releasing');
  expect(await owner.cli(['restart'], { timeoutMs: 60_000 })).toMatchObject({ code: 0 });
  await logged('n2 acquired');
  expect(events()).toEqual(['n1 releasing', 'n1 released', 'n2 acquired']);
  await owner.stop();
});

it('sends only valid lease requests when a candidate that votes for itself takes over from the second place', async () => {
  const duty = { lease: '4s', voters: ['n1', 'n3'] };
  const ahead = { ...duty, weight: 1_000 };
  const { agents, logged, settleOn } = await startCluster({
    net: 34,
    duties: [duty, ahead, undefined, ahead],
  });
  const [, n2, voter, n4] = agents;
  await settleOn(n2);
  for (const agent of [n2, n4]) agent.kill('SIGSTOP');
  await logged('n1 acquired');
  for (const agent of [n2, n4]) agent.kill('SIGKILL');
  voter.kill('SIGUSR1');
  await until('the counters', () => voter.logs().includes('lease.voter.promised'));
  expect(voter.logs()).not.toContain('lease.voter.malformed');
});

it.skipIf(skipsBadDisk('a lease on a slow disk'))(
  'keeps a lease with its owner while every fsync of the owner takes longer than the lease',
  async () => {
    const disk = await BadDisk.open(folderOfTest());
    onTestFinished(() => disk.close());
    const { agents, events, settleOn } = await startCluster({
      net: 35,
      duties: [DUTY, DUTY, undefined],
      disk,
    });
    const [owner, , voter] = agents;
    await settleOn(owner);
    disk.setSyncDelay(6_000);
    await voter.cli(['setting', 'set', '-timeout=1s', 'color', 'green']);
    await until('the slow write', async () =>
      (await owner.cli(['health'])).stdout.includes('the disk is slow'),
    );
    expect(events()).toEqual([]);
    disk.setSyncDelay(0);
  },
);
