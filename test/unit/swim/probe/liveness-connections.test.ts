import { describe, expect, it, vi } from 'vitest';
import type { Millis } from '../../../../src/base/machine.ts';
import type { SwimConfig } from '../../../../src/swim/config.ts';
import type { StreamPing } from '../../../../src/swim/exchange/stream-roles.ts';
import type { StreamHandle } from '../../../../src/swim/exchange/streams.ts';
import { LivenessConnections } from '../../../../src/swim/probe/liveness-connections.ts';
import { NO_FAST_FAILURE } from '../../../support/machines/lone-swim.ts';
import { swimBench } from '../context.ts';
import { REEVE_VSN } from '../recording.ts';

/** A node whose peers are one Serf agent and `peers` reeve agents. */
function setup(peers = 1, config: Partial<SwimConfig> = {}) {
  const bench = swimBench(config);
  bench.add(peers, 'alive');
  for (const record of bench.context.members.values()) record.facts = { ...record.facts, vsn: REEVE_VSN };
  bench.set('serf', 'alive');
  const opened: { name: string; ping: StreamPing }[] = [];
  const [abandon, ended] = [vi.fn(), vi.fn()];
  const connections = new LivenessConnections(bench.context, {
    open: (_now, { name }, ping) => opened.push({ name, ping }),
    abandon,
    ended,
  });
  /** Returns the time from `start` until the next connection attempt. */
  const backoffAfter = (start: Millis): Millis => {
    const before = opened.length;
    for (let ms = 0; ms < 10_000; ms += 500) {
      connections.maintain(start + ms);
      if (opened.length > before) return ms;
    }
    return Infinity;
  };
  return { ...bench, connections, opened, abandon, ended, backoffAfter };
}

const closingAt = (now: Millis) => ({ hold: (closed) => closed(now) }) as StreamHandle;

describe('outbound liveness connections', () => {
  it('are opened to the first three successors, one connection at a time', () => {
    const { connections, opened, context, abandon } = setup(20);
    const counts = [0, 1_000, 2_000, 3_000].map((now) => {
      connections.maintain(now);
      return opened.length;
    });
    expect(counts).toEqual([1, 2, 3, 3]);
    expect(opened.map(({ name }) => name)).toEqual(context.rings.successors.slice(0, 3));
    expect(abandon).not.toHaveBeenCalled();
  });

  it('are not opened to Serf agents, or if fast failure detection is off', () => {
    expect(setup(0).backoffAfter(0)).toBe(Infinity);
    expect(setup(1, NO_FAST_FAILURE).backoffAfter(0)).toBe(Infinity);
  });

  it('are postponed until this node is no longer starved', () => {
    const { context, backoffAfter, opened } = setup();
    context.awareness.late(0, 5_000);
    expect(backoffAfter(0)).toBeGreaterThan(0);
    expect(opened).toHaveLength(1);
  });

  it.each([
    ['open', [[1]]],
    ['failed', []],
  ])('are released when the successor leaves (connection: %s)', (state, abandoned) => {
    const { connections, opened, set, abandon } = setup(20);
    connections.maintain(0);
    if (state === 'failed') opened[0]!.ping.failed?.(0, true);
    set(opened[0]!.name, 'left');
    connections.maintain(1_000);
    connections.maintain(2_000);
    expect(abandon.mock.calls).toEqual(abandoned);
  });

  it('are retried with a growing backoff, which only a lasting connection resets', () => {
    const { connections, opened, backoffAfter, ended } = setup();
    connections.maintain(0);
    opened[0]!.ping.failed?.(0, true);
    const first = backoffAfter(0);
    opened[1]!.ping.answered(10_000, closingAt(10_010));
    expect(backoffAfter(10_010)).toBeGreaterThan(first);
    opened[2]!.ping.answered(20_000, closingAt(30_000));
    expect(backoffAfter(30_000)).toBe(first);
    expect(ended.mock.calls).toEqual([[30_000, 'alive0']]);
  });
});

describe('an inbound TCP ping', () => {
  it('from a reeve agent is held, and its closure is reported only if the connection has reached its minimum lifetime', () => {
    const { connections, ended } = setup();
    for (const end of [5_010, 9_000]) expect(connections.pinged(5_000, closingAt(end), 'alive0')).toBe(true);
    expect(ended.mock.calls).toEqual([[9_000, 'alive0']]);
  });

  it.each([
    ['the sender is a Serf agent', 'serf', {}],
    ['the sender is unknown', 'unknown', {}],
    ["the sender has this node's name", 'a', {}],
    ['fast failure detection is off', 'alive0', NO_FAST_FAILURE],
  ])('is not held if %s', (_, name, config) => {
    const { connections, ended } = setup(1, config);
    expect([connections.pinged(0, closingAt(9_000), name), ended.mock.calls]).toEqual([false, []]);
  });
});
