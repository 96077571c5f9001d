import { describe, expect, it, vi } from 'vitest';
import { seededRandom } from '../../../../../../src/base/random.ts';
import type { LeaseRequest } from '../../../../../../src/features/duties/core/paxos-lease/messages.ts';
import { Proposer } from '../../../../../../src/features/duties/core/paxos-lease/proposer.ts';
import type { LeaseTicket } from '../../../../../../src/features/duties/core/paxos-lease/proposer-types.ts';
import { steppedVoter } from '../../../../../support/voter.ts';

const NAMES = ['v1', 'v2', 'v3'];

/** Three voters, and proposers whose requests wait until `deliver` is called. */
function rig() {
  const voters = new Map(NAMES.map((name) => [name, steppedVoter()]));
  const random = seededRandom(1);
  return (name: string) => {
    const outbox: (readonly [string, LeaseRequest])[] = [];
    const proposer = new Proposer({
      duty: 'vip',
      voters: NAMES,
      leaseMs: 2_000,
      random,
      send: (to, request) => outbox.push([to, request]),
    });
    const deliver = (now: number, reachable = NAMES): void => {
      proposer.tick(now);
      for (let next = outbox.shift(); next !== undefined; next = outbox.shift()) {
        const [to, request] = next;
        const reply = reachable.includes(to) ? voters.get(to)?.ask(now, name, request) : undefined;
        if (reply !== undefined) proposer.receive(now, to, reply);
        proposer.tick(now);
      }
    };
    const acquire = (now: number, wall = 500): void => {
      proposer.acquire(now, wall);
      deliver(now);
    };
    return { proposer, deliver, acquire, voters };
  };
}

describe('a proposer whose voters need 6 s for each write', () => {
  function slowRig() {
    const { proposer, deliver, acquire, voters } = rig()('a');
    const slowDown = (): void => {
      for (const name of ['v1', 'v2']) Object.assign(voters.get(name)?.disk ?? {}, { isSlow: true });
    };
    /** Steps through the time, and returns whether the proposer held the lease throughout. */
    const run = (from: number, to: number): boolean => {
      let hasHeld = true;
      for (let now = from + 10; now <= to; now += 10) {
        if (now % 6_000 === 0)
          for (const [name, { endWrite }] of voters)
            for (const reply of endWrite(now)) proposer.receive(now, name, reply);
        deliver(now);
        hasHeld &&= proposer.holds(now);
      }
      return hasHeld;
    };
    return { proposer, acquire, slowDown, run };
  }

  it('acquires a 2 s lease after one write for the ballot and one for the grant', () => {
    const { proposer, acquire, slowDown, run } = slowRig();
    slowDown();
    acquire(0);
    run(0, 11_990);
    expect(proposer.state).toBe('acquiring');
    expect(run(11_990, 60_000)).toBe(true);
  });

  it('keeps a 2 s lease while the voters store a longer one', () => {
    const { proposer, acquire, slowDown, run } = slowRig();
    acquire(0);
    slowDown();
    proposer.extend(1, 10_000);
    expect(run(0, 7_000)).toBe(true);
    expect(proposer.heldUntil).toBeGreaterThan(16_000);
  });
});

describe('a proposer', () => {
  it('holds the lease only with a majority, and takes its epoch from the wall clock', () => {
    const { proposer, deliver } = rig()('a');
    proposer.acquire(0, 500);
    deliver(0, ['v1']);
    expect(proposer.state).toBe('acquiring');
    deliver(100, ['v1', 'v2']);
    expect([proposer.state, proposer.epoch, proposer.heldUntil]).toEqual(['holding', 600, 2_040]);
  });

  it('times a renewal from its request, and keeps the epoch', () => {
    const { proposer, deliver, acquire } = rig()('a');
    acquire(0);
    expect(proposer.nextDeadline()).toBe(250);
    proposer.tick(250);
    deliver(300);
    expect([proposer.epoch, proposer.heldUntil]).toEqual([500, 2_190]);
  });

  it('does not keep a resumed epoch that other voters have granted', () => {
    const add = rig();
    const [before, after] = [add('a'), add('a')];
    before.acquire(0);
    after.proposer.configure(100, ['v1'], 2_000);
    after.proposer.resume(100, 900, before.proposer.ticket as LeaseTicket);
    for (const now of [100, 300]) after.deliver(now);
    expect(after.proposer.epoch).toBeGreaterThanOrEqual(900);
  });

  it('does not revive a lease that has run out', () => {
    const { proposer, deliver, acquire } = rig()('a');
    acquire(0);
    proposer.tick(1_900);
    deliver(1_950);
    expect([proposer.state, proposer.holds(1_950)]).toEqual(['idle', false]);
  });

  it('takes over at once after a release, with a higher epoch although its wall clock is behind', () => {
    const add = rig();
    const [a, b] = [add('a'), add('b')];
    a.acquire(0);
    a.proposer.release(10);
    a.deliver(10);
    b.acquire(10, 1);
    expect([a.proposer.holds(10), b.proposer.epoch]).toEqual([false, 501]);
  });

  it('learns the holder and the end of its lease from an inquiry', () => {
    const add = rig();
    add('a').acquire(0);
    const { proposer, deliver } = add('b');
    expect(proposer.reports.vacantAt(100)).toBe(Infinity);
    proposer.inquire(100);
    deliver(100);
    expect(proposer.reports.vacantAt(100)).toBe(2_000);
    expect(proposer.reports.runningLease(100)).toMatchObject({ holder: 'a', epoch: 500 });
  });

  it('keeps an extended lease when it returns to the configured length', () => {
    const { proposer, deliver, acquire } = rig()('a');
    acquire(0);
    proposer.extend(0, 10_000);
    deliver(0);
    proposer.extend(100, 0);
    deliver(100);
    expect(proposer.heldUntil).toBe(9_700);
  });

  it.each([
    ['keeps its epoch if no other member has held the lease', false, 500],
    ['gets a new epoch if another member has held the lease', true, 502],
  ])('that resumes after a crash %s', (_title, isInterrupted, epoch) => {
    const add = rig();
    const [before, other, after] = [add('a'), add('b'), add('a')];
    before.acquire(0);
    if (isInterrupted) other.acquire(2_000, 1);
    after.proposer.resume(5_000, 1, before.proposer.ticket as LeaseTicket);
    after.deliver(5_000);
    expect(after.proposer.epoch).toBe(epoch);
  });
});

it('a resumed claim keeps the grant of the only voter that it reaches', () => {
  const add = rig();
  const [before, after] = [add('a'), add('a')];
  before.acquire(0);
  after.proposer.resume(100, 1, before.proposer.ticket);
  // The voters promise, but only v1 receives the proposal.
  for (const name of ['v2', 'v3']) {
    const voter = after.voters.get(name);
    const ask = (now, from, request) =>
      request.type === 'propose' ? undefined : voter.ask(now, from, request);
    after.voters.set(name, { ...voter, ask });
  }
  const v1 = vi.spyOn(after.voters.get('v1'), 'ask');
  for (let now = 100; now < 5_000; now += 10) after.deliver(now);
  const requests = v1.mock.calls.map(([, , { type }]) => type);
  expect(requests.lastIndexOf('prepare')).toBeGreaterThan(requests.indexOf('propose'));
  expect(requests).toContain('propose');
  expect(requests).not.toContain('release');
});
