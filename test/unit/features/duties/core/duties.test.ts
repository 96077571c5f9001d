import { describe, expect, it } from 'vitest';
import type { MemberInfo } from '../../../../../src/events/event.ts';
import { GRACE_MS, host, rule, Subject } from '../samples.ts';

const SECOND = 1_000;

describe('a duty without an owner', () => {
  it('is claimed after the node has synced and waited, and owned once the claim has spread', () => {
    const me = new Subject([]);
    me.sight = { exchanges: 0 };
    me.run(10 * SECOND);
    expect([me.phase, me.told]).toEqual(['free', ['lost vip']]);
    me.sight = {};
    me.run(GRACE_MS);
    expect(me.phase).toBe('free');
    me.run(SECOND);
    expect(me.phase).toBe('claiming');
    expect(me.duties.tags.get('duty.vip')).toMatch(/^10\d{5}$/);
    me.run(SECOND);
    expect([me.phase, me.told]).toEqual(['owning', ['lost vip', 'acquired vip']]);
  });

  it('is not owned by a node whose claim the others cannot see', () => {
    const me = new Subject([host('a', { duties: '' })]);
    me.isFull = true;
    expect([me.run(60 * SECOND).phase, me.told]).toEqual(['claiming', ['lost vip']]);
    me.isFull = false;
    expect(me.run(SECOND).phase).toBe('owning');
  });

  it('is owned at once by the node of a single-node cluster', () => {
    const me = new Subject([]);
    me.sight = { exchanges: 0, nobodyToJoin: true };
    expect(me.run(3 * SECOND).phase).toBe('owning');
  });

  it('is eventually taken by a node that never reaches any peer', () => {
    const me = new Subject([]);
    me.sight = { exchanges: 0 };
    expect(me.run(30 * SECOND).phase).toBe('free');
    expect(me.run(GRACE_MS + 2 * SECOND).phase).toBe('owning');
  });

  it('is left to a higher-ranked member', () => {
    // Of these names `b` comes before `me` for this duty.
    const me = new Subject([host('b')]);
    expect(me.run(2 * GRACE_MS).phase).toBe('free');
    expect(me.why).toBe('b should own it');
    // That one may be unsure of its cluster for reasons that others do not see.
    expect(me.run(3 * SECOND).phase).toBe('owning');
    expect(new Subject([host('b', { duties: 'nightly' })]).run(60 * SECOND).phase).toBe('owning');
    expect(new Subject([host('b', { maint: 'on' })]).run(60 * SECOND).phase).toBe('owning');
    expect(new Subject([host('b', { health: 'failing' })]).run(60 * SECOND).phase).toBe('owning');
  });

  it('is never left to a Serf agent, regardless of its tags', () => {
    const { agent: _, ...serf } = host('b', { 'duty.vip': '999999999999999' });
    expect(new Subject([serf]).run(60 * SECOND).phase).toBe('owning');
  });

  it('is taken by a member with a failing check only when the checks of all members fail', () => {
    const me = new Subject([host('a')]);
    me.own = { health: 'failing' };
    expect(me.run(60 * SECOND).phase).toBe('free');
    me.members = [host('a', { health: 'failing' })];
    expect(me.run(2 * SECOND).phase).toBe('owning');
  });
});

