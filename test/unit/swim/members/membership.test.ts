import { describe, expect, it } from 'vitest';
import { ipBytes } from '../../../../src/base/address.ts';
import {
  decodeAlive,
  decodeDead,
  decodePing,
  decodeSuspect,
  encodeAck,
  encodeDead,
  encodePushPull,
  encodeSuspect,
  MessageType,
  type PushPullNode,
} from '../../../../src/swim/messages/messages.ts';
import { encodeCompound } from '../../../../src/wire/compound.ts';
import {
  aliveOf,
  type LoneSwim,
  loneSwim,
  NO_FAST_FAILURE,
  STILL,
  THERE,
  VSN,
} from '../../../support/machines/lone-swim.ts';

const NOTHING = new Uint8Array(0);
/** Only gossip's rounds run, one target each, each message sent once: what is queued comes out within a second. */
const GOSSIPING = { ...STILL, gossipIntervalMs: 100, gossipNodes: 1, retransmitMult: 1, newsAtOnce: false };

const suspect = (node: string, incarnation: number, from = 'x'): Uint8Array =>
  encodeSuspect({ node, incarnation, from });
const dead = (node: string, incarnation: number, from = 'x'): Uint8Array =>
  encodeDead({ node, incarnation, from });

function member(node: LoneSwim, name: string) {
  const found = node.swim.members.get(name);
  return found && { status: found.status, incarnation: found.incarnation, since: found.since };
}

function ackPings(node: LoneSwim): void {
  for (const { message } of node.takeSent().filter((sent) => sent.message[0] === MessageType.ping))
    node.receive(encodeAck({ seqNo: decodePing(message.subarray(1)).seqNo, payload: null }));
}

/** A machine whose earlier broadcasts are spent; z is a living peer that hears its gossip. */
function settled(options: Parameters<typeof loneSwim>[0] = {}): LoneSwim {
  const node = loneSwim({ ...GOSSIPING, ...options });
  node.receive(aliveOf('z', 26));
  node.pass(2000);
  node.takeSent();
  return node;
}

/** Message types gossiped now, in no order. */
function queued(node: LoneSwim): number[] {
  node.pass(1000);
  return gossiped(node).map(({ message }) => message[0] ?? -1);
}

/** The messages sent, after answering the pings that gossip for suspect and dead members waits for. */
function gossiped(node: LoneSwim): ReturnType<LoneSwim['takeSent']> {
  const said = node.takeSent();
  const pings = said.filter(
    ({ message }) =>
      message[0] === MessageType.ping &&
      member(node, decodePing(message.subarray(1)).node)?.status !== 'alive',
  );
  for (const { to, message } of pings)
    node.receive(encodeAck({ seqNo: decodePing(message.subarray(1)).seqNo, payload: null }), to);
  return [...said.filter((each) => !pings.includes(each)), ...node.takeSent()];
}

const { alive: ALIVE, suspect: SUSPECT, dead: DEAD } = MessageType;

