// A virtual IP in a pair, on a candidate that has never joined, and on a host whose balancer has stopped.

import { describe, expect, it } from 'vitest';
import type { Millis } from '../../../../src/base/machine.ts';
import { DEFAULT_ADDRESS as DEFAULTS } from '../../agents/duties/work.ts';
import type { Host } from '../../agents/host.ts';
import { DutyCluster, type DutyConfig, FOREVER_MS } from './cluster.ts';

/** Long enough for the wait after a start, failure detection and the grace period. */
const SETTLE_MS: Millis = 60_000;
const ADDRESS = { command: ['duty', '10.9.9.9/32', 'eth0'] };

function clusterOf(size: number, duty: DutyConfig): DutyCluster {
  const cluster = new DutyCluster(7, size);
  for (const host of cluster.stage.hosts) cluster.configure(host, duty);
  return cluster;
}

/** Starts a cluster in which every host is a candidate, and forgets the events of its start. */
async function started(size: number, duty: DutyConfig) {
  const cluster = clusterOf(size, duty);
  await cluster.start();
  await cluster.run(15_000);
  cluster.events = [];
  const [owner] = cluster.work.hosts;
  const [standby, third] = cluster.stage.hosts.filter((host) => host !== owner);
  return { cluster, owner, standby, third };
}

/** Returns the hosts that have the address once the cluster has settled. */
async function settled(cluster: DutyCluster): Promise<string[]> {
  await cluster.run(SETTLE_MS);
  return cluster.working;
}

describe('a virtual IP with the default quorum', () => {
  it('stays on the owner of a pair when the standby loses power', async () => {
    const { cluster, standby } = await started(2, DEFAULTS);
    standby.losePower(FOREVER_MS);
    await settled(cluster);
    expect(cluster.events).toEqual([]);
  });

  it('moves to the standby of a pair, and survives its reboot', async () => {
    const { cluster, owner, standby } = await started(2, DEFAULTS);
    owner.losePower(FOREVER_MS);
    expect(await settled(cluster)).toEqual([standby.name]);
    standby.losePower(1_000);
    expect(await settled(cluster)).toEqual([standby.name]);
  });

  it('has two owners in a partitioned pair, and one afterwards', async () => {
    const { cluster, standby } = await started(2, DEFAULTS);
    cluster.isolate(standby);
    expect(await settled(cluster)).toHaveLength(2);
    cluster.heal();
    expect(await settled(cluster)).toHaveLength(1);
  });

  it('leaves the isolated one of three hosts', async () => {
    const { cluster, owner } = await started(3, DEFAULTS);
    cluster.isolate(owner);
    expect(await settled(cluster)).toEqual([expect.not.stringMatching(owner.name)]);
  });
});

describe('a virtual IP of a pair whose other members are ephemeral', () => {
  async function startedWithEphemeralHosts() {
    const cluster = new DutyCluster(7, 4);
    const pair = cluster.stage.hosts.slice(0, 2);
    const ephemeral = cluster.stage.hosts.slice(2);
    for (const host of pair) cluster.configure(host, DEFAULTS);
    for (const host of ephemeral) host.config['ephemeral'] = true;
    await cluster.start();
    await cluster.run(15_000);
    cluster.events = [];
    const [owner] = cluster.work.hosts;
    const [standby] = pair.filter((host) => host !== owner);
    return { cluster, owner, standby, ephemeral };
  }

  it('stays on its owner when the standby loses power', async () => {
    const { cluster, standby } = await startedWithEphemeralHosts();
    standby.losePower(FOREVER_MS);
    await settled(cluster);
    expect(cluster.events).toEqual([]);
  });

  it('leaves an isolated owner', async () => {
    const { cluster, owner, standby } = await startedWithEphemeralHosts();
    cluster.isolate(owner);
    expect(await settled(cluster)).toEqual([standby.name]);
  });

  it('has no owner during an even split, and one afterwards', async () => {
    const { cluster, owner, ephemeral } = await startedWithEphemeralHosts();
    cluster.isolate(owner, ephemeral[0]);
    expect(await settled(cluster)).toEqual([]);
    cluster.heal();
    expect(await settled(cluster)).toHaveLength(1);
    expect(cluster.maxWorking).toBe(1);
  });
});

it.each([
  ['a higher quorum', { ...DEFAULTS, quorum: '51%' }],
  ['a quorum and no virtual IP', { quorum: '50%' }],
])('a duty with %s has no owner in a partitioned pair', async (_title, duty) => {
  const { cluster, standby } = await started(2, duty);
  cluster.isolate(standby);
  expect(await settled(cluster)).toEqual([]);
  expect(cluster.maxWorking).toBe(1);
});

