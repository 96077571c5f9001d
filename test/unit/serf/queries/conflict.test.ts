import { describe, expect, it } from 'vitest';
import { hostPort } from '../../../../src/base/address.ts';
import { CodedError } from '../../../../src/base/errors.ts';
import type { Address } from '../../../../src/base/machine.ts';
import type { QueryParams } from '../../../../src/base/requests.ts';
import type { SwimPort } from '../../../../src/serf/context.ts';
import { type ConflictMember, conflictCodec } from '../../../../src/serf/messages.ts';
import { NameConflict } from '../../../../src/serf/queries/conflict.ts';
import type { AnswerSink } from '../../../../src/serf/queries/responses.ts';
import { World } from '../../../../src/sim/world/world.ts';
import { encodeAlive } from '../../../../src/swim/messages/messages.ts';
import { addSerf } from '../../../support/machines/serf-node.ts';
import { bench, facts } from '../../../support/machines/serf-parts.ts';

const SELF = facts('me', 100);

function ballot(over: Partial<ConflictMember> = {}): Uint8Array {
  return conflictCodec.encode({
    name: 'me',
    addr: SELF.addr,
    port: SELF.port,
    tags: new Map(),
    status: 1,
    protocolMin: 1,
    protocolMax: 5,
    protocolCur: 2,
    delegateMin: 2,
    delegateMax: 5,
    delegateCur: 5,
    ...over,
  });
}

const FOR = ballot();
const AGAINST = ballot({ port: 1 });
const UNKNOWN = conflictCodec.encode(null);

function vote(isThere = true, port = {}) {
  const pinged: string[] = [];
  const contact: SwimPort['contact'] = (_now, to, name, answered) => {
    pinged.push(`${name} ${hostPort(to)}`);
    if (isThere) answered(0);
  };
  const on = bench({ port: { contact, members: { liveCount: 2 }, ...port } });
  const sinks: AnswerSink[] = [];
  const asked: QueryParams[] = [];
  const evictions: string[] = [];
  const conflict = new NameConflict(on.context, {
    queries: {
      ask: (_now, params, sink) => {
        asked.push(params);
        sinks.push(sink);
        return { ltime: 1, timeoutMs: 1 };
      },
    },
    reconnectTargets: { add: () => {} },
    evict: (_now, reason) => void evictions.push(reason),
  });
  const noticed = () => conflict.noticed(0, SELF, facts('me', 7));
  const answer = (payload: Uint8Array) => sinks.at(-1)?.(0, { type: 'response', from: 'x', payload });
  const end = () => sinks.at(-1)?.(0, undefined);
  return { on, conflict, asked, pinged, evictions, noticed, answer, end };
}