describe('an alive message', () => {
  it('of a new member: listed, a join notice, one broadcast', () => {
    const node = settled();
    node.receive(aliveOf('b', 2));
    expect(member(node, 'b')).toMatchObject({ status: 'alive', incarnation: 1, since: 2000 });
    expect(node.noticeTypes('b')).toEqual(['joined']);
    expect(queued(node)).toEqual([ALIVE]);
  });

  it('about a suspect: older and equal change nothing, newer clears it without a join notice', () => {
    const node = settled({ probeIntervalMs: 100_000 });
    node.receive(aliveOf('b', 2, { incarnation: 2 }));
    node.receive(suspect('b', 2));
    queued(node);
    node.receive(aliveOf('b', 2, { incarnation: 1 }));
    node.receive(aliveOf('b', 2, { incarnation: 2 }));
    expect(member(node, 'b')?.status).toBe('suspect');
    expect(queued(node)).toEqual([]);
    node.receive(aliveOf('b', 2, { incarnation: 3 }));
    expect(member(node, 'b')).toMatchObject({ status: 'alive', incarnation: 3, since: node.now });
    expect(node.noticeTypes('b')).toEqual(['joined']);
    expect(queued(node)).toEqual([ALIVE]);
  });

  it('newer with the same metadata: the incarnation moves, the time of the status does not, no notice', () => {
    const node = settled();
    node.receive(aliveOf('b', 2));
    const { since } = member(node, 'b')!;
    node.pass(500);
    node.receive(aliveOf('b', 2, { incarnation: 2 }));
    expect(member(node, 'b')).toEqual({ status: 'alive', incarnation: 2, since });
    expect(node.noticeTypes('b')).toEqual(['joined']);
  });

  it('newer with other metadata: an update notice with it; absent and empty metadata are the same', () => {
    const node = settled();
    node.receive(aliveOf('b', 2));
    node.receive(aliveOf('b', 2, { incarnation: 2, meta: NOTHING }));
    node.receive(aliveOf('b', 2, { incarnation: 3, meta: Buffer.from('m') }));
    expect(node.noticeTypes('b')).toEqual(['joined', 'updated']);
    const last = node.notices.at(-1)!;
    expect('member' in last && Buffer.from(last.member.facts.meta).toString()).toBe('m');
  });

  it('from another node about this node leaves the local metadata unchanged and is refuted once', () => {
    const node = settled();
    node.receive(aliveOf('a', 1, { incarnation: 9, meta: Buffer.from('not mine') }));
    expect(node.swim.self.facts.meta).toEqual(NOTHING);
    node.pass(1000);
    const said = node.takeSent();
    expect(said).toHaveLength(1);
    expect(decodeAlive(said[0]!.message.subarray(1))).toMatchObject({
      node: 'a',
      incarnation: 10,
      meta: NOTHING,
    });
    expect(node.swim.healthScore).toBe(1);
  });

  it('adds the release of an agent known so far only through Serf, and changes nothing else', () => {
    const node = settled();
    const short = Uint8Array.of(1, 5, 1, 2, 5, 5);
    const full = Uint8Array.of(...short, 0, 2, 0);
    node.receive(aliveOf('b', 2, { vsn: short, incarnation: 4 }));
    queued(node);
    const vsn = (): Uint8Array | undefined => node.swim.members.get('b')?.facts.vsn;
    node.receive(aliveOf('b', 2, { vsn: full, incarnation: 3 }));
    node.receive(aliveOf('b', 2, { vsn: full, incarnation: 4, meta: Uint8Array.of(1) }));
    expect(vsn()).toEqual(short);
    node.receive(aliveOf('b', 2, { vsn: full, incarnation: 4 }));
    node.receive(aliveOf('b', 2, { vsn: short, incarnation: 4 }));
    expect(vsn()).toEqual(full);
    expect([node.noticeTypes('b'), queued(node)]).toEqual([['joined'], []]);
  });

  it('about this node from a peer that dropped the release is not a false claim', () => {
    const node = settled({ release: [0, 2, 0] });
    const { facts, incarnation } = node.swim.self;
    node.receive(aliveOf('a', 1, { vsn: facts.vsn.slice(0, 6), incarnation }));
    expect([node.swim.self.incarnation, queued(node)]).toEqual([incarnation, []]);
  });

  it('of a living name at another address: a conflict notice, nothing else', () => {
    const node = settled();
    node.receive(aliveOf('b', 2));
    queued(node);
    node.receive(aliveOf('b', 3, { incarnation: 9, meta: Buffer.from('m') }));
    expect(node.notices.filter((n) => n.type === 'conflict')).toMatchObject([
      { existing: { facts: { address: { ip: '10.0.0.2' } } }, other: { address: { ip: '10.0.0.3' } } },
    ]);
    expect(node.swim.members.get('b')!.facts.address.ip).toBe('10.0.0.2');
    expect(queued(node)).toEqual([]);
  });

  it('of our name at another address: a conflict notice, no refutation', () => {
    const node = settled();
    node.receive(aliveOf('a', 77, { incarnation: 9 }));
    expect(node.notices.filter((n) => n.type === 'conflict')).toHaveLength(1);
    expect(node.swim.self.incarnation).toBe(1);
    expect(queued(node)).toEqual([]);
  });

  it('a dead name moves after the reclaim time, to whatever incarnation, and joins again', () => {
    const node = settled({ deadNodeReclaimTimeMs: 10 });
    node.receive(aliveOf('b', 2, { incarnation: 5 }));
    node.receive(dead('b', 5));
    node.receive(aliveOf('b', 3, { incarnation: 1 }));
    expect(member(node, 'b')?.status).toBe('dead');
    node.pass(11);
    node.receive(aliveOf('b', 3, { incarnation: 1, meta: Buffer.from('m'), port: 8000 }));
    ackPings(node);
    expect(member(node, 'b')).toMatchObject({ status: 'alive', incarnation: 1 });
    expect(node.swim.members.get('b')!.facts.address).toEqual({ ip: '10.0.0.3', port: 8000 });
    expect(node.noticeTypes('b')).toEqual(['joined', 'failed', 'joined']);
  });

  it('a left name moves once it answers; at its old address it needs a higher incarnation', () => {
    const node = settled();
    node.receive(aliveOf('b', 2, { incarnation: 5 }));
    node.receive(dead('b', 5, 'b'));
    node.receive(aliveOf('b', 2, { incarnation: 5 }));
    expect(member(node, 'b')?.status).toBe('left');
    node.receive(aliveOf('b', 3, { incarnation: 1 }));
    expect(member(node, 'b')?.status).toBe('left');
    ackPings(node);
    expect(member(node, 'b')).toMatchObject({ status: 'alive', incarnation: 1 });
    expect(node.noticeTypes('b')).toEqual(['joined', 'left', 'joined']);
  });

  it('port 0 means our own port', () => {
    const node = settled();
    node.receive(aliveOf('b', 2, { port: 0 }));
    expect(node.swim.members.get('b')!.facts).toMatchObject({ port: 7946, address: { port: 7946 } });
  });

  it('where we speak protocol 1, every port is ours', () => {
    const node = settled({ protocolVersion: 1 });
    node.receive(aliveOf('b', 2, { port: 8000 }));
    expect(node.swim.members.get('b')!.facts.port).toBe(7946);
  });

  it('keeps nine bytes of versions', () => {
    const node = settled();
    node.receive(aliveOf('b', 2, { vsn: Uint8Array.of(...VSN, 1, 2, 3, 4) }));
    expect([...node.swim.members.get('b')!.facts.vsn]).toEqual([...VSN, 1, 2, 3]);
  });

  it.each([
    ['no name', aliveOf('', 2), 'alive-nameless'],
    ['a name nobody could ping', aliveOf('n'.repeat(1025), 2), 'alive-name-too-long'],
    ['an address of five bytes', aliveOf('b', 2, { addr: new Uint8Array(5) }), 'alive-address'],
    [
      'a minimum above the maximum',
      aliveOf('b', 2, { vsn: Uint8Array.of(4, 3, 2, 2, 5, 5) }),
      'alive-version',
    ],
  ])('with %s is dropped and counted', (_case, message, counter) => {
    const node = settled();
    node.receive(message);
    expect(node.swim.counters.get(`drop:${counter}`)).toBe(1);
    expect(node.swim.members.size).toBe(2);
  });

  it('the delegate may refuse any of them, also at an equal address', () => {
    const node = settled();
    node.receive(aliveOf('b', 2));
    node.admit = () => 'no';
    node.receive(aliveOf('c', 3));
    node.receive(aliveOf('b', 2, { incarnation: 7 }));
    expect(node.swim.members.get('c')).toBeUndefined();
    expect(member(node, 'b')?.incarnation).toBe(1);
  });

  it('with metadata too large for a datagram is stored but not broadcast', () => {
    const node = settled();
    const random = Uint8Array.from({ length: 5000 }, (_, i) => (i * 7919) >> 3);
    node.receive(aliveOf('b', 2, { meta: random }));
    expect(node.noticeTypes('b')).toEqual(['joined']);
    expect(queued(node)).toEqual([]);
    expect(node.swim.counters.get('drop:broadcast-too-large')).toBe(1);
  });
});