describe('a duty that another member owns', () => {
  const owner = (more = {}) => host('a', { 'duty.vip': '500' }, more);

  it('stays unowned for the grace period after the owner fails, then gets a higher epoch', () => {
    const me = new Subject([owner()]);
    me.run(20 * SECOND);
    me.members = [owner({ status: 'failed' })];
    expect(me.run(GRACE_MS).phase).toBe('free');
    expect(me.run(SECOND).phase).toBe('claiming');
    expect(me.run(SECOND).phase).toBe('owning');
    expect(Number(me.duties.tags.get('duty.vip'))).toBeGreaterThan(500);
  });

  it('is claimed at once when the owner has left, because its program was already notified', () => {
    const me = new Subject([owner()]);
    me.run(20 * SECOND);
    me.members = [owner({ status: 'left' })];
    expect(me.run(2 * SECOND).phase).toBe('owning');
  });

  it('can be moved manually: the claim is announced and takes effect when the owner releases the duty', () => {
    const me = new Subject([owner()]);
    me.run(20 * SECOND);
    expect(me.duties.take('vip')).toBeUndefined();
    expect(me.run(10 * SECOND).phase).toBe('claiming');
    me.members = [host('a')];
    expect(me.run(SECOND).phase).toBe('owning');
  });

  it('cannot be moved manually when the move would not last', () => {
    const me = new Subject([owner()], { rules: [rule({ sticky: false }), rule({ name: 'other' })] });
    expect(me.duties.take('vip')).toBe('this agent has just started');
    me.run(SECOND);
    expect(me.duties.take('vip')).toMatch('not sticky');
    expect(me.duties.take('nightly')).toBe("this agent does not offer 'nightly'");
  });

  it("gets an epoch above that of the last owner, even if the owner's clock is ahead", () => {
    const me = new Subject([host('a', { 'duty.vip': '5000000000000' })]);
    me.run(SECOND);
    me.duties.take('vip');
    expect(me.duties.tags.get('duty.vip')).toBe('5000000000001');
  });

  it('can still be taken after a forged epoch that leaves no higher value', () => {
    const me = new Subject([host('a', { 'duty.vip': '999999999999999' }, { status: 'left' })]);
    expect(me.run(60 * SECOND).phase).toBe('owning');
    expect(Number(me.duties.tags.get('duty.vip'))).toBeLessThan(5_000_000_000_000);
  });
});

