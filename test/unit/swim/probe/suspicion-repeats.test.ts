import { describe, expect, it } from 'vitest';
import { decodeSuspect, encodeDead, MessageType } from '../../../../src/swim/messages/messages.ts';
import { aliveOf, type LoneSwim, loneSwim, STILL, VSN } from '../../../support/machines/lone-swim.ts';

/** The suspicions sent since the last call. */
function reminders(node: LoneSwim) {
  return node
    .takeSent()
    .filter(({ message }) => message[0] === MessageType.suspect)
    .map(({ to, message }) => ({ to: to.ip, ...decodeSuspect(message.subarray(1)) }));
}

describe('a stale alive message', () => {
  it.each([
    ['has died', 'c'],
    ['has left', 'b'],
  ])('about a member that %s sends that member the claim to refute, once for many copies', (_how, from) => {
    const node = loneSwim(STILL);
    node.receive(aliveOf('b', 2, { incarnation: 7 }));
    node.receive(encodeDead({ node: 'b', incarnation: 7, from }));
    for (let copy = 0; copy < 5; copy += 1) node.receive(aliveOf('b', 2));
    expect(reminders(node)).toEqual([{ to: '10.0.0.2', node: 'b', incarnation: 7, from: 'a' }]);
    node.pass(60_000);
    expect(node.noticeTypes('b')).toHaveLength(2);
  });

  it('about a live member sends nothing', () => {
    const node = loneSwim(STILL);
    node.receive(aliveOf('b', 2, { incarnation: 7 }));
    node.receive(aliveOf('b', 2, { meta: Uint8Array.of(1) }));
    expect(node.takeSent()).toEqual([]);
  });
});

describe('a leave from an earlier run', () => {
  const LEAVE = encodeDead({ node: 'b', incarnation: 7, from: 'b' });
  const TOLD = [{ to: '10.0.0.2', node: 'b', incarnation: 7, from: 'a' }];
  const OURS = Uint8Array.of(1, 5, 1, 2, 5, 5);

  it.each([
    ['is told to a member that joins below it', 1, VSN, TOLD],
    ['is told to a member that joins at it', 7, VSN, TOLD],
    ['is of no concern to a member that has counted past it', 8, VSN, []],
    ['is of no concern where no agent of Serf could have kept it', 1, OURS, []],
  ])('%s', (_rule, incarnation, vsn, told) => {
    const node = loneSwim(STILL);
    node.receive(aliveOf('c', 3, { vsn }));
    node.receive(LEAVE);
    node.receive(aliveOf('b', 2, { incarnation }));
    expect(reminders(node)).toEqual(told);
    node.pass(60_000);
    expect(node.noticeTypes('b')).toEqual(['joined']);
  });

  it.each([
    ['does not count while its refutation is on the way', 7, 500, ['joined']],
    ['counts when it was not refuted', 7, 2_000, ['joined', 'left']],
    ['does not hide a new leave', 8, 500, ['joined', 'left']],
  ])('%s', (_rule, incarnation, afterMs, story) => {
    const node = loneSwim({ ...STILL, probeIntervalMs: 1_000 });
    node.receive(aliveOf('c', 3));
    node.receive(LEAVE);
    node.receive(aliveOf('b', 2));
    node.pass(afterMs);
    node.receive(encodeDead({ node: 'b', incarnation, from: 'b' }));
    expect(node.noticeTypes('b')).toEqual(story);
  });

  it.each([
    ['is told to the member when it comes after its join', 1, TOLD],
    ['is not suspected where the member has that very incarnation', 7, []],
  ])('%s', (_rule, incarnation, told) => {
    const node = loneSwim(STILL);
    node.receive(aliveOf('b', 2, { incarnation }));
    node.receive(LEAVE);
    expect(reminders(node)).toEqual(told);
  });
});

describe('sudden deaths', () => {
  /** So many members die by the word of b, which lives on with `others` more. */
  function withDeaths(deaths: number, others = 0) {
    const node = loneSwim(STILL);
    const names = Array.from({ length: deaths + others }, (_, i) => `member-${i}`);
    node.meet('b', ...names);
    const dead = names.slice(0, deaths);
    for (const name of dead) node.receive(encodeDead({ node: name, incarnation: 1, from: 'b' }));
    return { node, dead };
  }

  it('of many members are repeated to a successor, each once, in few datagrams', () => {
    const { node, dead } = withDeaths(60, 70);
    node.pass(10_000);
    const told = reminders(node);
    const successor = told[0]?.to;
    expect(told.filter(({ to }) => to === successor).map((claim) => claim.node)).toEqual(dead);
    expect(node.sent.filter(({ to }) => to.ip === successor)).toHaveLength(2);
  });

  it('are not repeated for members that have returned', () => {
    const { node, dead } = withDeaths(4);
    node.receive(aliveOf('member-0', 3, { incarnation: 2 }));
    node.pass(10_000);
    expect(new Set(reminders(node).map((claim) => claim.node))).toEqual(new Set(dead.slice(1)));
  });

  it.each([
    [2, 0],
    [5, 60],
  ])('of %i members with %i still alive are left to gossip', (deaths, others) => {
    const { node } = withDeaths(deaths, others);
    node.pass(10_000);
    expect(reminders(node)).toEqual([]);
  });
});
