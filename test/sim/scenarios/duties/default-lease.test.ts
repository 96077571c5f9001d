// The lease that a virtual IP has by default: power loss, stalls, lost packets and mixed releases.

import { describe, expect, it } from 'vitest';
import type { Millis } from '../../../../src/base/machine.ts';
import { blockInbound, blockOutbound } from '../../../../src/sim/world/network/conditions.ts';
import { AS_IN_3_0, DEFAULT_ADDRESS } from '../../agents/duties/work.ts';
import { addressesOf } from '../../agents/faults.ts';
import type { Host } from '../../agents/host.ts';
import { DutyCluster, type DutyConfig, FOREVER_MS } from './cluster.ts';

/** Longer than failure detection, the grace period and the delay of a warning together. */
const SETTLE_MS: Millis = 40_000;
/** The lease, and the time in which a claim can be contested. */
const MAX_FAILOVER_MS: Millis = 2_100;

/** Starts a cluster whose first two hosts are the candidates, and forgets the events of its start. */
async function started(size: number, duty: DutyConfig = DEFAULT_ADDRESS) {
  const cluster = new DutyCluster(11, size);
  const pair = cluster.stage.hosts.slice(0, 2);
  for (const host of pair) cluster.configure(host, duty);
  await cluster.start();
  await cluster.run(15_000);
  cluster.events = [];
  const [owner] = cluster.work.hosts;
  const [standby] = pair.filter((host) => host !== owner);
  return { cluster, owner, standby, others: cluster.stage.hosts.slice(2) };
}

/** The events that add the address to a standby, or remove it from the owner. */
function moves({ events }: DutyCluster, owner: Host): string[] {
  return events.filter((event) => event !== `${owner.name} acquired`);
}

describe.each([2, 3, 7])('among %i members', (size) => {
  it('the address moves within the lease after its owner loses power', async () => {
    const { cluster, owner, standby } = await started(size);
    owner.losePower(FOREVER_MS);
    expect(await cluster.untilWorking(standby)).toBeLessThan(MAX_FAILOVER_MS);
    await cluster.run(SETTLE_MS);
    expect(cluster.events).toEqual([`${standby.name} acquired`]);
  });

  it('the address stays while a tenth of the packets is lost', async () => {
    const { cluster, owner } = await started(size);
    cluster.stage.world.conditions.loss = 0.1;
    await cluster.run(300_000);
    expect(moves(cluster, owner)).toEqual([]);
  });
});

it('the script is given no lease, so that the address does not expire', async () => {
  const { cluster, owner } = await started(2);
  const leases = new Set<string | undefined>();
  cluster.stage.scripts.set('verify', ({ env }) => {
    leases.add(env.get('REEVE_DUTY_LEASE_MS'));
    return { tookMs: 5 };
  });
  // The owner keeps its lease for a while after the second reload.
  for (const duty of [DEFAULT_ADDRESS, AS_IN_3_0]) {
    cluster.configure(owner, { ...duty, verify: ['verify'], verify_interval: '2s' });
    await cluster.run(15_000);
  }
  expect([...leases]).toEqual(['']);
});

describe('a stall', () => {
  it('of the owner for less than the lease moves nothing', async () => {
    const { cluster, owner } = await started(3);
    owner.stall(1_700);
    await cluster.run(SETTLE_MS);
    expect(moves(cluster, owner)).toEqual([]);
  });

  it.each([3_000, 30_000])('of the owner for %i ms moves the address once', async (ms) => {
    const { cluster, owner, standby } = await started(3);
    owner.stall(ms);
    await cluster.run(ms + 500);
    expect(cluster.working).toEqual([standby.name]);
    await cluster.run(SETTLE_MS);
    expect(cluster.working).toEqual([standby.name]);
    expect(cluster.events.at(-1)).toBe(`${standby.name} acquired`);
  });

  it.each([
    ['stall', 5_000, false],
    ['long stall', 30_000, false],
    ['suspend', 5_000, true],
  ])(
    'of an owner without a standby keeps the address, and announces it again (%s)',
    async (_title, ms, isSuspend) => {
      const { cluster, owner, standby } = await started(2);
      standby.losePower(FOREVER_MS);
      await cluster.run(SETTLE_MS);
      owner.stall(ms, { isSuspend });
      await cluster.run(ms + SETTLE_MS);
      expect(cluster.events).toEqual([`${owner.name} acquired`]);
    },
  );

  it.each([2, 3])('of the standby, or of all %i hosts, moves nothing', async (size) => {
    const { cluster, owner, standby } = await started(size);
    for (const hosts of [[standby], cluster.stage.hosts]) {
      for (const host of hosts) host.stall(5_000);
      await cluster.run(SETTLE_MS);
    }
    expect(moves(cluster, owner)).toEqual([]);
  });
});

