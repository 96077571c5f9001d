import { describe, expect, it } from 'vitest';
import type { GuardState } from '../../../src/view-policy/types.ts';
import { reachabilitySweep } from '../../support/member.ts';
import { member, members } from './samples.ts';
import { failed, MINUTE, SECOND, TEN, Watch } from './watch.ts';

/** What an agent does over minutes and hours of trouble, with the waits of a real one. */

const suspects = (text: string): ReadonlySet<string> => new Set(text.split(' '));

describe('a partitioned load balancer', () => {
  it('holds from the first failure because it receives no traffic, and writes nothing when all members return', () => {
    const watch = new Watch({ holdWhenIsolated: true });
    watch.sees(TEN, MINUTE);
    // Members fail over a minute, as suspicions run out.
    for (let count = 1; count <= 10; count += 1)
      watch.sees(failed(count), 6 * SECOND, { silent: count < 10 });
    expect(watch.held).toBe('allow_empty hold_when_isolated');
    watch.sees(failed(10), 3 * 60 * MINUTE);
    // They return one by one, some of them slowly.
    for (let count = 9; count >= 0; count -= 1) watch.sees(failed(count), 5 * SECOND, { exchanges: 2 });
    watch.sees(TEN, MINUTE, { exchanges: 2 });
    expect([watch.held, watch.file]).toEqual(['', TEN]);
    expect(new Set(watch.written)).toEqual(new Set([TEN]));
  });

  it('removes members that are really gone after a completed push/pull and a stable period', () => {
    const watch = new Watch({ holdWhenIsolated: true });
    watch
      .sees(TEN, MINUTE)
      .sees(failed(10), MINUTE)
      .sees(failed(4), 5 * MINUTE);
    expect([watch.held, watch.file]).toEqual(['hold_when_isolated', TEN]);
    watch.sees(failed(4), 9 * SECOND, { exchanges: 2 });
    expect(watch.file).toBe(TEN);
    watch.sees(failed(1), 9 * SECOND, { exchanges: 2 });
    expect(watch.held).toBe('hold_when_isolated');
    watch.sees(failed(1), 2 * SECOND, { exchanges: 2 });
    expect([watch.held, watch.file]).toEqual(['', 'w1 w2 w3 w4 w5 w6 w7 w8 w9']);
  });

  it('does not wait indefinitely for a cluster that never settles', () => {
    const watch = new Watch({ maxRemoved: { count: 3 } });
    watch.sees(TEN, MINUTE).sees(failed(5), MINUTE);
    expect(watch.held).toBe('max_removed');
    for (let turn = 0; turn < 13; turn += 1) {
      watch.sees(failed(turn % 2 === 0 ? 2 : 1), 5 * SECOND);
    }
    expect(watch.file).not.toBe(TEN);
    expect(watch.written.some((text) => text.split(' ').length < 8)).toBe(false);
  });

  it('does not hold when no member was lost', () => {
    const watch = new Watch({ holdWhenIsolated: true });
    watch.sees(TEN, MINUTE);
    watch.subject.reload();
    watch.sees(TEN, MINUTE, { silent: true });
    expect([watch.held, watch.written]).toEqual(['', [TEN, TEN]]);
  });

  it('continues alone when no other member is left to wait for', () => {
    const watch = new Watch({ requireQuorum: 0.5, allowEmpty: true });
    watch.sees('w0 w1', MINUTE).sees('-w0 -w1', MINUTE);
    expect(watch.held).toBe('require_quorum');
    watch.sees('=w0 =w1', MINUTE);
    expect([watch.held, watch.file]).toEqual(['', '']);
  });
});

