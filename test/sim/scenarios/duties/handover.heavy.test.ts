import { describe, expect, it } from 'vitest';
import { describeHandovers, restart } from './handovers.ts';
import { A, B, started, VOTERS } from './started.ts';

describeHandovers([['no lease', {}]]);

it.each([
  ['the voters', { voters: undefined }],
  ['the lease', { voters: undefined, lease: undefined }],
])('a restart that drops %s keeps the owner', async (_what, dropped) => {
  const { cluster, a } = await started(VOTERS);
  a.config['duties'] = { vip: { ...(a.config['duties'] as { vip: object }).vip, ...dropped } };
  await restart(cluster, a);
  await cluster.run(40_000);
  expect([cluster.working, cluster.maxWorking]).toEqual([[A], 1]);
});

describe('a 2 s lease whose voters need 3 s for each fsync', () => {
  it('stays with its owner, even if the other voter restarts and a restart of the owner is refused', async () => {
    const { cluster, a, b, c } = await started(VOTERS);
    for (const { machine } of [a, b]) machine.disk.syncMs = 3_000;
    // A voter that restarts after its grant has expired makes the owner raise its ballot.
    c.stall(3_000);
    await cluster.run(3_000);
    c.crash(3_000);
    await cluster.run(20_000);
    a.restart();
    await cluster.run(60_000);
    expect([cluster.events, cluster.working]).toEqual([[], [A]]);
  });

  it('gets a new owner if all disks are that slow', async () => {
    const { cluster, a, b } = await started(VOTERS);
    for (const { machine } of cluster.stage.hosts) machine.disk.syncMs = 3_000;
    a.losePower(1e9);
    expect(await cluster.untilWorking(b)).toBeLessThan(16_000);
    await cluster.run(30_000);
    expect(cluster.events).toEqual([`${B} acquired`]);
  });
});
