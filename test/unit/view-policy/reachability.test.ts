import { describe, expect, it } from 'vitest';
import { ReachabilitySweep } from '../../../src/view-policy/reachability.ts';
import { members } from './samples.ts';

describe('a reachability sweep', () => {
  const names = members('a b me -failed =left');

  it('detects members that miss three pings in a row, and members that return', () => {
    const away = new Set(['b']);
    const answers: (() => void)[] = [];
    const call = new ReachabilitySweep((name, answered) => {
      if (away.has(name)) answers.push(answered);
      else answered();
    });
    const callAt = (now: number): unknown => [...call.sweep(now, 'me', names)];
    expect([0, 500, 700, 1_000].map(callAt)).toEqual([[], [], [], []]);
    expect(answers.length).toBe(3);
    expect(callAt(1_500)).toEqual(['b']);
    // An answer that took its time is one.
    answers[0]?.();
    expect(callAt(2_000)).toEqual([]);
  });

  it('skips members that are known to be up but not to respond to this node', () => {
    const called: string[] = [];
    const call = new ReachabilitySweep(
      (name) => called.push(name),
      () => new Set(['a']),
    );
    call.sweep(0, 'me', names);
    expect(called).toEqual(['b']);
  });

  it('estimates how much of a large cluster is missing, regardless of member names', () => {
    const many = members(Array.from({ length: 2_000 }, (_, at) => `n${10_000 + at}`).join(' '));
    const pinged = new Set<string>();
    const call = new ReachabilitySweep((name, answered) => {
      pinged.add(name);
      if (name >= 'n11900') answered();
    });
    for (const now of [0, 500, 1_000]) call.sweep(now, 'n11999', many);
    expect(call.sweep(1_500, 'n11999', many).size).toBeGreaterThan(1_800);
    expect(pinged.size).toBe(500);
  });

  it('forgets results for members that were not pinged for a long time', () => {
    const call = new ReachabilitySweep(() => undefined);
    for (const now of [0, 500, 1_000]) call.sweep(now, 'me', names);
    expect(call.sweep(60_000, 'me', names).size).toBe(0);
  });
});
