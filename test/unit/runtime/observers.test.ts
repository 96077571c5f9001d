import { describe, expect, it } from 'vitest';
import { Counters } from '../../../src/base/counters.ts';
import type { TraceRecord } from '../../../src/base/trace.ts';
import { isolateObservers } from '../../../src/runtime/observers.ts';

const RECORD: TraceRecord = { level: 'INFO', source: 'serf', message: 'something' };

function fails(): never {
  throw new Error('disk full');
}

describe('isolateObservers', () => {
  it('keeps a failing observer from stopping the state machine, counts failures, and logs the first of each', () => {
    const logged: (string | undefined)[] = [];
    const counters = new Counters();
    const { metrics, onFinding } = isolateObservers(
      {
        trace: { note: ({ text }) => logged.push(text) },
        metrics: { count: fails, sample: fails, gauge: fails, timed: fails },
        onFinding: fails,
      },
      counters,
      () => 0,
    );
    metrics?.count('serf.events', 1);
    metrics?.gauge('serf.members', 1);
    metrics?.timed('memberlist.gossip', () => {});
    onFinding?.({ type: 'stalled', lateMs: 1 });
    expect(counters.values).toEqual(
      new Map([
        ['onlooker-failed:metrics', 3],
        ['onlooker-failed:history', 1],
      ]),
    );
    expect(logged).toEqual([
      'Failed to report activity to the metrics: disk full',
      'Failed to report activity to the history: disk full',
    ]);
  });

  it('only counts the failure when the logger itself fails', () => {
    const counters = new Counters();
    isolateObservers({ trace: { note: fails } }, counters, () => 0).trace?.note(RECORD);
    expect(counters.get('onlooker-failed:log')).toBe(1);
  });

  it('rethrows the error of timed work, and records the duration of work that succeeds', () => {
    const samples: [string, number][] = [];
    let now = 0;
    const hub = {
      count: fails,
      gauge: fails,
      timed: fails,
      sample: (name: string, value: number) => samples.push([name, value]),
    };
    const { metrics } = isolateObservers({ metrics: hub }, new Counters(), () => now);
    metrics?.timed('memberlist.gossip', () => {
      now += 3;
    });
    expect(samples).toEqual([['memberlist.gossip', 3]]);
    expect(() => metrics?.timed('memberlist.gossip', fails)).toThrow('disk full');
  });
});
