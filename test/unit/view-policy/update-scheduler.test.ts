import { describe, expect, it } from 'vitest';
import { viewFilter } from '../../../src/view-policy/view.ts';
import { reachabilitySweep } from '../../support/member.ts';
import { facts, member, scheduler, step } from './samples.ts';

describe('a scheduler', () => {
  it('acts at once the first time, then after the quiet time, on the newest view', () => {
    const subject = scheduler({ wait: { minMs: 100, maxMs: 300 } });
    expect(step(subject, 0, facts('a'))).toEqual(['a']);
    expect(step(subject, 10, facts('a b'))).toBeUndefined();
    expect(subject.status.state).toBe('waiting');
    expect(subject.nextDeadline(10)).toBe(110);
    expect(step(subject, 50, facts('a b c'))).toBeUndefined();
    expect(step(subject, 150, facts('a b c'))).toEqual(['a', 'b', 'c']);
    expect(subject.status.state).toBe('idle');
    expect(subject.nextDeadline(150)).toBe(Number.POSITIVE_INFINITY);
  });

  it('keeps acting when a member joins a node that had no join targets, even before any push/pull', () => {
    const subject = scheduler();
    expect(step(subject, 0, facts('a', { exchanges: 0, nobodyToJoin: true }))).toEqual(['a']);
    // Who joined is remembered, so that there is somebody to join from now on.
    expect(step(subject, 1, facts('a b', { exchanges: 0, nobodyToJoin: false }))).toEqual(['a', 'b']);
  });

  it('ignores a change that is reverted before the action is due', () => {
    const subject = scheduler({ wait: { minMs: 100, maxMs: 300 } });
    step(subject, 0, facts('a'));
    step(subject, 10, facts('a b'));
    expect(step(subject, 200, facts('a'))).toBeUndefined();
    expect(subject.status.view.generation).toBe(3);
  });

  it.each([true, false])(
    'acts when a drained member disappears only if readsDrained is set (%s)',
    (readsDrained) => {
      const subject = scheduler({ filter: viewFilter({ service: 'in' }), readsDrained });
      const drained = { ...member('b'), tags: new Map([['maint', 'x']]) };
      expect(step(subject, 0, { ...facts('a'), members: [member('a'), drained] })).toEqual(['a']);
      expect(subject.status.view.drained).toMatchObject([{ name: 'b' }]);
      expect(step(subject, 1, facts('a'))).toEqual(readsDrained ? ['a'] : undefined);
    },
  );

  it('does not also list the last member as drained while a guard keeps it', () => {
    const subject = scheduler({ filter: viewFilter({ service: 'in' }), readsDrained: true });
    step(subject, 0, facts('a'));
    step(subject, 1, { ...facts('a'), members: [{ ...member('a'), tags: new Map([['maint', 'x']]) }] });
    expect(subject.status.view).toMatchObject({ members: [{ name: 'a' }], drained: [] });
  });

  it('adds the splay of this node to every action but the first', () => {
    const subject = scheduler({ splayMs: 10_000 });
    expect(step(subject, 0, facts('a'))).toEqual(['a']);
    expect(step(subject, 1, facts('a b'))).toBeUndefined();
    const due = subject.nextDeadline(1);
    expect(due).toBeGreaterThan(1);
    expect(due).toBeLessThan(10_001);
    expect(step(subject, due, facts('a b'))).toEqual(['a', 'b']);
  });

  it('reports why it acts and what has changed', () => {
    const subject = scheduler({ resyncMs: 1_000 });
    const seen: string[] = [];
    const act = (now: number, text: string) => {
      subject.observe(now, facts(text));
      const action = subject.tick(now);
      if (action === undefined) return;
      const { added, removed } = action.change;
      seen.push(`${action.reason} +${added.map((m) => m.name)} -${removed.map((m) => m.name)}`);
      subject.settled(now, true);
    };
    act(0, 'a');
    act(1, 'b');
    subject.reload();
    act(2, 'b');
    act(1_002, 'b');
    expect(seen).toEqual(['start +a -', 'change +b -a', 'reload + -', 'resync + -']);
  });

  it('stays busy until it gets the result of an action, and misses no change meanwhile', () => {
    const subject = scheduler();
    subject.observe(0, facts('a'));
    expect(subject.tick(0)?.reason).toBe('start');
    expect(subject.tick(1)).toBeUndefined();
    subject.observe(2, facts('a b'));
    subject.observe(3, facts(''));
    subject.settled(4, true);
    subject.observe(5, facts('b'));
    expect(subject.tick(5)?.view.members.map(({ name }) => name)).toEqual(['b']);
  });

  it('retries a failed action with backoff, and at once when the view changes', () => {
    const subject = scheduler({ retry: { firstMs: 100, maxMs: 300 } });
    expect(step(subject, 0, facts('a'), false)).toEqual(['a']);
    expect(subject.status.state).toBe('retrying');
    expect(subject.nextDeadline(0)).toBe(100);
    step(subject, 100, facts('a'), false);
    expect(subject.nextDeadline(100)).toBe(300);
    expect(step(subject, 150, facts('a b'), false)).toEqual(['a', 'b']);
    expect(subject.nextDeadline(150)).toBe(450);
    expect(step(subject, 450, facts('a b'))).toEqual(['a', 'b']);
    expect([subject.counters.get('failed'), subject.counters.get('acted')]).toEqual([3, 1]);
  });

  it('acts at once when the view returns to the applied one after a failure', () => {
    const subject = scheduler({ retry: { firstMs: 60_000, maxMs: 60_000 } });
    step(subject, 0, facts('a b'));
    step(subject, 10, facts('a'), false);
    expect(step(subject, 20, facts('a b'))).toEqual(['a', 'b']);
  });

  it('waits for a push/pull, indefinitely if necessary', () => {
    const subject = scheduler();
    expect(step(subject, 0, facts('me', { exchanges: 0 }))).toBeUndefined();
    expect(subject.status.holds.map(({ guard }) => guard)).toEqual(['settle']);
    expect(step(subject, 1e9, facts('me', { exchanges: 0 }))).toBeUndefined();
    expect(step(subject, 1e9 + 1, facts('me a'))).toEqual(['a', 'me']);
    expect(subject.status.holds).toEqual([]);
  });

  it('does not wipe out what an earlier run has left', () => {
    const subject = scheduler();
    subject.foundContent(true);
    expect(step(subject, 0, facts(''))).toBeUndefined();
    expect(subject.status.holds[0]?.guard).toBe('allow_empty');
    expect(step(subject, 1, facts('a'))).toEqual(['a']);
  });

  it('holds a change that a guard refuses, counts the hold once, and rechecks during the hold', () => {
    const subject = scheduler({}, { maxRemoved: { count: 1 } });
    step(subject, 0, facts('a b c'));
    for (const now of [1, 2, 3]) expect(step(subject, now, facts('a'))).toBeUndefined();
    expect(subject.status).toMatchObject({ state: 'held', heldSince: 1, kept: ['b', 'c'] });
    expect(subject.nextDeadline(3)).toBe(1_003);
    expect(Object.fromEntries(subject.counters)).toMatchObject({ held: 1, 'held:max_removed': 1 });
    expect(step(subject, 4, facts('a b'))).toEqual(['a', 'b']);
    expect(subject.status).toMatchObject({ state: 'idle', heldSince: undefined, kept: [] });
  });

  it('lets removals go ahead again when the earlier removals have left the window', () => {
    const subject = scheduler({}, { maxRemoved: { count: 1 }, removedWindowMs: 1_000 });
    step(subject, 0, facts('a b c'));
    expect(step(subject, 10, facts('a b'))).toEqual(['a', 'b']);
    expect(step(subject, 1_011, facts('a'))).toEqual(['a']);
  });

  it('lets an approval override an active hold once', () => {
    const subject = scheduler({}, { minMembers: 2 });
    expect(subject.approve()).toBe(false);
    expect(step(subject, 0, facts('a'))).toBeUndefined();
    expect(subject.approve()).toBe(true);
    expect(subject.nextDeadline(1)).toBe(1);
    expect(step(subject, 1, facts('a'))).toEqual(['a']);
    expect(step(subject, 2, facts('b'))).toEqual(['a', 'b']);
    expect(subject.counters.get('approved')).toBe(1);
  });

  it('counts only the removals since an approval against max_removed', () => {
    const subject = scheduler({}, { maxRemoved: { count: 1 } });
    step(subject, 0, facts('me a b c d'));
    expect(step(subject, 1, facts('me -a -b c d'))).toBeUndefined();
    subject.approve();
    step(subject, 2, facts('me -a -b c d'));
    step(subject, 3, facts('me -a -b c d'));
    expect(step(subject, 4, facts('me -a -b -c d'))).toEqual(['d', 'me']);
  });

  it('keeps the remaining servers for wait.max after max_removed passes again, because they may return too', () => {
    const subject = scheduler({ wait: { minMs: 0, maxMs: 1_000 } }, { maxRemoved: { count: 1 } });
    step(subject, 0, facts('me a b'));
    step(subject, 1, facts('me -a -b'));
    expect(step(subject, 2, facts('me a -b'))).toBeUndefined();
    expect(step(subject, 1_002, facts('me a -b'))).toEqual(['a', 'me']);
  });

  it.each([
    ['me', ['me']],
    ['me -a', undefined],
  ])('with hold_when_isolated, no join targets and the members %j, writes %j', (members, written) => {
    const subject = scheduler({}, { holdWhenIsolated: true });
    expect(step(subject, 0, facts(members, { nobodyToJoin: true }))).toEqual(written);
  });

  it('detects a partition by comparing with the earlier cluster, and allows a cluster to shrink', () => {
    const subject = scheduler({}, { requireQuorum: 0.5, holdWhenIsolated: true });
    step(subject, 0, facts('me a b c'));
    expect(step(subject, 1, facts('me -a -b -c'))).toBeUndefined();
    expect(subject.status.holds.map(({ guard }) => guard)).toEqual(['require_quorum', 'hold_when_isolated']);
    expect(step(subject, 2, facts('me =a =b c'))).toBeUndefined();
    expect(step(subject, 3, facts('me =a =b c', { exchanges: 2 }))).toEqual(['c', 'me']);
  });

  it('excludes flapping nodes and readmits them without an event', () => {
    const flap = { threshold: 2, halfLifeMs: 1_000, holdMs: 60_000 };
    const subject = scheduler({}, { flap });
    for (let at = 0; at < 4; at += 1) {
      step(subject, 2 * at, facts('a b'));
      step(subject, 2 * at + 1, facts('a'));
    }
    expect(step(subject, 8, facts('a b'))).toBeUndefined();
    expect(subject.status.damped).toEqual(['b']);
    const due = subject.nextDeadline(8);
    expect(step(subject, due, facts('a b'))).toEqual(['a', 'b']);
  });
});

