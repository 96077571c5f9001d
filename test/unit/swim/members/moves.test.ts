import { describe, expect, it, vi } from 'vitest';
import { decodeAlive, type Moved } from '../../../../src/swim/messages/messages.ts';
import { facts } from '../../../support/machines/serf-parts.ts';
import { membershipBench } from './node.ts';

const addr = (host: number) => Uint8Array.of(10, 0, 0, host);
const [OLD, NEW] = [facts('b', 2), facts('b', 3)];
const MOVED: Moved = { since: 5, from: [addr(9), OLD.addr], isKept: false };
const KEPT = { ...MOVED, isKept: true };

describe('a peer at a new address', () => {
  /** A node that lists `b` at its old address, with incarnation 10. */
  function setup(probeTimeoutMs = 400) {
    const node = membershipBench({ probeTimeoutMs });
    node.alive(OLD, 10);
    node.takeNotices();
    const noticesBy = (end: number) => {
      node.runUntil(end);
      return node.takeNotices();
    };
    return { ...node, noticesBy, b: () => node.context.members.get('b')! };
  }

  it('is accepted after two pings to its old address have timed out', () => {
    const { alive, noticesBy, take, b } = setup();
    alive(NEW, 11, MOVED);
    expect([noticesBy(399), noticesBy(400), b().facts]).toEqual([[], ['updated'], NEW]);
    expect(take('ping').map(({ to }) => to)).toEqual([OLD.address, OLD.address]);
  });

  it('is accepted within a second even if the probe timeout is long', () => {
    const { alive, noticesBy } = setup(5_000);
    alive(NEW, 11, MOVED);
    expect(noticesBy(1_000)).toEqual(['updated']);
  });

  it('is accepted at once if its host keeps the old address, and the move is passed on', () => {
    const { alive, mover, moves, b } = setup();
    expect(mover.hasMoved('b')).toBe(false);
    alive(NEW, 11, KEPT);
    expect([b().facts, mover.hasMoved('b')]).toEqual([NEW, true]);
    expect(decodeAlive(moves.encode(b()).subarray(1)).moved).toMatchObject({ since: 5, isKept: true });
  });

  it('is logged as a conflict if a process still answers at the old address', () => {
    const { alive, answerPings, noticesBy, logs } = setup();
    alive(NEW, 11, MOVED);
    answerPings();
    expect(noticesBy(5_000)).toEqual(['conflict']);
    expect(logs).toMatchObject([{ level: 'ERR', fields: { node: 'b' } }]);
  });

  it.each([
    ['started after the known incarnation', NEW, 12, { ...KEPT, since: 11 }],
    ['has an older incarnation', NEW, 9, KEPT],
    ['never had the known address', NEW, 11, { ...KEPT, from: [addr(9)] }],
    ['uses another port', { ...NEW, port: 8_000 }, 11, KEPT],
    ["has this node's name", facts('a', 3), 11, { ...KEPT, since: 0, from: [addr(1)] }],
  ])('is a conflict if it %s', (_, claimed, incarnation, moved) => {
    const { alive, noticesBy } = setup();
    alive(claimed, incarnation, moved);
    expect(noticesBy(5_000)).toEqual(['conflict']);
  });

  it('gets the latest incarnation that arrives for that address during the verification', () => {
    const { alive, noticesBy, b } = setup();
    alive(NEW, 11, MOVED);
    alive(NEW, 13);
    alive(NEW, 12);
    alive(facts('b', 4), 14, MOVED);
    expect([noticesBy(5_000), b().facts, b().incarnation]).toEqual([['updated'], NEW, 13]);
  });

  it('is ignored if the old address announces a later incarnation during the verification', () => {
    const { alive, noticesBy, b } = setup();
    alive(NEW, 11, MOVED);
    alive(OLD, 12);
    expect([noticesBy(5_000), b().facts]).toEqual([[], OLD]);
  });

  it('is ignored if its record is purged during the verification', () => {
    const { alive, noticesBy, set, context, b } = setup();
    set('b', 'dead');
    alive(NEW, 11, MOVED);
    for (const now of [1, 2]) context.members.nextProbe('a', now, 0);
    expect([noticesBy(5_000), b()]).toEqual([[], undefined]);
  });

  it('is dropped while too many moves are being verified, and accepted when it repeats its claim', () => {
    const { alive, runUntil, set, b } = setup();
    for (let i = 0; i < 1_100; i += 1) {
      const { name } = set(`member-${i}`, 'alive', 2).facts;
      alive({ ...NEW, name }, 1, { ...MOVED, since: 0 });
    }
    alive(NEW, 11, KEPT);
    expect(b().facts).toEqual(OLD);
    runUntil(1_000);
    alive(NEW, 11, KEPT, 1_000);
    expect(b().facts).toEqual(NEW);
  });

  it('can move again although an ack from the first verification arrives late', () => {
    const { alive, noticesBy, contacts } = setup();
    alive(NEW, 11, MOVED);
    noticesBy(400);
    alive(facts('b', 4), 12, { ...MOVED, from: [NEW.addr] }, 400);
    expect([contacts.ack(410, 1), noticesBy(5_000)]).toEqual([true, ['updated']]);
  });

  it.each([
    [10, []],
    [4, ['conflict']],
    [11, ['conflict']],
    [12, ['conflict']],
  ])('after a move at incarnation 11, incarnation %i at the old address causes %j', (incarnation, types) => {
    const { alive, takeNotices, take } = setup();
    alive(NEW, 11, KEPT);
    alive(OLD, incarnation);
    expect([takeNotices(), take('ping')]).toEqual([['updated', ...types], []]);
  });

  it('counts as moved until it restarts with a lower incarnation', () => {
    const { alive, answerPings, mover, set } = setup();
    alive(NEW, 11, KEPT);
    alive(NEW, 12);
    expect(mover.hasMoved('b')).toBe(true);
    set('b', 'left');
    alive(facts('b', 4), 1);
    answerPings();
    expect(mover.hasMoved('b')).toBe(false);
  });

  it.each([
    ['IPv4 and IPv6 addresses', true, [addr(4), addr(5), addr(6), new Uint8Array(16)]],
    ['an invalid address', false, [addr(4), new Uint8Array(500)]],
    ['too many addresses', false, Array.from({ length: 50 }, (_, host) => addr(host))],
  ])('with a history of %s counts as moved: %s', (_, isStored, from) => {
    const { alive, mover } = setup();
    alive(OLD, 11, { ...MOVED, from });
    expect(mover.hasMoved('b')).toBe(isStored);
  });
});

