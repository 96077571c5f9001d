import { describe, expect, it } from 'vitest';
import { bytesOfText } from '../../../../src/base/bytes.ts';
import { SIGNAL_TOPIC } from '../../../../src/features/duties/core/leased/signals.ts';
import { LEASE_REQUEST_TOPIC } from '../../../../src/features/duties/core/paxos-lease/messages.ts';
import { RAW } from '../../../../src/system/platform/topics.ts';
import type { Host } from '../../agents/host.ts';
import { DutyCluster, FOREVER_MS } from './cluster.ts';
import { A, B, C, HEARTBEATS, LEASES, started, VOTERS } from './started.ts';

const DRAIN = { on: true, reason: '', by: '', forMs: 0 };

/** Makes `lost` take this long on the host. */
function slowRelease(cluster: DutyCluster, slowHost: Host, ms: number): void {
  cluster.scriptMs = (host, event) => (host === slowHost && event !== 'acquired' ? ms : 20);
}

/** Passes each datagram of the topic that the host sends to `keep`, and drops the datagram unless that returns true. */
function filterSent({ agent }: Host, topic: string, keep: (to: string) => boolean): void {
  const { direct } = agent?.running?.cluster ?? {};
  const send = direct?.send;
  const filtered: typeof send = (to, name, payload) =>
    void ((name !== topic || keep(to)) && send?.(to, name, payload));
  Object.assign(direct ?? {}, { send: filtered });
}