describe('the name conflict vote', () => {
  it.each([
    ['is lost if no member answers', [], '0 / 0', false],
    ['is won if the only vote is for this node', [FOR], '1 / 1', true],
    ['is lost if the only vote is against this node', [AGAINST], '0 / 1', false],
    ['is lost with one of two votes', [FOR, AGAINST], '1 / 2', false],
    ['is won with two of three votes', [FOR, AGAINST, FOR], '2 / 3', true],
    ['is lost with two of four votes', [FOR, AGAINST, FOR, AGAINST], '2 / 4', false],
    ['counts a voter that does not know the name against this node', [FOR, UNKNOWN], '1 / 2', false],
    [
      'counts a vote for the IPv4-mapped address of this node',
      [ballot({ addr: Buffer.from('00000000000000000000ffff0a000064', 'hex') })],
      '1 / 1',
      true,
    ],
    [
      'ignores responses that are not valid votes',
      [FOR, Uint8Array.of(8, 0x80), Uint8Array.of(6, 0xc1), new Uint8Array(0)],
      '1 / 1',
      true,
    ],
  ])('%s', (_title, ballots, score, stays) => {
    const { on, evictions, noticed, answer, end } = vote();
    noticed();
    for (const payload of ballots) answer(payload);
    expect(evictions).toEqual([]);
    end();
    const text = stays
      ? `majority in name conflict resolution [${score}]`
      : `minority in name conflict resolution, quitting [${score}]`;
    expect(on.texts().at(-1)).toBe(text);
    expect(evictions).toEqual(stays ? [] : [text]);
  });

  it('a forged claim does not stop the node when no member votes and no other node has its name', () => {
    const { on, pinged, asked, evictions, noticed, end } = vote(false);
    noticed();
    end();
    expect(pinged).toEqual(['me 10.0.0.7:7946']);
    expect(on.texts().at(-1)).toBe(
      'ignoring name conflict: no member voted, and no node with this name answers at the other address: 10.0.0.7:7946',
    );
    expect(evictions).toEqual([]);
    noticed();
    expect(asked).toHaveLength(2);
  });

  it('is lost by the votes received, even when the other claimant does not respond', () => {
    const { evictions, noticed, answer, end } = vote(false);
    noticed();
    answer(AGAINST);
    end();
    expect(evictions).toHaveLength(1);
  });

  it('queries the name of this node, and only one vote runs at a time', () => {
    const { asked, noticed, answer, end } = vote();
    noticed();
    noticed();
    expect(asked).toMatchObject([{ name: '_serf_conflict', payload: Buffer.from('me'), timeoutMs: 0 }]);
    answer(FOR);
    end();
    noticed();
    expect(asked).toHaveLength(2);
  });

  it('a vote that cannot start is logged and the next conflict tries again', () => {
    const on = bench();
    let tries = 0;
    const ask = (): never => {
      tries += 1;
      throw new CodedError('ERR_FEATURE', 'Feature not supported');
    };
    const conflict = new NameConflict(on.context, {
      queries: { ask },
      reconnectTargets: { add: () => {} },
      evict: () => expect.fail('nobody voted'),
    });
    conflict.noticed(0, SELF, facts('me', 7));
    conflict.noticed(0, SELF, facts('me', 7));
    expect(tries).toBe(2);
    expect(on.texts()).toContain('Failed to start name resolution query: Feature not supported');
  });

  it('reports the rival until the vote is won', () => {
    const { conflict, noticed, answer, end } = vote();
    noticed();
    expect(conflict.rival).toEqual({ address: facts('me', 7).address, votes: true });
    answer(FOR);
    end();
    expect(conflict.rival).toBeUndefined();
  });

  it('does not start for a conflict between two other nodes', () => {
    const { conflict, asked } = vote();
    conflict.noticed(0, facts('web', 1), facts('web', 2));
    expect([asked, conflict.rival]).toEqual([[], undefined]);
  });

  it('is decided by a vote that arrives, even if this node knows no live peer', () => {
    const { evictions, noticed, answer, end } = vote(true, { members: { liveCount: 1 } });
    noticed();
    answer(AGAINST);
    end();
    expect(evictions).toHaveLength(1);
  });

  it.each([
    ['counts for this node', 50, 0],
    ['counts against this node if the rival has that address', 7, 1],
  ])('a vote for a former address %s', (_title, host, evicted) => {
    const { addr } = facts('me', host);
    const { evictions, noticed, answer, end } = vote(true, { mover: { moved: { from: [addr] } } });
    noticed();
    answer(ballot({ addr }));
    end();
    expect(evictions).toHaveLength(evicted);
  });

  it.each([
    ['is repeated if this node moves', 50, 'alive', 2],
    ['is abandoned if this node moves to the address of the claim', 7, 'alive', 1],
    ['is abandoned if this node moves and leaves', 50, 'leaving', 1],
  ])('%s', (_title, host, state, votes) => {
    const self = { facts: SELF };
    const { on, asked, evictions, noticed, end } = vote(true, { self });
    noticed();
    self.facts = facts('me', host);
    on.context.state = state;
    end();
    expect([asked.length, evictions]).toEqual([votes, []]);
  });

  it('starts again for a new claim after this node has won a tie', () => {
    const { asked, noticed, end } = vote(true, { members: { liveCount: 1 } });
    noticed();
    end();
    noticed();
    expect(asked).toHaveLength(2);
  });

  it.each([
    ['repeated, and a lone node wins the tie', 50],
    ['abandoned', 7],
  ])('starts again for a new claim after a move, by which it was %s', (_how, host) => {
    const self = { facts: SELF };
    const { conflict, asked, evictions, noticed, end } = vote(true, { self, members: { liveCount: 1 } });
    noticed();
    self.facts = facts('me', host);
    end();
    if (asked.length > 1) end();
    asked.length = 0;
    conflict.noticed(0, self.facts, facts('me', 8));
    expect([asked.length, evictions]).toEqual([1, []]);
  });

  it.each([
    ['a majority', [FOR], true],
    ['a minority', [AGAINST], false],
    ['a tie between lone nodes', [], true],
  ])('reports the conflict and %s as findings', (_what, ballots, isWon) => {
    const { on, noticed, answer, end } = vote(true, { members: { liveCount: 1 } });
    const findings = [];
    Object.assign(on.context, { onFinding: (finding) => findings.push(finding) });
    noticed();
    for (const payload of ballots) answer(payload);
    end();
    expect(findings).toMatchObject([
      { type: 'conflict', node: 'me' },
      { type: 'vote', isWon },
    ]);
  });
});

describe('a node that listens on all addresses of its host', () => {
  it('is not stopped by a claim to its name from another of its own addresses, where it would vote against itself', () => {
    const world = new World(1);
    const node = addSerf(world, 'me', 1);
    const other = { ip: '127.0.0.2', port: 7946 };
    const where = { node: 'me', addr: Uint8Array.of(127, 0, 0, 2), port: other.port };
    const vsn = Uint8Array.of(1, 5, 2, 2, 5, 5);
    const claim = encodeAlive({ ...where, meta: new Uint8Array(0), vsn, incarnation: 9 });
    world.add(other, (effects) => ({
      start: () => effects.sendDatagram(node.address, claim),
      datagram: (_now: number, _from: Address, bytes: Uint8Array) =>
        effects.sendDatagram(node.address, Uint8Array.from(bytes)),
      stream() {},
      undeliverable() {},
      tick() {},
      nextDeadline: () => Number.POSITIVE_INFINITY,
    }));
    world.run(60_000);
    expect(node.texts().join()).toContain('conflicts with another node at 127.0.0.2:7946');
    expect(node.evictions).toEqual([]);
  });
});

describe('two lone nodes with one name', () => {
  function meet(joiner: number, seed: number) {
    const world = new World(1);
    const nodes = [addSerf(world, 'twin', 1), addSerf(world, 'twin', 2)] as const;
    nodes[joiner]!.join(nodes[seed]!);
    return { world, nodes };
  }

  it.each([
    [0, 1],
    [1, 0],
  ])('exactly one node exits if node %i joins node %i', (joiner, seed) => {
    const { world, nodes } = meet(joiner, seed);
    world.run(10_000);
    expect(nodes.map(({ serf }) => serf.state)).toEqual(['alive', 'shutdown']);
    world.run(60_000);
    expect(nodes[0].evictions).toEqual([]);
  });

  it('the losing node keeps running if the other node exits after the vote, as a Serf agent would', () => {
    const { world, nodes } = meet(0, 1);
    const hasVoted = () => nodes[0].texts().join().includes('keeping the name');
    for (let ms = 0; ms < 10_000 && !hasVoted(); ms += 100) world.run(100);
    world.kill(nodes[0].address);
    world.run(60_000);
    expect(nodes[1].serf.state).toBe('alive');
  });
});