describe('members out of service', () => {
  const filter = viewFilter({ service: 'in' });
  const seen = (tags: Readonly<Record<string, Record<string, string>>>) =>
    facts('', { members: Object.entries(tags).map(([name, all]) => member(name, 'alive', all)) });
  const FAILING = { health: 'failing' };

  it('count as removals for guards when their checks fail, but not when an operator took them out', () => {
    const one = scheduler({ filter }, { maxRemoved: { count: 1 } });
    expect(step(one, 0, seen({ a: {}, b: {}, c: {}, d: {} }))).toEqual(['a', 'b', 'c', 'd']);
    const resting = { a: { maint: 'on' }, b: { maint: 'on' } };
    expect(step(one, 1, seen({ ...resting, c: {}, d: {} }))).toEqual(['c', 'd']);
    expect(step(one, 2, seen({ a: {}, b: {}, c: {}, d: {} }))).toEqual(['a', 'b', 'c', 'd']);
    expect(step(one, 3, seen({ a: FAILING, b: FAILING, c: {}, d: {} }))).toBeUndefined();
    expect(step(one, 4, seen({ a: FAILING, b: {}, c: {}, d: {} }))).toEqual(['b', 'c', 'd']);
  });

  it('cause a hold when the checks of all members fail', () => {
    const one = scheduler({ filter }, { allowEmpty: true });
    expect(step(one, 0, seen({ a: {}, b: {} }))).toEqual(['a', 'b']);
    expect(step(one, 1, seen({ a: FAILING, b: FAILING }))).toBeUndefined();
    expect(one.status.holds).toEqual([
      {
        guard: 'allow_all_failing',
        text: 'no member would be left, because the checks of 2 members are failing: the checks may be broken',
        partial: true,
      },
    ]);
    expect(step(one, 2, seen({ a: FAILING, b: {} }))).toEqual(['b']);
    const allowed = scheduler({ filter }, { allowEmpty: true, allowAllFailing: true });
    expect(step(allowed, 0, seen({ a: {} }))).toEqual(['a']);
    expect(step(allowed, 1, seen({ a: FAILING }))).toEqual([]);
  });
});

