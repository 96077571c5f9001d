import { describe, expect, it } from 'vitest';
import type { Host } from '../../agents/host.ts';
import type { DutyCluster, DutyConfig } from './cluster.ts';
import { A, B, C, started } from './started.ts';

const DRAIN = { on: true, reason: '', by: '', forMs: 0 };
/** The new process of each restart gets no CPU time for longer than a lease. */
const TAKEOVER_MS = 4_000;

/** Restarts the agent, and runs until its old process has exited. */
export async function restart(cluster: DutyCluster, host: Host): Promise<void> {
  const { agent } = host;
  host.restart(TAKEOVER_MS);
  await cluster.runUntil(() => agent?.process.hasEnded === true);
}

/** Defines the tests that hold with and without a lease, once for each of these modes. */
export function describeHandovers(modes: readonly (readonly [string, DutyConfig])[]): void {
  describe.each(modes)('a restart during a handover with %s', (_name, mode) => {
    it('waits for a running lost', async () => {
      const { cluster, a, c } = await started(mode);
      cluster.scriptMs = (_host, event) => (event === 'acquired' ? 20 : 8_000);
      await cluster.take(c);
      await cluster.runUntil(() => cluster.events.length > 0);
      await restart(cluster, a);
      await cluster.run(10_000);
      expect([cluster.events, cluster.maxWorking]).toEqual([[`${A} handover`, `${C} acquired`], 1]);
    });

    it('waits for a running acquired', async () => {
      const { cluster, c } = await started(mode);
      cluster.scriptMs = (_host, event) => (event === 'acquired' ? 8_000 : 20);
      await cluster.take(c);
      await cluster.untilWorking(c);
      c.restart();
      expect(await cluster.runUntil(() => c.agent?.running === undefined)).toBeGreaterThan(7_900);
    });

    it('runs a lost that takes too long again in the new process, before the successor acquires', async () => {
      const { cluster, a, c } = await started(mode);
      cluster.scriptMs = (_host, event) =>
        cluster.events.length === 0 && event === 'handover' ? Infinity : 3_000;
      await cluster.take(c);
      await cluster.runUntil(() => cluster.events.length > 0);
      await restart(cluster, a);
      await cluster.run(15_000);
      expect([cluster.events, cluster.maxWorking]).toEqual([
        [`${A} handover`, `${A} handover`, `${C} acquired`],
        1,
      ]);
      expect(cluster.errors).toEqual([expect.stringContaining('the restart interrupts its script')]);
    });

    it('leaves a handover that begins while the old process stops to the new process', async () => {
      const { cluster, a } = await started(mode);
      const { agent } = a;
      cluster.scriptMs = () => 3_000;
      a.restart(TAKEOVER_MS);
      const stopHandlers = async (): Promise<void> => {
        await agent?.call('maint-set', DRAIN);
        await agent?.call('duties', {});
      };
      Object.assign(agent?.features.runner ?? {}, { stop: stopHandlers });
      await cluster.runUntil(() => agent?.process.hasEnded === true);
      await cluster.run(15_000);
      expect([cluster.events, cluster.maxWorking]).toEqual([[`${A} handover`, `${B} acquired`], 1]);
    });

    it('completes a move to the restarting member', async () => {
      const { cluster, c } = await started(mode);
      cluster.scriptMs = (_host, event) => (event === 'acquired' ? 20 : 2_000);
      await cluster.take(c);
      await restart(cluster, c);
      await cluster.run(15_000);
      expect([cluster.working, cluster.maxWorking]).toEqual([[C], 1]);
      expect(new Set(cluster.events)).toEqual(new Set([`${A} handover`, `${C} acquired`]));
    });
  });

  describe.each(modes)('a configuration that drops a duty with %s', (_name, mode) => {
    it('makes a restart run lost before the successor acquires', async () => {
      const { cluster, a } = await started(mode);
      cluster.scriptMs = () => 3_000;
      a.config['duties'] = {};
      await restart(cluster, a);
      await cluster.run(15_000);
      expect([cluster.events, cluster.maxWorking]).toEqual([[`${A} handover`, `${B} acquired`], 1]);
      expect(cluster.errors).toEqual([]);
    });

    it('cancels a restart that would interrupt lost, and the agent offers the duty again', async () => {
      const { cluster, a } = await started(mode, { b: null, c: null });
      const { agent } = a;
      cluster.scriptMs = (_host, event) => (event === 'acquired' ? 20 : 40_000);
      a.config['duties'] = {};
      a.restart();
      await cluster.run(60_000);
      expect([cluster.events, agent?.isAwake]).toEqual([[`${A} handover`, `${A} acquired`], true]);
    });

    it('is logged once if the owner has crashed', async () => {
      const { cluster, a } = await started(mode);
      a.config['duties'] = {};
      for (let crashes = 0; crashes < 2; crashes += 1) {
        a.crash(1_000);
        await cluster.run(10_000);
      }
      expect(cluster.errors).toEqual([expect.stringContaining('the previous process did not release it')]);
    });
  });

  describe.each(modes)('a script that hangs, with %s,', (_name, mode) => {
    const cases: readonly [string, string, (cluster: DutyCluster, a: Host, b: Host) => unknown, string][] = [
      ['lost after maintenance', 'handover', (_cluster, a) => a.call('maint-set', DRAIN), A],
      ['acquired after a move', 'acquired', (cluster, _a, b) => cluster.take(b), B],
      [
        'lost after a reload has removed the duty',
        'handover',
        (_cluster, a) => {
          a.config['duties'] = {};
          a.reload();
        },
        A,
      ],
    ];
    it.each(cases)('is reported on every member: %s', async (_what, hanging, cause, stuckOn) => {
      const { cluster, a, b } = await started(mode, { c: null });
      cluster.scriptMs = (_host, event) => (event === hanging ? 30_000 : 20);
      void cause(cluster, a, b);
      await cluster.run(15_000);
      for (const host of cluster.stage.hosts) {
        expect(cluster.recordOn(host)?.acting).toEqual([]);
        expect(host.agent?.problems().map(({ text }) => text)).toContainEqual(
          expect.stringContaining(`duty 'vip' is stuck on ${stuckOn}`),
        );
      }
      await cluster.run(20_000);
      for (const host of cluster.stage.hosts)
        expect(cluster.recordOn(host)).toMatchObject({ acting: [B], problems: [] });
    });
  });

  it.each(modes)('a drain at shutdown ends after the duty has moved, with %s', async (_name, mode) => {
    const { cluster, a } = await started(mode);
    cluster.scriptMs = () => 1_000;
    let isComplete = false;
    void a.call('maint-shutdown', {}).then((result) => ({ isComplete } = result));
    await cluster.runUntil(() => isComplete);
    expect([cluster.events, cluster.working]).toEqual([[`${A} handover`, `${B} acquired`], [B]]);
  });
}