describe('this node', () => {
  /** A node that had incarnation 6 at 10.0.0.1, and has moved to 10.0.0.7. */
  function setup() {
    const node = membershipBench({ lastIncarnation: 5 });
    node.mover.move(0, addr(7), false);
    node.takeNotices();
    const listedAs = (host: number, incarnation: number): void =>
      node.moves.listedAs({ facts: facts('a', host), incarnation }, node.membership.self!);
    return { ...node, listedAs };
  }

  it('announces its most recent former addresses, each once', () => {
    const { mover, membership } = setup();
    const hosts = () => mover.moved?.from.map((bytes) => bytes[3]);
    for (const host of [1, 8]) mover.move(0, addr(host), false);
    expect([hosts(), mover.moved?.since, membership.self?.facts.addr]).toEqual([[7, 1], 5, addr(8)]);
    for (const host of [9, 10, 11]) mover.move(0, addr(host), false);
    expect(hosts()).toEqual([1, 8, 9, 10]);
  });

  it("does not treat a peer's record at another address as a move if this node has never moved", () => {
    const { moves, membership } = membershipBench();
    moves.listedAs({ facts: facts('a', 9), incarnation: 1 }, membership.self!);
    expect(moves.ownsName).toBe(false);
  });

  it('keeps a move from before a restart, and owns its name once a peer lists it', () => {
    const { mover, moves, membership } = membershipBench({ lastIncarnation: 20, moved: MOVED });
    expect(moves.ownsName).toBe(false);
    moves.listedAs(membership.self!, membership.self!);
    expect(moves.ownsName).toBe(true);
    mover.move(0, addr(7), false);
    expect([mover.moved?.since, moves.ownsName]).toEqual([MOVED.since, false]);
  });

  it.each([
    ['its new address', true, 7, 7],
    ['its old address', true, 1, 6],
    ['an earlier process', false, 1, 4],
    ['another address', false, 9, 6],
  ])('owns its name if a peer lists %s: %s', (_, owns, host, incarnation) => {
    const { listedAs, moves } = setup();
    listedAs(host, incarnation);
    expect(moves.ownsName).toBe(owns);
  });

  it('ignores gossip about its old address unless another process answers there', () => {
    const { alive, take, answerPings, takeNotices, listedAs, moves } = setup();
    expect(take('ping')).toMatchObject([{ node: 'a', to: { ip: '10.0.0.1' } }]);
    listedAs(1, 6);
    alive(facts('a', 1), 6);
    expect(takeNotices()).toEqual([]);
    answerPings();
    alive(facts('a', 1), 6);
    expect([takeNotices(), moves.ownsName]).toEqual([['conflict'], false]);
  });

  /** Returns the messages that `b` receives before its first ack, before its second ack, and afterwards. */
  function announce({ withLeave = true, isListed = true, leavesAtStep = -1 }) {
    const node = setup();
    const delivered = vi.fn();
    node.take('ping');
    if (isListed) node.listedAs(1, 6);
    node.mover.announce(0, OLD, withLeave, delivered);
    const steps = [0, 1, 2].map((step) => {
      const messages = [...node.take('alive'), ...node.take('dead')];
      if (step === leavesAtStep) node.membership.leave(0, () => undefined);
      node.answerPings();
      return messages;
    });
    return { steps, deliveries: delivered.mock.calls.length };
  }

  const ALIVE = { to: OLD.address, node: 'a', incarnation: 7 };
  const LEAVE = { to: OLD.address, node: 'a', from: 'a', incarnation: 6, isMove: true };

  it.each([
    [
      'sends a leave and then its address to a peer that needs the leave',
      {},
      [[], [ALIVE, LEAVE], [ALIVE]],
      1,
    ],
    ['sends only its address to other peers', { withLeave: false }, [[], [ALIVE], []], 1],
    ['sends no leave unless it owns its name', { isListed: false }, [[], [ALIVE], []], 1],
    ['announces nothing after it has left', { leavesAtStep: 0 }, [[], [], []], 0],
    ['does not repeat its address after it has left', { leavesAtStep: 1 }, [[], [ALIVE, LEAVE], []], 1],
  ])('%s', (_, options, steps, deliveries) => {
    expect(announce(options)).toMatchObject({ steps, deliveries });
  });
});
