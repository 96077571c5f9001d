import { describe, expect, it } from 'vitest';
import {
  type LeaseRequest,
  MAX_LEASE_MS,
} from '../../../../../../src/features/duties/core/paxos-lease/messages.ts';
import {
  MAX_VOTER_DUTIES,
  MAX_WAITING_MEMBERS,
  type VoterState,
} from '../../../../../../src/features/duties/core/paxos-lease/voter.ts';
import { steppedVoter } from '../../../../../support/voter.ts';

const REQUEST: LeaseRequest = {
  type: 'propose',
  duty: 'vip',
  claim: 1,
  replaces: 0,
  sequence: 1,
  ballot: 1,
  epoch: 50,
  leaseMs: 2_000,
};
const CHALLENGE = { type: 'prepare', claim: 2, ballot: 5_000 } as const;

function rig(state?: VoterState | 'lost') {
  const stepped = steppedVoter(state);
  const ask = (now: number, from: string, request: Partial<LeaseRequest> = {}) =>
    stepped.ask(now, from, { ...REQUEST, ...request });
  return { ...stepped, ask };
}

describe('a voter with a slow disk', () => {
  it('answers only the latest request of a member, and only when its record is on disk', () => {
    const { ask, disk, endWrite } = rig();
    disk.isSlow = true;
    expect([ask(0, 'a'), ask(1, 'a', { sequence: 2 })]).toEqual([undefined, undefined]);
    expect(ask(2, 'a', { type: 'inquire' })).toMatchObject({ vote: 'held', isReserved: true });
    expect(ask(2, 'b', { ...CHALLENGE, type: 'inquire' })).toMatchObject({ isReserved: false });
    expect(endWrite(3)).toMatchObject([{ vote: 'accepted', sequence: 2 }]);
    expect(disk.isWriting).toBe(false);
  });

  it('does not count a write that began before the grant', () => {
    const { ask, disk, endWrite } = rig();
    disk.isSlow = true;
    ask(0, 'a', { type: 'prepare' });
    ask(1, 'b', { claim: 2, ballot: 2 });
    expect(endWrite(2)).toMatchObject([{ vote: 'promised' }]);
    expect(endWrite(3)).toMatchObject([{ vote: 'accepted', claim: 2 }]);
  });

  it('renews at once while it stores a higher ballot, a longer lease or another duty', () => {
    const { ask, disk } = rig();
    ask(0, 'a');
    disk.isSlow = true;
    expect([ask(1, 'a', { leaseMs: 10_000 }), ask(1, 'b', { duty: 'db' })]).toEqual([undefined, undefined]);
    expect(ask(2, 'a', { ballot: 5_000 })?.vote).toBe('accepted');
  });

  it('does not grant a long lease while a shorter record is on its way to the disk', () => {
    const { ask, disk, endWrite } = rig();
    ask(0, 'a', { leaseMs: 10_000 });
    disk.isSlow = true;
    expect(ask(9_000, 'a')?.vote).toBe('accepted');
    expect([ask(9_001, 'a', { leaseMs: 10_000 }), endWrite(9_002)]).toEqual([undefined, []]);
    expect(endWrite(9_003)).toMatchObject([{ vote: 'accepted' }]);
  });

  it('renews at once after a planned restart only if the grant was on disk', () => {
    const { ask, disk, voter } = rig();
    ask(0, 'a');
    disk.isSlow = true;
    ask(0, 'a', { duty: 'db' });
    const next = rig(voter.restartState(500));
    next.disk.isSlow = true;
    expect([next.ask(0, 'a')?.vote, next.ask(0, 'a', { duty: 'db' })]).toEqual(['accepted', undefined]);
  });

  it('refuses members beyond the limit instead of making them wait', () => {
    const { ask, disk } = rig();
    disk.isSlow = true;
    const prepare = (i: number) => ask(0, `m${i}`, { type: 'prepare', claim: i, ballot: i });
    for (let i = 1; i <= MAX_WAITING_MEMBERS; i += 1) expect(prepare(i)).toBeUndefined();
    expect(prepare(MAX_WAITING_MEMBERS + 1)?.vote).toBe('unavailable');
  });
});

