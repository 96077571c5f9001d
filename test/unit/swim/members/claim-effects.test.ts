import { describe, expect, it, vi } from 'vitest';
import { MAX_BROADCASTS } from '../../../../src/swim/broadcasts/queue.ts';
import { MAX_NAME_LENGTH } from '../../../../src/swim/members/admission.ts';
import { MANY_MISSING } from '../../../../src/swim/members/credibility.ts';
import { agentText } from '../../../../src/swim/members/versions.ts';
import { encodeDead, encodeSuspect } from '../../../../src/swim/messages/messages.ts';
import { facts } from '../../../support/machines/serf-parts.ts';
import { REEVE_VSN } from '../recording.ts';
import { membershipBench } from './node.ts';

const B = facts('b', 2);
const LEAVE = { name: 'b', incarnation: 7, from: 'b' };

describe('this node', () => {
  it.each([
    [[1, 2, 3] as const, 'reeve 1.2.3'],
    [undefined, undefined],
  ])('with the release %j advertises the agent %s', (release, text) => {
    expect(agentText(membershipBench({ release }).membership.self!.facts.vsn)).toBe(text);
  });

  it('does not count itself as a peer, before or after its leave', () => {
    const { membership, alive } = membershipBench();
    expect(membership.hasOthers()).toBe(false);
    alive(B, 1);
    membership.leave(0, () => undefined);
    expect(membership.hasOthers()).toBe(true);
  });

  it('introduces itself again unless it has left', () => {
    const { membership, context } = membershipBench();
    const queuedByIntroduction = (): number => {
      context.queue.prune(0);
      membership.introduce();
      return context.queue.size;
    };
    expect(queuedByIntroduction()).toBe(1);
    membership.leave(0, () => undefined);
    expect(queuedByIntroduction()).toBe(0);
  });

  it('answers only outdated suspicions of other members after its leave', () => {
    const { membership, alive } = membershipBench({ lastIncarnation: 5 });
    alive(B, 5);
    membership.leave(0, () => undefined);
    const isAnswered = (name: string) => membership.answerTo(B.address, { name, incarnation: 1, from: 'c' });
    expect(['a', 'b'].filter(isAnswered)).toEqual(['b']);
  });

  it('logs every refutation, but reports only peers as suspecting nodes', () => {
    const { membership, alive, findings, logs } = membershipBench();
    membership.suspect(0, { name: 'a', incarnation: 1, from: 'c' });
    alive(facts('a'), 9);
    expect(findings).toEqual([{ type: 'accused', by: 'c' }]);
    expect(logs).toMatchObject([{ fields: { from: 'c', incarnation: 2 } }, { fields: { incarnation: 10 } }]);
  });
});