describe('a partition that leaves some peers reachable', () => {
  it('holds before the first removal, because the members on the other side are suspected together', () => {
    const watch = new Watch({ requireQuorum: 0.5, maxRemoved: { share: 0.5 } });
    watch.sees(TEN, MINUTE);
    watch.sees(failed(1), 6 * SECOND, { suspects: suspects('w1 w2 w3 w4 w5') });
    expect(watch.held).toBe('max_removed require_quorum');
    watch.sees(failed(7), 30 * MINUTE);
    watch.sees(TEN, MINUTE, { exchanges: 9 });
    expect(new Set(watch.written)).toEqual(new Set([TEN]));
  });

  it('holds before the first removal even when no member is suspected yet, because of the reachability sweep', () => {
    const rollCalls = (away: string) => ({
      reachability: reachabilitySweep((name, answered) => {
        if (!away.includes(name)) answered();
      }),
    });
    const watch = new Watch({ requireQuorum: 0.5, maxRemoved: { share: 0.5 } });
    watch.sees(TEN, MINUTE).sees(failed(1), MINUTE, rollCalls('w1 w2 w3 w4 w5'));
    expect([watch.held, watch.file]).toEqual(['max_removed require_quorum', TEN]);

    // Where all answer nothing is waited for, and who stays silent and is still heard by others counts for a minute.
    const alone = new Watch({ maxRemoved: { count: 2 } });
    alone.sees(TEN, MINUTE).sees(failed(1), 1_000);
    expect(alone.file).toBe('w1 w2 w3 w4 w5 w6 w7 w8 w9');
    const blind = new Watch({ maxRemoved: { count: 2 } });
    blind.sees(TEN, MINUTE).sees(failed(1), 50 * SECOND, rollCalls('w1 w2'));
    expect([blind.held, blind.file]).toEqual(['max_removed', TEN]);
    blind.sees(failed(1), 30 * SECOND, rollCalls('w1 w2'));
    expect([blind.held, blind.file]).toEqual(['', 'w1 w2 w3 w4 w5 w6 w7 w8 w9']);
  });

  it('does not toggle the hold while the partition lasts', () => {
    const watch = new Watch({ maxRemoved: { count: 2 } });
    watch.sees(TEN, MINUTE);
    for (let count = 3; count <= 8; count += 1) watch.sees(failed(count), 1_500);
    expect(watch.subject.counters.get('held')).toBe(1);
  });
});

describe('a restarted balancer', () => {
  const guards = { maxRemoved: { share: 0.5 }, requireQuorum: 0.5, holdWhenIsolated: true };
  const memory = (): GuardState => {
    const watch = new Watch(guards);
    watch.sees(TEN, MINUTE);
    return watch.subject.savedState() as GuardState;
  };

  it('leaves the file unchanged when it reaches no member, even after its settle time', () => {
    const watch = new Watch({ settleMs: 30 * SECOND, holdWhenIsolated: true });
    watch.sees('', 60 * MINUTE, { exchanges: 0 });
    expect([watch.written, watch.held]).toEqual([[], 'allow_empty hold_when_isolated']);
  });

  it('compares with the members of the previous run when it reaches only part of the cluster', () => {
    const alone = new Watch(guards).sees('w0 w1', MINUTE);
    expect(alone.file).toBe('w0 w1');
    const watch = new Watch(guards, memory());
    watch.sees('w0 w1', 30 * MINUTE);
    expect([new Set(watch.written), watch.held]).toEqual([new Set([TEN]), 'max_removed require_quorum']);
    watch.sees(TEN, MINUTE, { exchanges: 2 });
    expect([watch.file, watch.held]).toEqual([TEN, '']);
  });

  it('waits after a full cluster restart until enough members are back, and then for the rest', () => {
    const watch = new Watch(guards, memory());
    const names = TEN.split(' ');
    for (let count = 1; count <= 10; count += 1) {
      watch.sees(names.slice(0, count).join(' '), 4 * SECOND, { exchanges: count });
    }
    watch.sees(TEN, MINUTE, { exchanges: 11 });
    expect(new Set(watch.written)).toEqual(new Set([TEN]));
  });

  it('holds only to settle, and proceeds as soon as no member is missing', () => {
    const watch = new Watch(guards, memory());
    watch.sees('', 2 * SECOND, { exchanges: 0 });
    expect([watch.held, watch.subject.status.kept]).toEqual(['settle', []]);
    watch.sees(TEN, SECOND);
    expect([watch.file, watch.held]).toEqual([TEN, '']);
  });

  it('remembers the members it removed once it may proceed', () => {
    const watch = new Watch({ maxRemoved: { count: 4 } }, memory());
    watch.sees('w0 w1 w2 w3 w4 w5 w6', 10 * SECOND);
    expect(watch.file).toBe('w0 w1 w2 w3 w4 w5 w6');
    watch.sees('w0 w1 w2 w3 w4', MINUTE);
    expect(watch.held).toBe('max_removed');
  });

  it('does not compare with state that is older than the memory window', () => {
    const old = { ...memory(), agoMs: 71 * MINUTE };
    const watch = new Watch(guards, old).sees('w0 w1', MINUTE);
    expect(watch.file).toBe('w0 w1');
  });

  it('has no state to save for the next run before it has acted', () => {
    const watch = new Watch(guards);
    watch.sees('', MINUTE, { exchanges: 0 });
    expect(watch.subject.savedState()).toBeUndefined();
  });
});