describe('a voter', () => {
  it('refuses a challenger without promising, and reports the running lease', () => {
    const { ask } = rig();
    expect(ask(0, 'a')?.vote).toBe('accepted');
    expect(ask(500, 'b', CHALLENGE)).toMatchObject({
      vote: 'held',
      holder: 'a',
      epoch: 50,
      remainingMs: 1_500,
      ballot: 1,
    });
    expect(ask(2_000, 'b', CHALLENGE)).toMatchObject({ vote: 'promised', holder: '', highestEpoch: 50 });
  });

  it('promises a ballot to only one claim', () => {
    const { ask } = rig();
    const votes = [1, 1, 2].map((claim) => ask(0, 'a', { type: 'prepare', claim })?.vote);
    expect(votes).toEqual(['promised', 'promised', 'outbid']);
  });

  it('does not shorten a lease when a shorter renewal arrives, also after a restart', () => {
    const { ask, disk } = rig();
    ask(0, 'a', { leaseMs: 10_000 });
    expect(ask(100, 'a')?.remainingMs).toBe(9_900);
    expect(rig(disk.writes.at(-1)).ask(9_000, 'b', CHALLENGE)?.vote).toBe('held');
    ask(8_000, 'a');
    expect(rig(disk.writes.at(-1)).ask(2_000, 'b', CHALLENGE)?.vote).toBe('promised');
  });

  it('ends a lease only for a release of its claim, and ignores a renewal that the release has overtaken', () => {
    const { ask } = rig();
    ask(0, 'a');
    ask(1, 'a', { type: 'release', claim: 7 });
    expect(ask(2, 'b', { type: 'inquire' })?.vote).toBe('held');
    ask(3, 'a', { type: 'release' });
    expect(ask(4, 'a')?.vote).toBe('outbid');
    expect(ask(5, 'b', { type: 'inquire' })?.vote).toBe('free');
  });

  it('treats a restarted holder as a challenger unless it names its previous claim', () => {
    const { ask } = rig();
    ask(0, 'a');
    expect(ask(1, 'a', CHALLENGE)?.vote).toBe('held');
    expect(ask(1, 'b', { ...CHALLENGE, replaces: 1 })?.vote).toBe('held');
    expect(ask(1, 'a', { ...CHALLENGE, replaces: 1 })?.vote).toBe('promised');
  });

  it('does not write for renewals, and renews at once after a restart with state', () => {
    const { ask, disk } = rig();
    for (let now = 0; now < 20_000; now += 250) ask(now, 'a');
    expect(disk.writes).toHaveLength(1);
    expect(rig(disk.writes[0]).ask(0, 'a')?.vote).toBe('accepted');
  });

  it('passes on only the rest of a lease for a planned restart', () => {
    const { ask, voter } = rig();
    ask(0, 'a');
    expect(rig(voter.restartState(1_500)).ask(0, 'b', CHALLENGE)?.remainingMs).toBe(500);
    expect(rig(voter.restartState(2_000)).ask(0, 'b', CHALLENGE)?.vote).toBe('promised');
  });

  it('keeps its promises across a restart with state', () => {
    const { ask, disk } = rig();
    ask(0, 'b', CHALLENGE);
    expect(rig(disk.writes[0]).ask(0, 'a', { ballot: 4_999 })?.vote).toBe('outbid');
  });

  it('abstains for the longest lease after a start without state, and has no state to pass on until then', () => {
    const { ask, voter } = rig('lost');
    expect(ask(MAX_LEASE_MS - 1, 'a')).toMatchObject({ vote: 'abstaining', remainingMs: 1 });
    expect(voter.restartState(MAX_LEASE_MS - 1)).toBeUndefined();
    expect(ask(MAX_LEASE_MS, 'a')?.vote).toBe('accepted');
  });

  it('grants nothing that it cannot store, but keeps renewing the stored lease', () => {
    const { ask, disk } = rig();
    ask(0, 'a');
    disk.isBroken = true;
    expect(ask(1, 'a', { leaseMs: 10_000 })).toMatchObject({ vote: 'unavailable' });
    expect(ask(1_000, 'a')?.vote).toBe('accepted');
    expect(ask(11_000, 'b', CHALLENGE)?.vote).toBe('unavailable');
  });

  it('refuses too many duties until one is unused, and keeps the epoch of the evicted duty', () => {
    const { ask, voter } = rig();
    for (let i = 0; i < MAX_VOTER_DUTIES; i += 1) ask(0, 'a', { duty: `d${i}` });
    expect(ask(MAX_LEASE_MS - 1, 'a')?.vote).toBe('unavailable');
    expect(ask(MAX_LEASE_MS, 'a')?.vote).toBe('accepted');
    expect(voter.restartState(MAX_LEASE_MS)?.votes).toHaveLength(MAX_VOTER_DUTIES);
    expect(ask(MAX_LEASE_MS, 'b', { ...CHALLENGE, duty: 'd0' })?.highestEpoch).toBe(50);
  });
});