describe('an accusation', () => {
  it.each([
    ['a suspect message about an unknown name', suspect('nobody', 1)],
    ['a dead message about an unknown name', dead('nobody', 1)],
    ['a dead message about an older incarnation', dead('b', 1)],
  ])('is ignored: %s', (_case, message) => {
    const node = settled();
    node.receive(aliveOf('b', 2, { incarnation: 2 }));
    queued(node);
    node.receive(message);
    expect(member(node, 'b')?.status).toBe('alive');
    expect(queued(node)).toEqual([]);
  });
});

describe('a suspect message', () => {
  it('valid: marks the member suspect without a notice and is rebroadcast; a dead message later replaces it in the queue', () => {
    const node = settled({ probeIntervalMs: 0 });
    node.receive(aliveOf('b', 2));
    queued(node);
    node.receive(suspect('b', 4));
    expect(member(node, 'b')).toMatchObject({ status: 'suspect', incarnation: 4, since: node.now });
    expect(node.noticeTypes('b')).toEqual(['joined']);
    // An interval of 0 leaves no time to object but for the last question.
    node.pass(499);
    expect(member(node, 'b')?.status).toBe('suspect');
    node.takeSent();
    node.pass(1);
    expect(member(node, 'b')?.status).toBe('dead');
    expect(node.noticeTypes('b')).toEqual(['joined', 'failed']);
    expect(queued(node)).toEqual([DEAD]);
  });

  it('repeated by the same node: the timeout is unchanged and nothing is rebroadcast', () => {
    const node = settled({ probeIntervalMs: 100_000 });
    node.receive(aliveOf('b', 2));
    node.receive(suspect('b', 1, 'c'));
    const { since } = member(node, 'b')!;
    expect(queued(node)).toEqual([SUSPECT]);
    node.receive(suspect('b', 1, 'c'));
    expect(member(node, 'b')?.since).toBe(since);
    expect(queued(node)).toEqual([]);
  });

  it('from another node shortens the timeout and is rebroadcast with that name; the incarnation is unchanged', () => {
    const node = settled({ ...NO_FAST_FAILURE, probeIntervalMs: 1000 });
    node.meet('b', 'c', 'd', 'e');
    queued(node);
    node.receive(suspect('b', 1, 'c'));
    const start = node.now;
    queued(node);
    node.receive(suspect('b', 9, 'd'));
    node.pass(100);
    const told = gossiped(node).filter(({ message }) => message[0] === SUSPECT);
    expect(told.map(({ message }) => decodeSuspect(message.subarray(1)))).toEqual([
      { node: 'b', incarnation: 9, from: 'd' },
    ]);
    expect(member(node, 'b')?.incarnation).toBe(1);
    while (member(node, 'b')?.status === 'suspect') node.pass(20);
    // LAN with six members wants two confirmations: 24 s without, 11.381 s with one.
    expect(node.now - start).toBeGreaterThanOrEqual(11_381);
    expect(node.now - start).toBeLessThanOrEqual(11_420);
  });

  it('about this node: broadcasts alive once and costs one health point', () => {
    const node = settled();
    node.receive(suspect('a', 1));
    expect(node.swim.self).toMatchObject({ status: 'alive', incarnation: 2 });
    expect(node.swim.healthScore).toBe(1);
    expect(queued(node)).toEqual([ALIVE]);
  });

  it('about this node that was already refuted is answered directly to the node that repeats it', () => {
    const node = settled();
    node.receive(suspect('a', node.swim.self.incarnation));
    const { incarnation } = node.swim.self;
    node.takeSent();
    node.receive(suspect('a', incarnation - 1));
    const [answer] = node.takeSent();
    expect(answer?.to).toEqual(THERE);
    expect(decodeAlive(answer!.message.subarray(1))).toMatchObject({ node: 'a', incarnation });
    expect(node.swim.healthScore).toBe(1);
  });

  it('that other members have refuted is answered too, by one datagram however many they are', () => {
    const node = settled();
    const names = ['p', 'q', 'r', 's'];
    const refutation = { incarnation: 2, meta: new Uint8Array(500) };
    for (const [i, name] of names.entries()) node.receive(aliveOf(name, 20 + i, refutation));
    node.takeSent();
    node.receive(encodeCompound(names.map((name) => suspect(name, 1))));
    const answers = node
      .takeSent()
      .map(({ to, message }) => [to, decodeAlive(message.subarray(1)).incarnation]);
    expect(answers).toEqual(Array(2).fill([THERE, 2]));
    expect(node.swim.members.counts.suspect).toBe(0);
  });

  it('about members that are dead here is confirmed once to each sender, in one datagram', () => {
    const node = settled();
    node.meet('b', 'c', 'e');
    node.receive(aliveOf('d', 9, { vsn: Uint8Array.of(1, 5, 1, 2, 5, 5) }));
    for (const name of ['b', 'c']) node.receive(dead(name, 1, 'e'));
    node.takeSent();
    node.receive(encodeCompound([suspect('b', 1, 'd'), suspect('c', 1, 'd'), suspect('b', 1, 'd')]));
    const answers = node.takeSent().filter(({ to }) => to.port === THERE.port && to.ip === THERE.ip);
    expect(answers.map(({ message }) => decodeSuspect(message.subarray(1)))).toEqual([
      { node: 'b', incarnation: 1, from: 'a' },
      { node: 'c', incarnation: 1, from: 'a' },
    ]);
    // Where it is dead by now, our answer accuses it, and the accuser would confirm that in turn.
    node.receive(suspect('b', 1, 'd'));
    expect(node.takeSent()).toEqual([]);
    // Who only passes the same accusation on needs it as much.
    node.receive(suspect('b', 1, 'd'), { ip: '10.0.0.4', port: 7946 });
    expect(node.takeSent()).toHaveLength(1);
  });
});