describe('removals that come one at a time', () => {
  it('go through while members that were restarted come back', () => {
    const watch = new Watch({ maxRemoved: { count: 1 } });
    watch.sees(TEN, MINUTE);
    const names = TEN.split(' ');
    for (const name of names) {
      watch.sees(names.map((one) => (one === name ? `=${one}` : one)).join(' '), 10 * SECOND);
      expect(watch.file.split(' ')).not.toContain(name);
      watch.sees(TEN, 10 * SECOND);
    }
    expect(watch.subject.counters.get('held')).toBeUndefined();
  });

  it('are held when their total exceeds the limit and the members do not return', () => {
    const watch = new Watch({ maxRemoved: { count: 3 } });
    watch.sees(TEN, MINUTE);
    for (let count = 1; count <= 6; count += 1) watch.sees(failed(count), 20 * SECOND);
    expect([watch.held, watch.file]).toEqual(['max_removed', 'w3 w4 w5 w6 w7 w8 w9']);
  });

  it('go through while members under new names replace the removed ones', () => {
    const watch = new Watch({ maxRemoved: { count: 3 } });
    const fleet = (replaced: number): string =>
      TEN.split(' ')
        .map((name, at) => (at < replaced ? `=${name} n${at}` : name))
        .join(' ');
    watch.sees(TEN, MINUTE);
    for (let count = 1; count <= 5; count += 1) watch.sees(fleet(count), 20 * SECOND);
    expect(watch.subject.counters.get('held')).toBeUndefined();
    expect(watch.file).toBe('n0 n1 n2 n3 n4 w5 w6 w7 w8 w9');
  });
});

describe('approval', () => {
  it('allows exactly one write, even while the same guard keeps holding', () => {
    const watch = new Watch({ minMembers: 5 });
    watch.sees(TEN, MINUTE).sees(failed(7), MINUTE);
    expect(watch.subject.approve()).toBe(true);
    watch.sees(failed(7), MINUTE);
    expect([watch.file, watch.held]).toEqual(['w7 w8 w9', '']);
    expect(watch.subject.approve()).toBe(false);
    watch.sees(failed(8), MINUTE);
    expect([watch.file, watch.held]).toEqual(['w7 w8 w9', 'min_members']);
    expect(watch.subject.counters.get('approved')).toBe(1);
  });

  it('is not needed when the guards are relaxed, and a reload alone does not relax them', () => {
    const guards = { holdWhenIsolated: true, allowEmpty: true };
    const watch = new Watch(guards);
    watch.sees(TEN, MINUTE).sees(failed(10), MINUTE).sees(failed(4), MINUTE);
    watch.subject.reload();
    watch.sees(failed(4), MINUTE);
    expect([watch.file, watch.held]).toEqual([TEN, 'hold_when_isolated']);
    watch.loosen();
    watch.sees(failed(4), 0);
    expect([watch.file, watch.held]).toEqual(['w4 w5 w6 w7 w8 w9', '']);
  });

  it('also ends the wait for members that come back', () => {
    const watch = new Watch({ holdWhenIsolated: true });
    watch.sees(TEN, MINUTE).sees(failed(10), MINUTE).sees(failed(4), MINUTE);
    expect(watch.held).toBe('hold_when_isolated');
    watch.subject.approve();
    watch.sees(failed(4), 0);
    expect([watch.file, watch.held]).toEqual(['w4 w5 w6 w7 w8 w9', '']);
  });
});

describe('this node itself', () => {
  it('triggers an action when its tags change, even outside the view, but not when it leaves', () => {
    const watch = new Watch({});
    const as = (tags: Record<string, string>, status: 'alive' | 'leaving' = 'alive') => ({
      members: [...members('w0'), member('me', status, tags)],
    });
    watch.sees('', MINUTE, as({ serves: 'blue' })).sees('', MINUTE, as({ serves: 'green' }));
    expect(watch.written).toEqual(['w0', 'w0']);
    watch.sees('', MINUTE, as({ serves: 'green' }, 'leaving'));
    expect(watch.written.length).toBe(2);
  });
});