describe('a standby without a quorum', () => {
  it.each([1_900, 2_300, 4_000, 12_000, 90_000])(
    'takes nothing during or after an isolation of %i ms',
    async (ms) => {
      const { cluster, owner, standby } = await started(3);
      cluster.isolate(standby);
      await cluster.run(ms);
      cluster.heal();
      await cluster.run(SETTLE_MS);
      expect(moves(cluster, owner)).toEqual([]);
    },
  );

  it('takes nothing on the smaller side of a partition', async () => {
    const { cluster, owner, standby, others } = await started(7);
    cluster.isolate(standby, ...others.slice(0, 2));
    await cluster.run(SETTLE_MS);
    expect(moves(cluster, owner)).toEqual([]);
  });

  it('takes nothing if it reaches the third host a moment before the owner', async () => {
    const { cluster, owner, standby } = await started(3);
    const ips = addressesOf([owner, standby]).map(({ ip }) => ip);
    cluster.isolate(standby);
    await cluster.run(2_500);
    cluster.heal();
    cluster.stage.world.partition((from, to) => ips.includes(from.ip) && ips.includes(to.ip));
    await cluster.run(1_000);
    cluster.heal();
    await cluster.run(SETTLE_MS);
    expect(moves(cluster, owner)).toEqual([]);
  });

  it('takes over from a dead owner once the third host answers', async () => {
    const { cluster, owner, standby, others } = await started(3);
    owner.losePower(FOREVER_MS);
    others[0].stall(3_000);
    await cluster.run(2_900);
    expect(cluster.events).toEqual([]);
    expect(await cluster.untilWorking(standby)).toBeLessThan(3_000);
  });
});

describe.each([
  ['receives nothing', blockInbound],
  ['sends nothing', blockOutbound],
])('among three, a candidate that %s', (_title, block) => {
  it('does not take the address', async () => {
    const { cluster, owner, standby } = await started(3);
    cluster.stage.world.partition(block(addressesOf([standby])));
    await cluster.run(SETTLE_MS);
    cluster.heal();
    await cluster.run(SETTLE_MS);
    expect(moves(cluster, owner)).toEqual([]);
  });

  it('loses the address, and does not take it back', async () => {
    const { cluster, owner, standby } = await started(3);
    cluster.stage.world.partition(block(addressesOf([owner])));
    await cluster.run(5_000);
    expect(cluster.working).toEqual([standby.name]);
    await cluster.run(SETTLE_MS);
    cluster.heal();
    await cluster.run(SETTLE_MS);
    expect(moves(cluster, standby)).toEqual([`${owner.name} lost`]);
  });
});

it.each([
  ['from the owner to the standby', false],
  ['between the candidates', true],
])('the address moves at most once if only the path %s fails', async (_title, isBothWays) => {
  const { cluster, owner, standby } = await started(3);
  const [source, target] = addressesOf([owner, standby]).map(({ ip }) => ip);
  cluster.stage.world.partition(
    (from, to) =>
      (from.ip === source && to.ip === target) || (isBothWays && from.ip === target && to.ip === source),
  );
  await cluster.run(5_000);
  const [holder] = cluster.work.hosts;
  expect(cluster.working).toHaveLength(1);
  cluster.events = [];
  await cluster.run(SETTLE_MS);
  cluster.heal();
  await cluster.run(SETTLE_MS);
  expect(moves(cluster, holder)).toEqual([]);
});