describe('a dead message', () => {
  it('valid: marks the member dead with one notice and is rebroadcast; a second one does nothing', () => {
    const node = settled();
    node.receive(aliveOf('b', 2));
    queued(node);
    node.receive(dead('b', 3));
    node.receive(dead('b', 4, 'b'));
    expect(queued(node)).toEqual([DEAD]);
    node.receive(aliveOf('b', 2, { incarnation: 3 }));
    expect(member(node, 'b')).toMatchObject({ status: 'dead', incarnation: 3 });
    expect(node.noticeTypes('b')).toEqual(['joined', 'failed']);
  });

  it('ends a suspicion: no second death when its time would have been over', () => {
    const node = settled({ probeIntervalMs: 1000 });
    node.receive(aliveOf('b', 2));
    node.receive(suspect('b', 1));
    node.receive(dead('b', 1, 'b'));
    node.pass(20_000);
    expect(member(node, 'b')?.status).toBe('left');
    expect(node.noticeTypes('b')).toEqual(['joined', 'left']);
  });

  it('about this node while it is not leaving: broadcasts alive once and costs one health point', () => {
    const node = settled();
    node.receive(dead('a', 6));
    expect(node.swim.self).toMatchObject({ status: 'alive', incarnation: 7 });
    expect(node.swim.healthScore).toBe(1);
    expect(queued(node)).toEqual([ALIVE]);
  });
});

