import { describe, expect, it } from 'vitest';
import { cells } from '../../../../src/cli/style.ts';
import type { Plan } from '../../../../src/sim/plan/plan.ts';
import { readScenario } from '../../../../src/sim/plan/read-scenario.ts';
import { resultsPage, resultsPicture } from '../../../../src/sim/report/page.ts';
import { resultsOf } from '../../../../src/sim/report/results.ts';
import { resultsText } from '../../../../src/sim/report/text.ts';
import { Simulation } from '../../../../src/sim/run/simulation.ts';
import { hasConverged } from '../../../sim/converged.ts';

const plain = (text: string): string => text;
const PAINT = { bold: plain, dim: plain, red: plain, green: plain, yellow: plain };

function rehearsed(steps: readonly unknown[], facts: Partial<Plan> = {}): Simulation {
  const rehearsal = new Simulation({
    seed: 5,
    nodes: 12,
    config: { profile: 'local' },
    conditions: {},
    steps: readScenario({ steps }).steps ?? [],
    ...facts,
  });
  while (rehearsal.advance());
  return rehearsal;
}

describe('a simulation', () => {
  it('deaths, leaves, joins and events are followed to the last member', () => {
    const rehearsal = rehearsed([
      { at: '1s', event: 3, every: '100ms' },
      { at: '5s', kill: ['n3', 'n7'] },
      { at: '30s', leave: ['n5'] },
      { at: '35s', join: 2 },
    ]);
    const results = resultsOf(rehearsal, true);
    expect(results.converged).toBe(true);
    expect(hasConverged(rehearsal.cluster)).toBe(true);
    expect(results.nodes_at_end).toBe(11);
    expect(results.detection).toMatchObject({ count: 2, unknown_to_some: 0, each: { count: 2 * 10 } });
    expect(results.detection.first.p50_ms).toBeGreaterThan(0);
    expect(results.leaves).toMatchObject({ count: 1, unknown_to_some: 0 });
    expect(results.joins).toMatchObject({ count: 2, unknown_to_some: 0 });
    expect(results.user_events).toMatchObject({ sent: 3, missed: 0 });
    expect(results.false_positives.quiet.announcements).toBe(0);
    expect(results.steps.map(({ text }) => text)).toEqual([
      '3 user events, 100ms apart',
      'kill n3, n7',
      'n5 leaves',
      'n13, n14 join',
    ]);
  });

  it('a leave that some node sees as a failure is reported as such', () => {
    const rehearsal = rehearsed([{ at: '5s', leave: ['n4'] }]);
    const [leaver, other] = ['n4', 'n6'].map((name) =>
      rehearsal.cluster.nodes.find((node) => node.name === name),
    );
    if (leaver === undefined || other === undefined) throw new Error('no such nodes');
    rehearsal.observer.falsePositives.announced(other, leaver, rehearsal.now);
    const results = resultsOf(rehearsal, true);
    const { called_failed: called } = results.leaves;
    expect([called.announcements >= 1, called.members]).toEqual([true, 1]);
    expect(results.false_positives.quiet.announcements).toBe(0);
    expect(resultsText(results, PAINT).join('\n')).toMatch(
      /1 member that left was declared failed \d+ times?: the leave arrived late/,
    );
    expect(resultsPage(rehearsal, results, '')).toContain('1 member that left was declared failed');
  });

  it('its tracked membership views match what every node reports', () => {
    const rehearsal = rehearsed(
      [
        { at: '1s', partition: 4, name: 'half' },
        { at: '3s', kill: 2 },
      ],
      {
        durationMs: 20_000,
      },
    );
    const { nodes, running } = rehearsal.cluster;
    for (const node of running) {
      const { views: beliefs } = rehearsal.observer;
      const index = rehearsal.observer.indexOf(node);
      const believed = nodes.filter((other) => beliefs.seesAlive(index, rehearsal.observer.indexOf(other)));
      expect(believed.map(({ name }) => name).sort()).toEqual(node.alive());
    }
    expect(resultsOf(rehearsal, true).converged).toBe(false);
  });

  it('false positives are classified by whether the member was unreachable', () => {
    const rehearsal = rehearsed([{ at: '2s', pause: ['n2'], for: '20s' }]);
    const { false_positives: alarms } = resultsOf(rehearsal, true);
    expect(alarms.unreachable.announcements).toBeGreaterThan(0);
    expect(alarms.paused_or_healed).toEqual(alarms.unreachable);
    expect(alarms.quiet.announcements).toBe(0);
  });

  it('reports how soon each side of a partition detects the other, and not as false positives', () => {
    const rehearsal = rehearsed([{ at: '2s', partition: 3, for: '90s' }]);
    const results = resultsOf(rehearsal, true);
    const { isolated, others } = results.partitions;
    expect(isolated).toMatchObject({ count: 3, unknown_to_some: 0, each: { count: 3 * 9 } });
    expect(others).toMatchObject({ count: 9, unknown_to_some: 0, each: { count: 9 * 3 } });
    expect(results.false_positives.paused_or_healed.announcements).toBe(0);
    expect(results.false_positives.unreachable.announcements).toBe(2 * 3 * 9);
    const text = resultsText(results, PAINT).join('\n');
    expect(text).toMatch(/isolated node detected, by all +3 +[\d.]+ s/);
    expect(text).not.toMatch(/ 54 +12/);
    expect(resultsPage(rehearsal, results, '')).toContain('isolated node detected, by all');
  });

  it('does not wait for a node that dies during a partition', () => {
    const steps = [
      { at: '2s', partition: ['n2'], for: '60s' },
      { at: '2.1s', kill: ['n5'] },
    ];
    const { isolated } = resultsOf(rehearsed(steps), true).partitions;
    expect(isolated).toMatchObject({ count: 1, unknown_to_some: 0, each: { count: 10 } });
  });

  it('says so if a partition heals before it is detected', () => {
    const results = resultsOf(rehearsed([{ at: '2s', partition: 3, for: '100ms' }]), true);
    expect(resultsText(results, PAINT).join(' ')).toContain('3 of 3 isolated nodes were not detected');
  });

  it('observes a cluster without faults for minutes, unless the plan has a duration', () => {
    const steps = [{ at: '1s', event: 1 }];
    expect(resultsOf(rehearsed(steps), true).duration_ms).toBeGreaterThanOrEqual(180_000);
    expect(resultsOf(rehearsed(steps, { durationMs: 5_000 }), true).duration_ms).toBe(5_000);
  });

  it('the same plan gives the same results, and another seed others', () => {
    const steps = [{ at: '1s', kill: 2 }];
    const conditions = { loss: 0.1, jitterMs: 5 };
    const once = resultsOf(rehearsed(steps, { conditions }), true);
    expect(resultsOf(rehearsed(steps, { conditions }), true)).toEqual(once);
    expect(resultsOf(rehearsed(steps, { conditions, seed: 6 }), true).trace_hash).not.toBe(once.trace_hash);
  });

  it('the text fits 80 columns, and the page loads nothing and names no script', () => {
    const rehearsal = rehearsed(
      [
        { at: '1s', weather: { loss: '20%', jitter: '10ms', stream_cut: 0.2, tail: '30ms' }, for: '5s' },
        { at: '2s', kill: ['n3', 'n7', 'n8', 'n9'] },
        { at: '3s', event: 2 },
      ],
      {
        conditions: {
          latencyMs: 1.25,
          jitterMs: 12.5,
          tailMs: 3,
          loss: 0.123,
          duplicate: 0.01,
          corrupt: 0.01,
          mtuBytes: 1400,
        },
      },
    );
    const results = resultsOf(rehearsal, true);
    const lines = resultsText(results, PAINT);
    expect(lines.filter((line) => cells(line) > 80)).toEqual([]);
    const page = resultsPage(rehearsal, results, 'reeve sim <x>');
    expect(page).toContain('reeve sim &lt;x&gt;');
    expect(page).not.toMatch(/<script|<link|@import|url\(|src=|href=/);
    expect(page.match(/<svg /g)).toHaveLength(4);
    const picture = resultsPicture(rehearsal, results, 'reeve sim <x>');
    expect(picture).toMatch(/^<svg xmlns/);
    expect(picture).toContain('reeve sim &lt;x&gt;');
    expect(picture.match(/<svg /g)).toHaveLength(5);
    expect(picture.match(/<\/svg>/g)).toHaveLength(5);
  });
});
