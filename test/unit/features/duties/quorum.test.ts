import { describe, expect, it } from 'vitest';
import { reachabilitySweep } from '../../../support/member.ts';
import { host, rule, Subject } from './samples.ts';

const SECOND = 1_000;

describe('a duty with a quorum', () => {
  it('triggers reachability sweeps only while a member is missing, and only on the owner or its successor', () => {
    const calls = (quorum: number, more: object = {}) => {
      const pinged = new Set<string>();
      const me = new Subject([host('a', { duties: '' }), host('b', { duties: '' })], {
        rules: [rule({ quorum })],
      });
      me.sight = { reachability: reachabilitySweep((name) => pinged.add(name)), ...more };
      me.run(20 * SECOND);
      return [...pinged];
    };
    expect(calls(0.5)).toEqual([]);
    expect(calls(0.5, { suspects: new Set(['a']) })).toEqual(['a', 'b']);
    expect(calls(0, { suspects: new Set(['a']) })).toEqual([]);
  });

  it('is released when too few members respond, before any is marked failed', () => {
    const others = ['a', 'b', 'c', 'd'].map((name) => host(name, { duties: '' }));
    const me = new Subject(others, { rules: [rule({ quorum: 0.5 })] });
    expect(me.run(20 * SECOND).phase).toBe('owning');
    me.sight = {
      suspects: new Set(['a']),
      reachability: reachabilitySweep((name, answered) => {
        if (name === 'd') answered();
      }),
    };
    expect(me.run(5 * SECOND).phase).toBe('free');
    expect(me.why).toBe('2 of the 5 members seen recently are reachable: no quorum');
  });
});