describe('leaving', () => {
  it('keeps the incarnation, ignores later claims about this node, and answers as left', () => {
    const node = settled();
    node.swim.leave(node.now, 1, 5000);
    node.receive(suspect('a', 9));
    node.receive(dead('a', 9));
    node.receive(aliveOf('a', 1, { incarnation: 9 }));
    expect(node.swim.self).toMatchObject({ status: 'left', incarnation: 1 });
    expect(node.noticeTypes('a')).toEqual(['joined', 'left']);
    expect(queued(node)).toEqual([DEAD]);
    expect(node.outcomes.get(1)).toEqual({ type: 'sent' });
  });

  it('a second time succeeds at once', () => {
    const node = settled();
    node.swim.leave(node.now, 1, 5000);
    node.swim.leave(node.now, 2, 5000);
    expect(node.outcomes.get(2)).toEqual({ type: 'sent' });
  });

  it.each([
    [5000, { type: 'timeout' }],
    [0, undefined],
  ])('unheard, with timeout %i, ends as %o', (timeout, outcome) => {
    const node = settled({ gossipIntervalMs: 0 });
    node.swim.leave(node.now, 1, timeout);
    expect(node.outcomes.get(1)).toBeUndefined();
    node.pass(1e7);
    expect(node.outcomes.get(1)).toEqual(outcome);
  });
});

