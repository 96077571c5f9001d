// Partitions of hours and of days, with reboots inside them. Most of that time passes in stalls, which cost no CPU time.

import { describe, expect, it } from 'vitest';
import type { Millis } from '../../../../src/base/machine.ts';
import { DUTY } from '../../agents/duties/work.ts';
import type { Host } from '../../agents/host.ts';
import { DutyCluster, FOREVER_MS } from './cluster.ts';

const HOUR_MS: Millis = 3_600_000;
/** Long enough for failure detection, the wait after a start or a stall, and the grace period. */
const SETTLE_MS: Millis = 50_000;
const QUORUM = { command: ['duty'], quorum: '50%', grace: '5s' };

/** A cluster in which the first and the last host are the candidates. */
class Site {
  readonly cluster: DutyCluster;
  readonly hosts: readonly Host[];

  constructor(size: number, duty: object) {
    this.cluster = new DutyCluster(7, size);
    this.hosts = this.cluster.stage.hosts;
    for (const [index, host] of this.hosts.entries()) {
      host.keepsSnapshot = true;
      if (index === 0 || index === size - 1) host.config['duties'] = { [DUTY]: duty };
    }
  }

  /** The hosts on which `run-if-owner` would run its command. */
  get owners(): string[] {
    const owns = (host: Host): boolean => this.cluster.recordOn(host)?.here?.phase === 'owning';
    return this.hosts.filter((host) => host.isAwake && owns(host)).map(({ name }) => name);
  }

  async start(): Promise<this> {
    await this.cluster.start(() => this.owners.length > 0);
    return this;
  }

  /** Lets the agents settle, and returns every host that owned the duty meanwhile, except at the very beginning. */
  async settle(): Promise<string[]> {
    const owners = new Set<string>();
    for (let passedMs = 0; passedMs < SETTLE_MS; passedMs += 1_000) {
      await this.cluster.run(1_000);
      if (passedMs > SETTLE_MS / 2) for (const name of this.owners) owners.add(name);
    }
    return [...owners].sort();
  }

  /** Lets the time pass, while the rebooted hosts have no power. */
  async skip(ms: Millis, rebooted: readonly Host[] = []): Promise<string[]> {
    for (const host of this.hosts) {
      if (rebooted.includes(host)) host.losePower(ms);
      else host.stall(ms);
    }
    await this.cluster.run(ms);
    return await this.settle();
  }

  async split(count: number): Promise<readonly Host[]> {
    const minority = this.hosts.slice(-count);
    this.cluster.isolate(...minority);
    await this.settle();
    return minority;
  }
}

describe.each([
  ['a quorum', QUORUM],
  ['a quorum and a lease', { ...QUORUM, lease: '2s' }],
  ['no script and no quorum', { grace: '5s' }],
])('a duty with %s', (_name, duty) => {
  it.each([
    [1, 3],
    [2, 5],
  ])('is never owned by %i of %i hosts, after hours, days and reboots', async (count, size) => {
    const site = await new Site(size, duty).start();
    const minority = await site.split(count);
    expect(await site.skip(2 * HOUR_MS)).toEqual(['n1']);
    expect(await site.skip(HOUR_MS, minority)).toEqual(['n1']);
    // The absent members are reaped after a day, and their addresses are forgotten after a week.
    expect(await site.skip(30 * HOUR_MS)).toEqual(['n1']);
    expect(minority.at(-1)?.agent?.running?.cluster.directory.member('n1')).toBeUndefined();
    expect(await site.skip(200 * HOUR_MS, site.hosts)).toEqual(['n1']);
    site.cluster.heal();
    await site.settle();
    site.hosts[0]?.losePower(FOREVER_MS);
    await site.cluster.runUntil(() => site.owners.includes(`n${size}`));
  });

  it('does not return to an owner that stops gracefully, and boots without a network', async () => {
    const site = await new Site(3, duty).start();
    const owner = site.cluster.stage.host(site.owners[0] ?? '');
    owner.stop(2 * SETTLE_MS);
    const successors = await site.settle();
    expect(successors).toEqual([owner.name === 'n1' ? 'n3' : 'n1']);
    site.cluster.isolate(owner);
    await site.settle();
    await site.settle();
    expect(owner.isAwake).toBe(true);
    expect(await site.skip(2 * HOUR_MS)).toEqual(successors);
  });
});

it.each([
  [1, 3],
  [2, 5],
])(
  '%i of %i hosts without join addresses do not take the duty after graceful reboots',
  async (count, size) => {
    const site = await new Site(size, QUORUM).start();
    const minority = await site.split(count);
    await site.skip(30 * HOUR_MS);
    await site.skip(200 * HOUR_MS);
    for (const [index, host] of minority.entries()) {
      host.anchors = [];
      // The candidate stops last, and starts first.
      host.stop((count - index) * SETTLE_MS);
      await site.cluster.run(5_000);
    }
    for (const _host of site.hosts) expect(await site.settle()).toEqual(['n1']);
  },
);

it('a standby that crashes in its first minute, and boots without a network, does not take the duty', async () => {
  const site = new Site(3, QUORUM);
  const standby = site.cluster.stage.host('n3');
  // The standby saves its state before it has met another member.
  site.cluster.isolate(standby);
  for (const host of site.hosts) host.start();
  await site.cluster.run(3_000);
  site.cluster.heal();
  for (const host of site.hosts.slice(0, 2)) host.crash(0);
  await site.cluster.runUntil(() => standby.agent?.running?.cluster.peerHealth().live === 3);
  await site.cluster.run(1_000);
  site.cluster.isolate(standby);
  expect(await site.skip(1_000, [standby])).toEqual(['n1']);
});

it('force-leave gives a minority the duty, even after the reap and on another host', async () => {
  const site = await new Site(5, QUORUM).start();
  for (const host of site.hosts.slice(0, 3)) host.losePower(FOREVER_MS);
  await site.settle();
  expect(await site.skip(30 * HOUR_MS)).toEqual([]);
  expect(site.cluster.recordOn(site.cluster.stage.host('n5'))?.here?.why).toMatch(
    /If n., n. and n. will not return/,
  );
  for (const name of ['n1', 'n2']) void site.cluster.stage.host('n4').agent?.backend?.forceLeave(name, false);
  expect(await site.settle()).toEqual(['n5']);
});

it('a scale-in of other hosts leaves the duty without an owner for only an hour', async () => {
  const site = await new Site(5, QUORUM).start();
  for (const host of site.hosts.slice(1, 4)) host.losePower(FOREVER_MS);
  expect(await site.settle()).toEqual([]);
  expect(await site.skip(HOUR_MS)).toHaveLength(1);
});