describe('mixed releases', () => {
  /** Restarts the host with another release, and returns what any member has reported since. */
  async function install(cluster: DutyCluster, host: Host, release: DutyConfig): Promise<string[]> {
    host.config['duties'] = { vip: release };
    host.restart(500);
    await cluster.run(SETTLE_MS);
    const problems = cluster.stage.hosts.flatMap((member) => cluster.recordOn(member)?.problems ?? []);
    return [...problems.map(({ text }) => text), ...cluster.errors];
  }

  it.each(['owner', 'standby'])(
    'an upgrade and a rollback that begin with the %s move nothing, and cause no warning',
    async (first) => {
      const { cluster, owner, standby, others } = await started(3, AS_IN_3_0);
      const order = first === 'owner' ? [owner, standby] : [standby, owner];
      const leases: unknown[] = [];
      for (const release of [DEFAULT_ADDRESS, AS_IN_3_0])
        for (const host of order) {
          expect(await install(cluster, host, release)).toEqual([]);
          leases.push(
            [owner, standby, ...others].map((member) => cluster.recordOn(member)?.lease?.in_effect).join(),
          );
        }
      expect(moves(cluster, owner)).toEqual([]);
      expect(leases).toEqual([',,', 'true,true,true', ',,', ',,']);
    },
  );

  it.each(['owner', 'standby'])(
    'the address still fails over while only the %s is upgraded',
    async (upgraded) => {
      const { cluster, owner, standby } = await started(3, AS_IN_3_0);
      await install(cluster, upgraded === 'owner' ? owner : standby, DEFAULT_ADDRESS);
      owner.losePower(FOREVER_MS);
      expect(await cluster.untilWorking(standby)).toBeLessThan(20_000);
    },
  );

  it.each(['owner', 'standby'])(
    'a failed %s with the earlier release does not slow down later failovers, and returns as a standby',
    async (role) => {
      const { cluster, owner, standby, others } = await started(5, AS_IN_3_0);
      const [failed, survivor] = role === 'owner' ? [owner, standby] : [standby, owner];
      const [successor, observer] = others;
      failed.losePower(4 * SETTLE_MS);
      await cluster.run(SETTLE_MS);
      for (const host of [survivor, successor]) await install(cluster, host, DEFAULT_ADDRESS);
      expect(cluster.working).toEqual([survivor.name]);
      expect(cluster.recordOn(observer)?.lease?.in_effect).toBe(true);
      survivor.losePower(FOREVER_MS);
      expect(await cluster.untilWorking(successor)).toBeLessThan(MAX_FAILOVER_MS);
      await cluster.run(2 * SETTLE_MS);
      expect(cluster.working).toEqual([successor.name]);
      expect(cluster.events).not.toContain(`${failed.name} acquired`);
      expect(cluster.recordOn(successor)?.lease).toBeUndefined();
    },
  );

  it.each(['owner', 'standby'] as const)(
    'an isolated standby takes nothing while only the %s is upgraded',
    async (upgraded) => {
      const { cluster, ...hosts } = await started(3, AS_IN_3_0);
      await install(cluster, hosts[upgraded], DEFAULT_ADDRESS);
      cluster.isolate(hosts.standby);
      await cluster.run(2 * SETTLE_MS);
      cluster.heal();
      await cluster.run(2 * SETTLE_MS);
      expect(moves(cluster, hosts.owner)).toEqual([]);
    },
  );

  it('a rollback that is undone just before the extended lease ends moves nothing', async () => {
    const { cluster, owner } = await started(3);
    for (const release of [AS_IN_3_0, DEFAULT_ADDRESS]) {
      owner.config['duties'] = { vip: release };
      owner.restart(500);
      await cluster.run(9_200);
    }
    expect(moves(cluster, owner)).toEqual([]);
  });

  it('a lease that is configured on only one candidate is reported on both', async () => {
    const { cluster, owner, standby } = await started(3);
    cluster.configure(standby, { ...DEFAULT_ADDRESS, leaseMs: 2_000, voters: ['n1', 'n2', 'n3'] });
    await cluster.run(SETTLE_MS);
    for (const host of [owner, standby])
      expect(cluster.recordOn(host)?.problems?.map(({ what }) => what)).toEqual(['duty-lease']);
    cluster.configure(owner, { ...DEFAULT_ADDRESS, leaseMs: 2_000, voters: ['n1', 'n2', 'n3'] });
    await cluster.run(SETTLE_MS);
    expect(cluster.recordOn(owner)?.problems).toEqual([]);
    expect(moves(cluster, owner)).toEqual([]);
  });
});

it('an owner with voters that boots after a failover logs no error', async () => {
  const { cluster, owner, standby } = await started(3, { ...DEFAULT_ADDRESS, voters: ['n1', 'n2', 'n3'] });
  owner.losePower(5_000);
  await cluster.run(SETTLE_MS);
  expect([cluster.working, cluster.errors]).toEqual([[standby.name], []]);
});