describe('a push/pull', () => {
  const entry = (name: string, host: number, state: number, incarnation: number): PushPullNode => ({
    name,
    addr: ipBytes(`10.0.0.${host}`) ?? NOTHING,
    port: 7946,
    meta: NOTHING,
    incarnation,
    state,
    vsn: VSN,
  });
  const exchange = (node: LoneSwim, nodes: readonly PushPullNode[], join = false): void =>
    void node.accept(encodePushPull({ join, nodes, userState: Buffer.from('s') }));

  it('is merged entry by entry: alive over suspect, suspect, dead as suspect, new', () => {
    const node = settled({ probeIntervalMs: 1000 });
    node.meet('b', 'c', 'd');
    node.receive(suspect('b', 1));
    const before = node.notices.length;
    exchange(node, [entry('b', 2, 0, 2), entry('c', 3, 1, 1), entry('d', 4, 2, 1), entry('e', 5, 0, 2)]);
    expect(member(node, 'b')).toMatchObject({ status: 'alive', incarnation: 2 });
    expect(member(node, 'c')?.status).toBe('suspect');
    expect(member(node, 'd')?.status).toBe('suspect');
    expect(member(node, 'e')?.status).toBe('alive');
    expect(node.notices.slice(before).map((n) => n.type)).toEqual(['joined']);
  });

  it('accepts a left status, and attributes the resulting suspicions to this node', () => {
    const node = settled({ probeIntervalMs: 1000 });
    node.meet('b', 'c');
    queued(node);
    exchange(node, [entry('b', 2, 3, 1), entry('c', 3, 2, 1)]);
    expect(member(node, 'b')?.status).toBe('left');
    node.pass(100);
    const told = gossiped(node).filter(({ message }) => message[0] === SUSPECT);
    expect(decodeSuspect(told[0]!.message.subarray(1))).toMatchObject({ node: 'c', from: 'a' });
  });

  it('does not add unknown names that are not alive, and counts unknown states', () => {
    const node = settled();
    exchange(node, [
      entry('b', 2, 1, 1),
      entry('c', 3, 2, 1),
      entry('d', 4, 3, 1),
      entry('e', 5, 9, 1),
      entry('f', 6, -1, 1),
    ]);
    expect(node.swim.members.size).toBe(2);
    expect(node.swim.counters.get('drop:push-pull-state')).toBe(2);
  });

  it('refutes state from an earlier run of this node', () => {
    for (const state of [1, 2, 3]) {
      const node = settled();
      exchange(node, [entry('a', 1, state, 5)], true);
      expect(node.swim.self).toMatchObject({ status: 'alive', incarnation: 6 });
    }
  });

  it('sends the alive message of a restarted node at once, without alive messages for the other members', () => {
    const node = loneSwim({ ...STILL, gossipIntervalMs: 1e9 });
    exchange(node, [entry('a', 1, 3, 5), entry('b', 2, 0, 1), entry('c', 3, 0, 1)], true);
    const told = node.takeSent().filter(({ message }) => message[0] === MessageType.alive);
    expect(told.map(({ message }) => decodeAlive(message.subarray(1)).node)).toContain('a');
    expect(told.map(({ message }) => decodeAlive(message.subarray(1)).node)).not.toContain('b');
  });

  it('one entry of an incompatible version, of whatever state, stops all of it', () => {
    for (const state of [0, 1, 2, 3]) {
      const node = settled();
      exchange(node, [
        entry('b', 2, 0, 1),
        { ...entry('c', 3, state, 1), vsn: Uint8Array.of(1, 5, 9, 2, 5, 5) },
      ]);
      expect(node.swim.members.get('b')).toBeUndefined();
      expect(node.received).toEqual([]);
      expect(node.swim.counters.get('drop:push-pull-version')).toBe(1);
    }
  });

  it('the merge delegate sees all of a join and may refuse it; it is not asked in anti-entropy', () => {
    const node = settled();
    const asked: string[] = [];
    node.admit = (members, merging) => {
      if (!merging) return undefined;
      asked.push(members.map(({ name }) => name).join());
      return 'no';
    };
    exchange(node, [entry('b', 2, 0, 1), entry('c', 3, 2, 1)], true);
    expect(asked).toEqual(['b,c']);
    expect([node.swim.members.size, node.received]).toEqual([2, []]);
    exchange(node, [entry('b', 2, 0, 1)], false);
    expect(asked).toHaveLength(1);
    expect(node.swim.members.size).toBe(3);
  });
});