describe('an alive claim', () => {
  it.each([
    ['alive-short-version', { ...B, vsn: Uint8Array.of(1, 5, 2) }],
    ['alive-outside-cidr', facts('b', 200)],
    [
      'alive-outside-cidr',
      { ...B, addr: Uint8Array.of(10, ...new Uint8Array(15)), address: { ip: 'a00::', port: 1 } },
    ],
    ['alive-not-admitted', facts('b', 3)],
  ])('about a member that has left is refused and logged as %s (case %#)', (why, claimed) => {
    const cidrsAllowed = [{ addr: Uint8Array.of(10, 0, 0, 0), bits: 25 }];
    const { alive, set, context, logs, notices } = membershipBench({ cidrsAllowed });
    context.delegate.admit = ([member]) => (member?.addr[3] === 3 ? 'refused' : undefined);
    set('b', 'left');
    alive(claimed, 2);
    expect([notices, logs]).toMatchObject([[], [{ fields: { node: 'b', why } }]]);
  });

  it('is accepted anywhere in a range that ends inside a byte', () => {
    const cidrsAllowed = [{ addr: Uint8Array.of(10, 0, 0, 0), bits: 25 }];
    const { alive, takeNotices } = membershipBench({ cidrsAllowed });
    alive(facts('b', 127), 1);
    expect(takeNotices()).toEqual(['joined']);
  });

  it.each([
    ['has a name of the maximum length', facts('n'.repeat(MAX_NAME_LENGTH), 2)],
    ['supports only one protocol version', { ...B, vsn: Uint8Array.of(2, 2, 2, 2, 5, 5) }],
  ])('is accepted if the member %s', (_, claimed) => {
    const { alive, takeNotices } = membershipBench();
    alive(claimed, 1);
    expect(takeNotices()).toEqual(['joined']);
  });

  it('cannot take the name of a live member after the reclaim time', () => {
    const { alive, takeNotices } = membershipBench({ deadNodeReclaimTimeMs: 1_000 });
    alive(B, 1);
    alive(facts('b', 3), 2, undefined, 60_000);
    expect(takeNotices()).toEqual(['joined', 'conflict']);
  });

  it('does not bring back a member that has a tombstone, even at another address', () => {
    const { alive, tombstones, notices } = membershipBench();
    tombstones.addTombstone(0, 'b', undefined, 60_000);
    alive(B, 1);
    alive(facts('b', 3), 1);
    expect(notices).toEqual([]);
  });

  it('makes a Serf agent the first successor when reeve replaces that agent', () => {
    const { alive, add, context } = membershipBench();
    const name = add(60, 'alive').find((each) => !context.rings.successors.includes(each))!;
    alive({ ...context.members.get(name)!.facts, vsn: REEVE_VSN }, 2);
    expect(context.rings.successors[0]).toBe(name);
  });

  it.each([
    ['dead', MANY_MISSING, true],
    ['alive', MANY_MISSING, false],
    ['dead', 1, false],
  ] as const)('about a member that was %s notifies %i dead members: %s', (status, dead, isNotified) => {
    const { alive, add, set, take } = membershipBench();
    set('b', status);
    add(dead, 'dead');
    alive(B, 2);
    expect(take('suspect')).toHaveLength(isNotified ? dead : 0);
  });

  it('evicts a broadcast if the queue is full', () => {
    const { alive, context } = membershipBench();
    for (let i = context.queue.size; i < MAX_BROADCASTS; i += 1)
      context.queue.enqueue(B.addr, { name: `${i}` });
    alive(B, 1);
    expect([context.queue.size, context.counters.get('drop:broadcast-overflow')]).toEqual([
      MAX_BROADCASTS,
      1,
    ]);
  });
});

describe('a leave', () => {
  it('is passed on as a leave even while this node is partitioned', () => {
    const { alive, add, membership, context } = membershipBench();
    alive(B, 7);
    add(MANY_MISSING, 'dead');
    const enqueue = vi.spyOn(context.queue, 'enqueue');
    membership.dead(0, LEAVE);
    expect(enqueue.mock.lastCall?.[0]).toEqual(encodeDead({ ...LEAVE, node: 'b' }));
  });

  it('is ignored while the restarted member is expected to refute it, but a failure is accepted', () => {
    const { alive, set, membership, takeNotices } = membershipBench();
    set('c', 'alive');
    membership.dead(0, LEAVE);
    alive(B, 1);
    membership.dead(0, LEAVE);
    membership.dead(0, { name: 'b', incarnation: 1, from: 'c' });
    expect(takeNotices()).toEqual(['joined', 'failed']);
  });

  it("does not make this node distrust the member's later claims", () => {
    const { alive, set, membership } = membershipBench();
    alive(B, 7);
    const c = set('c', 'alive');
    membership.dead(0, LEAVE);
    alive(B, 8);
    membership.dead(0, { name: 'c', incarnation: 1, from: 'b' });
    expect(c.status).toBe('dead');
  });
});

it('broadcasts its own suspicion instead of a dead claim while this node is partitioned', () => {
  const { alive, add, membership, context } = membershipBench();
  alive(B, 7);
  add(MANY_MISSING, 'dead');
  const enqueue = vi.spyOn(context.queue, 'enqueue');
  membership.dead(0, { name: 'b', incarnation: 7, from: 'a' });
  expect(enqueue.mock.lastCall?.[0]).toEqual(encodeSuspect({ node: 'b', incarnation: 7, from: 'a' }));
});

it('ignores a datagram from a dead member whose record has been purged', () => {
  const { membership, findings } = membershipBench();
  membership.deadSenders.died('b', B.address);
  for (const now of [0, 10_000]) membership.deadSenders.received(now, B.address);
  expect(findings).toEqual([]);
});
