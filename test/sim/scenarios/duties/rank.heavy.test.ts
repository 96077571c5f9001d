import { describe, expect, it } from 'vitest';
import { FOREVER_MS } from './cluster.ts';
import { A, B, C, LEASES, started, VOTERS } from './started.ts';

const RANK = { rank: ['rank'] };

describe.each(LEASES)('rank under a lease with %s', (_name, lease) => {
  const mode = { ...lease, ...RANK };

  it.each([
    ['0', C],
    ['5', B],
  ])('compares fresh values after the owner loses power: if b prints %s, %s wins', async (rank, winner) => {
    const { cluster, a, b } = await started(mode);
    cluster.ranks.set(b, rank);
    a.losePower(FOREVER_MS);
    expect(await cluster.runUntil(() => cluster.working.length > 0)).toBeLessThan(3_000);
    expect(cluster.events.sort()).toEqual([`${B} rank`, `${C} rank`, `${winner} acquired`].sort());
  });

  it('runs only on the chosen member in a manual move, after the release', async () => {
    const { cluster, b } = await started(mode);
    expect(await cluster.take(b)).toBeUndefined();
    await cluster.run(3_000);
    expect(cluster.events).toEqual([`${A} handover`, `${B} rank`, `${B} acquired`]);
  });

  it('holds an election if the chosen member is unfit', async () => {
    const { cluster, b } = await started(mode);
    cluster.ranks.delete(b);
    await cluster.take(b);
    await cluster.run(3_000);
    expect([cluster.working, cluster.maxWorking]).toEqual([[A], 1]);
    expect(cluster.events.slice(0, 2)).toEqual([`${A} handover`, `${B} rank`]);
  });

  it('hands over if the owner is unfit when it returns from a crash', async () => {
    const { cluster, a } = await started(mode);
    cluster.ranks.delete(a);
    a.losePower(0);
    await cluster.run(6_000);
    expect(cluster.events.filter((event) => event.endsWith('acquired'))).toEqual([`${C} acquired`]);
  });
});

it.each([A, C])('with voters, rank does not run on %s while that member is isolated', async (name) => {
  const { cluster } = await started({ ...VOTERS, ...RANK });
  cluster.isolate(cluster.stage.host(name));
  await cluster.run(10_000);
  expect(cluster.events).not.toContain(`${name} rank`);
  expect(cluster.working).toEqual([name === A ? C : A]);
});
