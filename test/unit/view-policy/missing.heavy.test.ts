import { describe, expect, it, vi } from 'vitest';
import type { GuardConfig } from '../../../src/view-policy/config.ts';
import type { ClusterFacts, SchedulerOptions } from '../../../src/view-policy/types.ts';
import { reachabilitySweep } from '../../support/member.ts';
import { ALIVE_ONLY } from './samples.ts';
import { MINUTE, SECOND, Watch } from './watch.ts';

const HALF = { maxRemoved: { share: 0.5 }, requireQuorum: 0.5, holdWhenIsolated: true };

/** A balancer with `size` servers, of which w0 fails. */
function crash(size: number, guards: Partial<GuardConfig> = HALF, options: Partial<SchedulerOptions> = {}) {
  const all = Array.from({ length: size }, (_, index) => `w${index}`).join(' ');
  const wait = { minMs: SECOND, maxMs: 10 * SECOND, removalMs: 100 };
  const watch = new Watch(guards, undefined, { wait, ...options }).sees(all, MINUTE);
  const network = { pings: 0, cutOff: 0, unread: [] as (() => void)[] };
  const reachability = reachabilitySweep((name, answered) => {
    network.pings += 1;
    if (Number(name.slice(1)) < network.cutOff) network.unread.push(answered);
    else answered();
  });
  const isListedAfter = (ms: number, more: Partial<ClusterFacts> = {}): boolean =>
    watch.sees(`-${all}`, ms, { reachability, ...more }).file.startsWith('w0 ');
  return { watch, network, isListedAfter };
}

describe('the pings before a removal', () => {
  it.each([40, 400])('go to about 20 of %i members, once', (size) => {
    const { network, isListedAfter } = crash(size);
    expect([200, 10 * SECOND, SECOND].map((ms) => isListedAfter(ms))).toEqual([false, false, false]);
    expect(network.pings).toBeLessThanOrEqual(21);
  });

  it('are not repeated during a hold', () => {
    const { network, isListedAfter } = crash(100, { maxRemoved: { count: 0 } });
    expect([isListedAfter(MINUTE), network.pings]).toEqual([true, 20]);
  });

  it.each([
    [400, 201, { maxRemoved: { share: 0.5 } }],
    [400, 3, { maxRemoved: { count: 2 } }],
    [400, 41, { requireQuorum: 0.9 }],
    [600, 600, { holdWhenIsolated: true }],
  ])('of %i members, find the %i that are just too many for %j', (size, cutOff, guards) => {
    const over = crash(size, guards);
    over.network.cutOff = cutOff;
    expect([over.isListedAfter(6 * SECOND), over.watch.held === '']).toEqual([true, false]);
    const within = crash(size, guards);
    within.network.cutOff = cutOff - 1;
    expect(within.isListedAfter(6 * SECOND)).toBe(false);
  });

  it('reach every server of a small pool in a large cluster', () => {
    const filter = { ...ALIVE_ONLY, name: (name: string) => /^w[0-3]$/.test(name) };
    const { watch, network, isListedAfter } = crash(400, HALF, { filter });
    network.cutOff = 3;
    expect([isListedAfter(5 * SECOND), watch.held]).toEqual([true, 'max_removed']);
  });

  it('do not count as missed while the agent is still reading acks', () => {
    const { watch, network, isListedAfter } = crash(10);
    network.cutOff = 10;
    isListedAfter(400);
    for (const answered of network.unread) {
      answered();
      isListedAfter(400);
    }
    expect([isListedAfter(0), network.pings, watch.subject.counters.has('held')]).toEqual([false, 9, false]);
  });
});

describe('a hold because of an outage', () => {
  it.each([
    [2 * SECOND, false],
    [8 * SECOND, true],
  ])('of %i ms requests a push/pull (and then waits for wait.max: %s)', (outageMs, isWaiting) => {
    const { network, isListedAfter } = crash(10);
    const requestSync = vi.fn();
    network.cutOff = 10;
    isListedAfter(outageMs, { requestSync });
    expect(requestSync).not.toHaveBeenCalled();
    network.cutOff = 0;
    expect(isListedAfter(1_500, { requestSync })).toBe(true);
    expect(requestSync).toHaveBeenCalledOnce();
    expect(isListedAfter(1_400, { exchanges: 2 })).toBe(isWaiting);
    expect(isListedAfter(10 * SECOND, { exchanges: 2 })).toBe(false);
  });
});