describe.each(LEASES)('a lease with %s', (_mode, mode) => {
  it('passes to the next candidate one lease after the owner loses power', async () => {
    const { cluster, a, b } = await started(mode);
    const epoch = cluster.recordOn(a)?.here?.epoch ?? 0;
    a.losePower(FOREVER_MS);
    expect(await cluster.untilWorking(b)).toSatisfy((ms) => ms > 1_700 && ms <= 2_100);
    await cluster.run(3_000);
    expect(cluster.events).toEqual([`${B} acquired`]);
    expect(cluster.recordOn(b)?.here?.epoch).toBeGreaterThan(epoch);
  });

  it('passes to the third candidate if the second does not act', async () => {
    const { cluster, a, b, c } = await started(mode);
    a.losePower(FOREVER_MS);
    // The second candidate still votes and offers the duty.
    await cluster.run(1_700);
    b.agent?.features.duties.stop();
    expect(await cluster.untilWorking(c)).toBeLessThanOrEqual(650);
  });

  it('stays with its owner and keeps its epoch at 5 % packet loss', async () => {
    const { cluster, a } = await started(mode);
    const epoch = cluster.recordOn(a)?.here?.epoch;
    cluster.stage.world.conditions.loss = 0.05;
    await cluster.run(15_000);
    expect([cluster.events, cluster.recordOn(a)?.here?.epoch]).toEqual([[], epoch]);
  });

  it.each([
    ['a move', C, (_a: Host, c: Host) => c.call('duty-take', { name: 'vip' })],
    ['maintenance', B, (a: Host) => a.call('maint-set', DRAIN)],
    ['a stop', B, (a: Host) => a.stop(FOREVER_MS)],
  ])(
    'is renewed while a slow script releases it after %s, and is then taken over at once',
    async (_, next, cause) => {
      const { cluster, a, c } = await started(mode);
      slowRelease(cluster, a, 5_000);
      void cause(a, c);
      await cluster.runUntil(() => cluster.work.on(a) === undefined);
      expect(await cluster.runUntil(() => cluster.working.length > 0)).toBeLessThan(70);
      await cluster.run(3_000);
      expect([cluster.events, cluster.maxWorking]).toEqual([[`${A} handover`, `${next} acquired`], 1]);
    },
  );

  it('is given up by an owner that wakes from a stall, and the new owner then repeats acquired', async () => {
    const { cluster, a } = await started(mode);
    a.stall(3_000);
    await cluster.run(3_005);
    expect(cluster.events).toEqual([`${B} acquired`, `${A} lost`]);
    await cluster.run(3_000);
    expect(cluster.events).toEqual([`${B} acquired`, `${A} lost`, `${B} acquired`]);
  });

  it('is not taken by a candidate that wakes from a stall and has missed all heartbeats', async () => {
    const { cluster, b } = await started(mode);
    b.stall(3_001);
    cluster.isolate(b);
    await cluster.run(3_000);
    cluster.heal();
    await cluster.run(3_000);
    expect(cluster.events).toEqual([]);
  });

  it('is given up after a suspend', async () => {
    const { cluster, a } = await started(mode);
    a.stall(500, { isSuspend: true });
    await cluster.run(800);
    expect(cluster.events[0]).toBe(`${A} lost`);
  });

  it('outlasts repeated restarts of its owner, and then fails over as usual', async () => {
    const { cluster, a, b } = await started(mode);
    const epoch = cluster.recordOn(a)?.here?.epoch;
    for (const downMs of [6_000, 300, 4_000]) {
      a.restart(downMs);
      await cluster.run(downMs + 1_500);
      expect(cluster.recordOn(a)?.here).toMatchObject({ phase: 'owning', epoch });
    }
    await cluster.run(10_000);
    expect(new Set(cluster.events)).toEqual(new Set([`${A} acquired`]));
    a.losePower(FOREVER_MS);
    expect(await cluster.untilWorking(b)).toBeLessThanOrEqual(2_100);
  });

  it('is resumed with the same epoch by an owner that is killed and returns in time', async () => {
    const { cluster, a } = await started(mode);
    const epoch = cluster.recordOn(a)?.here?.epoch;
    a.crash(200);
    await cluster.run(4_000);
    expect([cluster.events, cluster.recordOn(a)?.here?.epoch]).toEqual([[`${A} acquired`], epoch]);
  });

  it('is not resumed by an owner that returns after a takeover', async () => {
    const { cluster, a } = await started(mode);
    a.crash(4_000);
    await cluster.run(7_000);
    expect(cluster.events).toEqual([`${B} acquired`, `${A} lost`, `${B} acquired`]);
    expect(cluster.working).toEqual([B]);
  });

  it('returns to the preferred candidate if it is not sticky', async () => {
    const { cluster, a, c } = await started({ ...mode, sticky: false });
    expect(await cluster.take(c)).toContain('is not sticky');
    a.losePower(4_000);
    await cluster.run(10_000);
    expect(cluster.events.slice(-2)).toEqual([`${B} handover`, `${A} acquired`]);
    expect(cluster.maxWorking).toBe(1);
  });

  it('is added, changed and removed by reloads without a handover', async () => {
    const { cluster, a } = await started({});
    for (const changes of [
      mode,
      { ...mode, leaseMs: 10_000 },
      { ...mode, leaseMs: 1_000 },
      HEARTBEATS,
      mode,
      {},
    ]) {
      for (const agent of cluster.stage.hosts) {
        cluster.configure(agent, changes);
        await cluster.run(700);
      }
      await cluster.run(5_000);
      const lease =
        'leaseMs' in changes ? { in_effect: true, length_ms: changes.leaseMs, holder: A } : undefined;
      expect(cluster.recordOn(a)?.lease).toEqual(lease && expect.objectContaining(lease));
    }
    expect(new Set(cluster.events)).toEqual(new Set([`${A} acquired`]));
  });

  it('is not in effect while a candidate has no lease, so a takeover waits for the grace period', async () => {
    const { cluster, a, b } = await started(mode, { c: {} });
    expect(cluster.recordOn(a)?.lease?.why).toBe(`it is not configured on ${C}`);
    a.losePower(FOREVER_MS);
    expect(await cluster.untilWorking(b)).toBeGreaterThan(9_000);
  });

  it('is handed over to a candidate without a lease that joins later and claims the duty', async () => {
    const { cluster, c } = await started(mode, { c: null });
    cluster.configure(c, {});
    await cluster.run(2_000);
    await cluster.take(c);
    await cluster.run(4_000);
    expect([cluster.events, cluster.maxWorking]).toEqual([[`${A} handover`, `${C} acquired`], 1]);
  });
});