it('members beyond the limit are refused and counted; known ones still change', () => {
  const node = settled({ membersLimit: 4 });
  for (const [host, name] of ['b', 'c', 'd'].entries()) node.receive(aliveOf(name, host + 2));
  expect([node.swim.members.size, node.swim.members.get('d')]).toEqual([4, undefined]);
  expect(node.swim.counters.get('drop:alive-too-many')).toBe(1);
  node.receive(aliveOf('b', 2, { incarnation: 5 }));
  expect(node.swim.members.get('b')?.incarnation).toBe(5);
});

describe('allowed address ranges', () => {
  const inside = { cidrsAllowed: [{ addr: Uint8Array.of(10, 0, 0, 0), bits: 24 }] };
  const OUTSIDE = { ip: '10.1.0.1', port: 7946 };

  it('a datagram from or about an address outside the ranges is ignored', () => {
    const node = settled(inside);
    node.receive(aliveOf('b', 2), OUTSIDE);
    node.receive(aliveOf('c', 3, { addr: Uint8Array.of(10, 1, 0, 3) }));
    expect(node.swim.members.size).toBe(2);
    expect(node.swim.counters.get('drop:alive-outside-cidr')).toBe(2);
  });

  it('a push/pull is checked against the addresses it contains, not its source address', () => {
    const node = settled(inside);
    const at = (name: string, ip: string): PushPullNode => ({
      name,
      addr: ipBytes(ip) ?? NOTHING,
      port: 7946,
      meta: NOTHING,
      incarnation: 1,
      state: 0,
      vsn: VSN,
    });
    const nodes = [at('b', '10.0.0.2'), at('c', '10.1.0.3')];
    node.accept(encodePushPull({ join: true, nodes, userState: NOTHING }), OUTSIDE);
    expect(node.swim.members.get('b')?.status).toBe('alive');
    expect(node.swim.members.get('c')).toBeUndefined();
  });

  it('a node that excludes itself does not list itself and keeps running', () => {
    const node = loneSwim({
      ...GOSSIPING,
      cidrsAllowed: [{ addr: Uint8Array.of(192, 168, 0, 0), bits: 16 }],
    });
    expect(node.swim.members.size).toBe(0);
    node.receive(suspect('a', 1));
    node.receive(dead('a', 1));
    node.pass(60_000);
    node.swim.leave(node.now, 1, 5000);
    expect(node.outcomes.get(1)).toEqual({ type: 'sent' });
  });
});

/** The pings to a member since the last call, and what was said with them. */
function asked(node: LoneSwim, host: number): { seqNo: number; with: number[] } | undefined {
  const messages = node
    .takeSent()
    .flatMap(({ to, message }) => (to.ip === `10.0.0.${host}` ? [message] : []));
  const ping = messages.find(([type]) => type === MessageType.ping);
  if (ping === undefined) return undefined;
  return { seqNo: decodePing(ping.subarray(1)).seqNo, with: messages.map(([type]) => type ?? -1) };
}