describe('a requested resync', () => {
  it('runs even when no periodic resync is configured', () => {
    const subject = scheduler();
    step(subject, 0, facts('a'));
    subject.resync(10);
    expect(step(subject, 10, facts('a'))).toEqual(['a']);
    expect(subject.nextDeadline(10)).toBe(Number.POSITIVE_INFINITY);
  });

  it('runs after the current action', () => {
    const subject = scheduler({ resyncMs: 600_000 });
    subject.observe(0, facts('a'));
    subject.tick(0);
    subject.resync(1);
    subject.settled(2, true);
    expect(subject.nextDeadline(2)).toBeLessThanOrEqual(2);
  });
});

describe('a failed member that is due for removal', () => {
  const guards = { requireQuorum: 0.5 };
  const silent = () => ({ reachability: reachabilitySweep((name, answered) => name === 'x' && answered()) });

  it('stays until the reachability sweep is done, even if another member returns at that moment', () => {
    const subject = scheduler({}, guards);
    const cutOff = silent();
    step(subject, 0, facts('me -x b c d e f', cutOff));
    expect(step(subject, 100_000, facts('me x -b c d e f', cutOff))).toEqual([
      'b',
      'c',
      'd',
      'e',
      'f',
      'me',
      'x',
    ]);
    for (let now = 100_000; now < 110_000; now += 100) {
      expect(step(subject, now, facts('me x -b c d e f', cutOff))).toBeUndefined();
    }
  });

  it('stays after a reload, but is removed at once when a caller waits for the reload', () => {
    const subject = scheduler({}, guards);
    const cutOff = silent();
    step(subject, 0, facts('me x b c d e f', cutOff));
    subject.reload();
    expect(step(subject, 100_000, facts('me x -b c d e f', cutOff))).toBeUndefined();
    expect(subject.nextDeadline(100_000)).toBe(100_100);
    subject.reload(undefined, true);
    expect(step(subject, 100_050, facts('me x -b c d e f', cutOff))).toEqual(['c', 'd', 'e', 'f', 'me', 'x']);
  });
});

it('a push/pull does not end the first hold while the peers are still set aside', () => {
  const subject = scheduler();
  expect(step(subject, 0, facts('me', { joinState: 'peers-set-aside' }))).toBeUndefined();
  expect(step(subject, 1, facts('me'))).toEqual(['me']);
});
