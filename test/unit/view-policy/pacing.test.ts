import { describe, expect, it } from 'vitest';
import type { FlapConfig } from '../../../src/view-policy/config.ts';
import { Debounce } from '../../../src/view-policy/debounce.ts';
import { FlapDamping } from '../../../src/view-policy/flaps.ts';
import { splayOf } from '../../../src/view-policy/update-scheduler.ts';

describe('debounce', () => {
  const wait = { minMs: 100, maxMs: 250 };

  it('is due after a quiet time, and at the latest a while after the first change', () => {
    const debounce = new Debounce();
    expect(debounce.due(wait)).toBe(Number.POSITIVE_INFINITY);
    debounce.touch(0);
    expect(debounce.due(wait)).toBe(100);
    debounce.touch(90);
    debounce.touch(180);
    expect(debounce.due(wait)).toBe(250);
    debounce.clear();
    expect(debounce.due(wait)).toBe(Number.POSITIVE_INFINITY);
  });

  it('waits at least the quiet time even when the maximum wait is shorter', () => {
    const debounce = new Debounce();
    debounce.touch(0);
    expect(debounce.due({ minMs: 100, maxMs: 10 })).toBe(100);
  });
});

describe('splay', () => {
  it('is the same every time, differs by node and name, and stays below its bound', () => {
    const of = (node: string, name: string) => splayOf(node, name, 10_000);
    expect(of('web-1', 'lb')).toBe(of('web-1', 'lb'));
    expect(
      new Set([of('web-1', 'lb'), of('web-2', 'lb'), of('web-1', 'hosts'), of('web-1l', 'b')]).size,
    ).toBe(4);
    expect(splayOf('web-1', 'lb', 0)).toBe(0);
  });

  it('spreads a fleet evenly: each tenth of the time has its share', () => {
    const tenths = Array.from({ length: 10 }, () => 0);
    for (let at = 0; at < 1_000; at += 1) {
      const tenth = Math.floor(splayOf(`node-${at}`, 'lb', 10_000) / 1_000);
      tenths[tenth] = (tenths[tenth] ?? 0) + 1;
    }
    for (const count of tenths) expect(count).toBeGreaterThan(60);
    for (const count of tenths) expect(count).toBeLessThan(140);
  });
});

describe('flap damping', () => {
  const config: FlapConfig = { threshold: 3, halfLifeMs: 1_000, holdMs: 10_000 };
  const here = (place = 'x') => new Map([['n', place]]);
  const gone = new Map<string, string>();

  /** Comes, then goes and comes back `times` times, 10 ms each. */
  function flap(times: number): FlapDamping {
    const flaps = new FlapDamping();
    flaps.observe(0, here(), config);
    for (let at = 0; at < times; at += 1) {
      flaps.observe(at * 20 + 10, gone, config);
      flaps.observe(at * 20 + 20, here(), config);
    }
    return flaps;
  }

  it('lets a node come back a few times', () => {
    expect(flap(3).observe(70, here(), config).size).toBe(0);
  });

  it('suppresses a node that returns too often, until its penalty has halved', () => {
    const flaps = flap(4);
    expect([...flaps.observe(81, here(), config)]).toEqual(['n']);
    const next = flaps.nextDeadline(config);
    expect([...flaps.observe(next - 1, here(), config)]).toEqual(['n']);
    expect([...flaps.observe(next, here(), config)]).toEqual([]);
    expect(flaps.nextDeadline(config)).toBe(Number.POSITIVE_INFINITY);
  });

  it('suppresses no node for longer than the hold time', () => {
    const short = { ...config, holdMs: 50 };
    const flaps = flap(8);
    expect([...flaps.observe(200, here(), short)]).toEqual(['n'].filter(() => 160 + 50 > 200));
    expect([...flaps.observe(210, here(), short)]).toEqual([]);
  });

  it('counts an address change as a return', () => {
    const flaps = new FlapDamping();
    for (let at = 0; at < 5; at += 1) flaps.observe(at, here(`place ${at}`), config);
    expect([...flaps.observe(5, here('place 4'), config)]).toEqual(['n']);
  });

  it('remembers the remaining penalty of a node that was away for one half-life', () => {
    const flaps = flap(8);
    for (const now of [200, 1_200]) flaps.observe(now, gone, config);
    expect([...flaps.observe(1_210, here(), config)]).toEqual(['n']);
  });

  it('decays over time, so slow flapping never counts', () => {
    const flaps = new FlapDamping();
    for (let at = 0; at < 50; at += 1) {
      flaps.observe(at * 10_000, here(), config);
      flaps.observe(at * 10_000 + 5_000, gone, config);
    }
    expect(flaps.observe(500_000, here(), config).size).toBe(0);
  });
});