describe('an accused member is pinged', () => {
  const answer = (node: LoneSwim, seqNo: number): void => node.receive(encodeAck({ seqNo, payload: null }));

  it('shortly before the suspicion expires; an ack extends the suspicion', () => {
    const node = settled({ probeIntervalMs: 1000 });
    node.meet('b', 'c', 'd', 'e');
    node.receive(suspect('b', 1, 'c'));
    node.receive(suspect('b', 1, 'd'));
    node.receive(suspect('b', 1, 'e'));
    // LAN, six members: four seconds after two confirmations.
    node.pass(3_499);
    node.takeSent();
    node.pass(1);
    const question = asked(node, 2);
    expect(question?.with).toContain(SUSPECT);
    answer(node, question!.seqNo);
    node.pass(3_999);
    expect(member(node, 'b')?.status).toBe('suspect');
    node.pass(1);
    expect(node.noticeTypes('b')).toEqual(['joined', 'failed']);
  });

  it.each([
    ['suspected', (node: LoneSwim) => node.receive(suspect('c', 1, 'd'))],
    ['dead', (node: LoneSwim) => node.receive(dead('c', 1, 'd'))],
    [
      'back from the dead',
      (node: LoneSwim) => {
        node.receive(dead('c', 1, 'd'));
        node.receive(aliveOf('c', 3, { incarnation: 2 }));
      },
    ],
  ])(
    'when its accuser is %s: it is declared dead only if it does not respond, and no other member pings it then',
    (_case, act) => {
      for (const answers of [true, false]) {
        const node = settled({ probeIntervalMs: 100_000 });
        node.meet('b', 'c', 'd', 'e', 'f');
        queued(node);
        act(node);
        queued(node);
        node.receive(dead('b', 1, 'c'));
        expect(member(node, 'b')?.status).toBe('alive');
        const question = asked(node, 2);
        expect(question?.with).toContain(SUSPECT);
        if (answers) answer(node, question!.seqNo);
        node.pass(500);
        expect(member(node, 'b')?.status).toBe(answers ? 'alive' : 'dead');
        const told = node.takeSent().flatMap(({ message }) => (message[0] === DEAD ? [message] : []));
        node.pass(500);
        told.push(...node.takeSent().flatMap(({ message }) => (message[0] === DEAD ? [message] : [])));
        const accusers = told.map((message) => decodeDead(message.subarray(1)).from);
        expect(new Set(accusers)).toEqual(new Set(answers ? [] : ['a']));
      }
    },
  );

  it('but not when its accuser is healthy: the claim is accepted and rebroadcast at once', () => {
    const node = settled();
    node.meet('b', 'c', 'd');
    queued(node);
    node.receive(dead('b', 1, 'c'));
    expect(member(node, 'b')?.status).toBe('dead');
    expect(queued(node)).toEqual([DEAD]);
  });

  it('by partitioned members when the first member of the other side returns', () => {
    const node = settled();
    const names = [...'bcdefghijk'];
    node.meet(...names);
    queued(node);
    for (const name of names) node.receive(dead(name, 1, 'x'));
    queued(node);
    node.receive(aliveOf('b', 2, { incarnation: 2 }));
    const pinged = new Set(
      node.takeSent().flatMap(({ to, message }) => (message[0] === MessageType.ping ? [to.ip] : [])),
    );
    expect(pinged).toEqual(new Set(names.slice(1).map((_, at) => `10.0.0.${at + 3}`)));
  });
});

describe('a death', () => {
  it('is rebroadcast, but as a local suspicion when eight or more members are missing and no more than that remain', () => {
    const node = settled();
    const names = [...'bcdefghi'];
    node.meet(...names);
    queued(node);
    for (const name of names.slice(0, 7)) {
      node.receive(dead(name, 1, 'x'));
      expect(queued(node)).toContain(DEAD);
    }
    while (queued(node).length > 0);
    node.receive(dead('i', 1, 'x'));
    expect(member(node, 'i')?.status).toBe('dead');
    expect(new Set(queued(node))).toEqual(new Set([SUSPECT]));
  });
});