describe('an owner', () => {
  const owning = (more = {}) => {
    const me = new Subject([], { rules: [rule(more)] });
    me.run(10 * SECOND);
    expect(me.phase).toBe('owning');
    me.told.splice(0);
    return me;
  };

  it('keeps a sticky duty when a higher-ranked member joins', () => {
    const me = owning();
    me.members = [host('a')];
    expect(me.run(60 * SECOND).phase).toBe('owning');
  });

  it('hands over a non-sticky duty and keeps its tag until its program has been notified', () => {
    const me = owning({ sticky: false });
    me.members = [host('b')];
    me.now += SECOND;
    me.look({ isHeard: false });
    expect([me.phase, me.told, me.why]).toEqual(['releasing', ['lost vip'], 'b should own it']);
    expect(me.duties.tags.has('duty.vip')).toBe(true);
    me.duties.get('vip')?.endNotify('lost');
    expect(me.duties.tags.has('duty.vip')).toBe(false);
  });

  it('yields to a higher epoch but not to a lower one', () => {
    const me = owning();
    me.members = [host('a', { 'duty.vip': '7' })];
    expect(me.run(SECOND).phase).toBe('owning');
    me.members = [host('a', { 'duty.vip': '5000000000000' })];
    expect(me.run(SECOND).told).toEqual(['lost vip']);
    expect(me.why).toBe('a owns it with a higher epoch');
  });

  it('releases the duty without a quorum, and at once when it receives no more traffic', () => {
    const others = ['a', 'b', 'c', 'd'].map((name) => host(name, { duties: '' }));
    for (const sight of [{ silent: true }, { suspects: new Set(['a', 'b', 'c']) }]) {
      const me = owning({ quorum: 0.5 });
      me.members = others;
      expect(me.run(SECOND).phase).toBe('owning');
      me.sight = sight;
      expect(me.run(SECOND).told).toEqual(['lost vip']);
      expect(me.why).toMatch('of the 5 members seen recently are reachable: no quorum');
    }
  });

  it('does not count a renamed member towards the quorum', () => {
    const [a, b] = [host('a', { duties: '' }), host('b', { duties: '' })];
    const whyWith = (before: readonly MemberInfo[], renamed: MemberInfo) => {
      const me = new Subject([a, b], { rules: [rule({ quorum: 0.8 })] });
      expect(me.run(20 * SECOND).phase).toBe('owning');
      me.members = [...before, b, renamed];
      return me.run(20 * SECOND).why;
    };
    const failed = [{ ...a, status: 'failed' } as const];
    expect(whyWith(failed, { ...a, name: 'new' })).toBe('it had no owner');
    expect(whyWith([], { ...a, name: 'new' })).toBe('it had no owner');
    expect(whyWith(failed, host('new', { duties: '' }))).toBe(
      '3 of the 4 members seen recently are reachable: no quorum',
    );
  });

  it('holds no duty with exactly half of the cluster, because the other half could do the same', () => {
    const me = owning({ quorum: 0.5 });
    me.members = [host('a'), host('b'), host('c')];
    me.run(SECOND);
    me.sight = { suspects: new Set(['a', 'b']) };
    expect(me.run(SECOND).phase).toBe('free');
  });

  it('that stalled for longer than the grace period releases the duty and waits for a state exchange', () => {
    const me = owning();
    me.members = [host('a')];
    me.run(SECOND);
    me.now += GRACE_MS;
    me.look();
    expect([me.phase, me.told]).toEqual(['free', ['lost vip']]);
    expect(me.why).toMatch('this agent stalled for 5s');
    // No member waits for a candidate with weight 0.
    expect(me.duties.tags.get('duties')).toMatch(/^\w+\W0$/);
    me.members = [host('a', { duties: '' })];
    expect(me.run(20 * SECOND).phase).toBe('free');
    me.sight = { exchanges: 2 };
    expect(me.run(GRACE_MS + 3 * SECOND).phase).toBe('owning');
  });

  it('notifies its program of the loss when the duty is no longer configured, then forgets the duty', () => {
    const me = owning();
    me.duties.configure(me.now, []);
    me.look({ isHeard: false });
    expect([me.told, me.duties.tags.has('duties')]).toEqual([['lost vip'], false]);
    me.duties.get('vip')?.endNotify('lost');
    me.look();
    expect([me.duties.all, me.duties.tags.size]).toEqual([[], 0]);
  });

  it('remains a candidate with weight 0 after it has released the duty to stop', () => {
    const me = new Subject([]);
    me.run(GRACE_MS + 3 * SECOND);
    expect(me.phase).toBe('owning');
    me.duties.retire('the agent stops');
    expect([...me.duties.tags.keys()]).toEqual(['duty.vip']);
    me.duties.get('vip')?.endNotify('lost');
    me.look();
    expect([...me.duties.tags]).toEqual([['duties', 'vip:0']]);
  });

  it('is notified of the loss of a duty whose acquisition was still being notified', () => {
    const me = new Subject([]);
    me.run(GRACE_MS + SECOND);
    me.now += SECOND;
    me.look({ isHeard: false });
    expect(me.told.at(-1)).toBe('acquired vip');
    me.duties.retire('the agent stops');
    expect(me.duties.get('vip')?.pendingTransition).toBe('lost');
  });
});

describe('after a restart', () => {
  it('a node resumes the duties it owned and notifies its program again', () => {
    const me = new Subject([host('a')], { held: { vip: 500 } });
    expect(me.duties.tags.get('duty.vip')).toBe('500');
    me.run(SECOND);
    expect([me.phase, me.told]).toEqual(['claiming', []]);
    me.run(SECOND);
    expect([me.phase, me.told]).toEqual(['owning', ['acquired vip']]);
  });

  it('a node notifies its program of the loss if another member took the duty meanwhile', () => {
    const me = new Subject([host('a', { 'duty.vip': '501' })], { held: { vip: 500 } });
    me.run(SECOND);
    expect([me.phase, me.told]).toEqual(['free', ['lost vip']]);
  });
});

describe('a duty of several members', () => {
  it('has the configured number of owners: those with the highest epochs', () => {
    const rules = [rule({ count: 2 })];
    const others = [host('a', { 'duty.vip': '600' }), host('b', { 'duty.vip': '700' })];
    expect(new Subject(others, { rules }).run(60 * SECOND).phase).toBe('free');
    expect(new Subject(others, { rules, held: { vip: 650 } }).run(SECOND).phase).toBe('claiming');
    expect(new Subject(others, { rules, held: { vip: 550 } }).run(SECOND).phase).toBe('free');
    expect(new Subject(others.slice(1), { rules }).run(60 * SECOND).phase).toBe('owning');
  });
});