describe('a lease with voters', () => {
  it.each([50, 1_000])(
    'is released in time by an isolated owner whose script takes %i ms',
    async (lostMs) => {
      const { cluster, a, c } = await started(VOTERS);
      // The owner learns how long its script takes from an earlier run.
      slowRelease(cluster, a, lostMs);
      await cluster.take(c);
      await cluster.untilWorking(c);
      await cluster.run(1_000);
      await cluster.take(a);
      await cluster.untilWorking(a);
      await cluster.run(500);
      cluster.isolate(a);
      await cluster.run(12_000);
      expect([cluster.events.slice(-2), cluster.maxWorking]).toEqual([[`${A} lost`, `${B} acquired`], 1]);
      expect(cluster.recordOn(a)?.here?.why).toBe('a majority of the voters does not answer');
      cluster.events = [];
      cluster.heal();
      await cluster.run(15_000);
      expect(cluster.events).toEqual([`${B} acquired`]);
    },
  );

  it('reports a script that runs past the end of the lease', async () => {
    const { cluster, a } = await started(VOTERS);
    slowRelease(cluster, a, 3_000);
    cluster.isolate(a);
    await cluster.run(1_600);
    expect(cluster.errors).toEqual([]);
    await cluster.run(500);
    expect(cluster.errors).toEqual([expect.stringContaining("the lease ended before the 'lost'")]);
  });

  it('stays with an owner that reaches the voters but not the next candidate', async () => {
    const { cluster, c } = await started(VOTERS, { c: null });
    cluster.stage.world.partition((from, to) => ![from.ip, to.ip].includes(c.machine.address.ip));
    await cluster.run(15_000);
    expect(cluster.events).toEqual([]);
  });

  it('is never owned by an agent that starts in isolation, even if it was the owner', async () => {
    const { cluster, a } = await started(VOTERS);
    a.losePower(0);
    cluster.isolate(a);
    await cluster.run(32_000);
    expect([cluster.events, cluster.working]).toEqual([[`${B} acquired`], [B]]);
    expect(await cluster.take(a)).toBe(`${A} cannot reach a majority of the voters`);
  });

  it('keeps a single owner in a partition before it takes effect', async () => {
    const { cluster, a } = await started(VOTERS, { c: {} });
    cluster.isolate(a);
    await cluster.run(20_000);
    expect([cluster.events, cluster.maxWorking]).toEqual([[`${A} lost`, `${B} acquired`], 1]);
  });

  it('leaves the duty with its earlier owner while most voters do not vote', async () => {
    const { cluster, a } = await started({}, { b: null, c: null });
    filterSent(a, LEASE_REQUEST_TOPIC, (to) => to === A);
    cluster.configure(a, VOTERS);
    await cluster.run(5_000);
    expect(cluster.events).toEqual([]);
    expect(cluster.recordOn(a)?.lease?.why).toBe('a majority of the voters has not granted it yet');
  });

  it('reports the holder and the voters that answer', async () => {
    const { cluster, a, b, c } = await started(VOTERS, { c: null });
    c.losePower(FOREVER_MS);
    await cluster.run(3_000);
    for (const agent of [a, b])
      expect(cluster.recordOn(agent)?.lease).toMatchObject({
        in_effect: true,
        holder: A,
        remaining_ms: expect.toSatisfy((ms) => ms > 1_500),
        voters: VOTERS.voters.map((node) => ({ node, state: node === C ? 'unreachable' : 'voting' })),
      });
  });
});

describe('a lease without voters', () => {
  it('has two owners in a partition, and the higher epoch repeats acquired after the other has released', async () => {
    const { cluster, a } = await started(HEARTBEATS);
    slowRelease(cluster, a, 1_000);
    cluster.isolate(a);
    await cluster.run(8_000);
    expect(cluster.working).toEqual([A, B].sort());
    cluster.heal();
    await cluster.runUntil(() => cluster.work.on(a) === undefined);
    expect(cluster.events).toEqual([`${B} acquired`, `${A} lost`]);
    await cluster.run(3_000);
    expect(cluster.events.slice(2)).toEqual([`${B} acquired`]);
  });

  it('is given up on the minority side if it has a quorum', async () => {
    const { cluster, a } = await started({ ...HEARTBEATS, quorum: '50%' });
    cluster.isolate(a);
    await cluster.run(10_000);
    expect(cluster.working).toEqual([B]);
  });

  it('keeps as many owners as its count', async () => {
    const { cluster, a } = await started({ ...HEARTBEATS, count: 2 });
    expect(cluster.working).toSatisfy((names) => names.length === 2 && names.includes(A));
    a.losePower(FOREVER_MS);
    await cluster.run(2_400);
    expect([cluster.working, cluster.maxWorking]).toEqual([[B, C].sort(), 2]);
  });

  it('sends a bounded number of heartbeats to many candidates', async () => {
    const cluster = new DutyCluster(31, 20);
    for (const host of cluster.stage.hosts) cluster.configure(host, HEARTBEATS);
    await cluster.start();
    await cluster.run(4_000);
    let heartbeats = 0;
    for (const host of cluster.stage.hosts) filterSent(host, SIGNAL_TOPIC, () => ++heartbeats > 0);
    cluster.events = [];
    await cluster.run(4_000);
    expect([cluster.events, cluster.working.length]).toEqual([[], 1]);
    expect(heartbeats / 4).toSatisfy((rate) => rate > 16 && rate <= 32);
  });

  it.each(['', '{}', '{"duty":"vip","kind":"owning","epoch":5,"validMs":1e15}'])(
    'counts and ignores the malformed message %j',
    async (text) => {
      const { cluster, a, b } = await started(HEARTBEATS);
      b.agent?.features.host.topics.datagrams(SIGNAL_TOPIC, RAW).send(A, bytesOfText(text));
      await cluster.run(100);
      expect(a.agent?.features.duties.counters().get('lease.malformed')).toBe(1);
    },
  );
});