describe('a lease in a partitioned pair', () => {
  it('without voters, never has a second owner if there is a quorum', async () => {
    const { cluster, standby } = await started(2, { ...DEFAULTS, leaseMs: 2_000 });
    cluster.isolate(standby);
    expect(await settled(cluster)).toEqual([]);
    expect(cluster.maxWorking).toBe(1);
  });

  it('with voters, never has a second owner', async () => {
    const { cluster, standby } = await started(2, { ...DEFAULTS, leaseMs: 2_000, voters: ['n1', 'n2'] });
    cluster.isolate(standby);
    expect(await settled(cluster)).toEqual([]);
    expect(cluster.maxWorking).toBe(1);
  });
});

describe('a candidate that has never joined', () => {
  it.each([
    ['the default quorum', DEFAULTS],
    ['a lease and a quorum', { ...DEFAULTS, leaseMs: 2_000 }],
  ])('with %s, waits for its first join, also after a reboot', async (_title, duty) => {
    const cluster = clusterOf(2, duty);
    const [first, late] = cluster.stage.hosts;
    first.anchors = [];
    cluster.isolate(late);
    for (const host of [first, late]) host.start();
    expect(await settled(cluster)).toEqual([first.name]);
    late.losePower(1_000);
    expect(await settled(cluster)).toEqual([first.name]);
    expect(cluster.recordOn(late)?.here?.why).toContain('has not joined its cluster');
    cluster.heal();
    await settled(cluster);
    first.stop(FOREVER_MS);
    expect(await settled(cluster)).toEqual([late.name]);
    late.stop(1_000);
    expect(await settled(cluster)).toEqual([late.name]);
    expect(cluster.maxWorking).toBe(1);
  });

  it('takes the address if its only join address is its own', async () => {
    const cluster = clusterOf(1, DEFAULTS);
    cluster.stage.hosts[0].start();
    expect(await settled(cluster)).toEqual(['n1']);
  });
});

function stopBalancer(...hosts: readonly Host[]): void {
  for (const host of hosts) host.stoppedUnit = { name: 'haproxy', mayBeRestarting: false };
}

describe.each([
  ['the default quorum', DEFAULTS],
  ['a lease', { ...ADDRESS, leaseMs: 2_000 }],
  ['voters', { ...ADDRESS, leaseMs: 2_000, voters: ['n1', 'n2'] }],
  ['a preferred owner', { ...DEFAULTS, sticky: false }],
])('a virtual IP with %s', (_title, duty) => {
  it('leaves an owner whose balancer has stopped, and stays away', async () => {
    const { cluster, owner, standby } = await started(2, duty);
    stopBalancer(owner);
    expect(await cluster.untilWorking(standby)).toBeLessThan(2_500);
    await settled(cluster);
    expect(cluster.events.filter((event) => event.startsWith(owner.name))).toEqual([`${owner.name} lost`]);
    expect(cluster.maxWorking).toBe(1);
  });

  it('stays during a restart of the balancer', async () => {
    const { cluster, owner } = await started(2, duty);
    owner.stoppedUnit = { name: 'haproxy', mayBeRestarting: true };
    await cluster.run(4_000);
    owner.stoppedUnit = undefined;
    await settled(cluster);
    expect(cluster.events).toEqual([]);
  });

  it('stays while every balancer is stopped, and moves to the first that starts', async () => {
    const { cluster, owner, standby } = await started(2, duty);
    stopBalancer(standby);
    await cluster.run(2_000);
    stopBalancer(owner);
    await settled(cluster);
    standby.crash(0);
    await settled(cluster);
    expect(cluster.events).toEqual([]);
    standby.stoppedUnit = undefined;
    expect(await settled(cluster)).toEqual([standby.name]);
  });
});

it('a virtual IP keeps one owner if all balancers stop at the same moment', async () => {
  const { cluster, owner, standby } = await started(2, DEFAULTS);
  stopBalancer(owner, standby);
  await cluster.run(3_000);
  expect(cluster.working).toHaveLength(1);
  cluster.events = [];
  await settled(cluster);
  expect(cluster.events).toEqual([]);
});

describe('a standby whose balancer has stopped', () => {
  const LEASED = { ...ADDRESS, leaseMs: 2_000 };

  it('takes over within the lease if no other candidate can', async () => {
    const { cluster, owner, standby } = await started(2, LEASED);
    stopBalancer(standby);
    await settled(cluster);
    owner.losePower(FOREVER_MS);
    expect(await cluster.untilWorking(standby)).toBeLessThan(3_000);
  });

  it('is skipped in favour of another standby, and is reported', async () => {
    const { cluster, owner, standby, third } = await started(3, LEASED);
    stopBalancer(standby);
    await settled(cluster);
    expect(cluster.recordOn(owner)?.ineligible).toEqual([
      { node: standby.name, reason: 'checks', stopped_unit: true },
    ]);
    owner.losePower(FOREVER_MS);
    await settled(cluster);
    expect(cluster.events).toEqual([`${third.name} acquired`]);
  });
});

it('a duty without a virtual IP ignores a stopped balancer', async () => {
  const { cluster, owner } = await started(2, {});
  stopBalancer(owner);
  expect(await settled(cluster)).toEqual([owner.name]);
});
