import { describe, expect, it } from 'vitest';
import { assert } from '../../../../../src/base/assert.ts';
import { bytesOfText } from '../../../../../src/base/bytes.ts';
import { Duties } from '../../../../../src/features/duties/core/duties.ts';
import type { Duty } from '../../../../../src/features/duties/core/duty.ts';
import type { DutyRule } from '../../../../../src/features/duties/core/ownership.ts';
import { decodeRankMessage, parseRank } from '../../../../../src/features/duties/core/rank-messages.ts';
import { clusterFacts } from '../../../../support/member.ts';
import { GRACE_MS, host, rule } from '../samples.ts';

const SECOND = 1_000;
const STEP_MS = 250;

/** One candidate. Its `rank` command prints `rank`, or fails if that is undefined. */
class Candidate {
  readonly name: string;
  readonly duties: Duties;
  rank: string | undefined;
  rankMs = 0;
  runs = 0;
  tags: Record<string, string> = {};
  /** True if direct messages to this candidate are lost. */
  isDeaf = false;
  #startedAt: number | undefined;

  constructor(name: string, rank: string | undefined, more: Partial<DutyRule> = {}) {
    this.name = name;
    this.rank = rank;
    this.duties = new Duties(0, [rule({ hasRank: true, ...more })]);
  }

  get duty(): Duty {
    return this.duties.get('vip') as Duty;
  }

  runPrograms(now: number): void {
    const { duty } = this;
    if (duty.pendingTransition !== undefined) duty.endNotify(duty.pendingTransition);
    this.#startedAt = duty.election.needsRun ? (this.#startedAt ?? now) : undefined;
    if (this.#startedAt === undefined || now < this.#startedAt + this.rankMs) return;
    this.#startedAt = undefined;
    this.runs += 1;
    duty.supervision.record('rank', this.rank === undefined ? 'no data' : undefined);
    duty.election.endRun(now, this.rank);
  }
}

/** Candidates that see each other's tags one step late. Fails the test if there are ever too many owners. */
function clusterOf(...nodes: Candidate[]) {
  let now = 0;
  const owners = (): string[] => nodes.filter(({ duty }) => duty.phase === 'owning').map(({ name }) => name);
  /** Returns the members that owned the duty during this time, in order. */
  return (ms: number): string[] => {
    const seen = new Set<string>();
    for (const end = now + ms; now < end; now += STEP_MS) {
      const members = nodes.map(({ name, duties, tags }) =>
        host(name, { ...tags, ...Object.fromEntries(duties.tags) }),
      );
      for (const node of nodes) {
        node.duties.evaluate(now, { self: node.name, wall: 1e6 + now, ...clusterFacts(members) });
        node.runPrograms(now);
        for (const { to, message } of node.duty.election.takeMessages())
          nodes
            .find(({ name, isDeaf }) => name === to && !isDeaf)
            ?.duty.election.receive(now, node.name, message);
      }
      assert(owners().length <= (nodes[0]?.duty.rule.count ?? 0), 'the duty has at most `count` owners');
      for (const name of owners()) seen.add(name);
    }
    return [...seen];
  };
}

function candidates(...ranks: (string | undefined)[]) {
  const nodes = ranks.map((rank, index) => new Candidate('abc'.charAt(index), rank));
  const [a, b, c] = nodes as [Candidate, Candidate, Candidate];
  return { a, b, c, run: clusterOf(...nodes) };
}

describe('an election by rank', () => {
  it.each([
    [['9223372036854775807', '9223372036854775806', '5'], 'a'],
    [['-1', '0.25', '.3'], 'c'],
    [['-7', undefined, undefined], 'a'],
    // Of these names, `b` comes first in the rendezvous order.
    [['3', '3.0', '+3'], 'b'],
  ])('among the ranks %j is won by %s', (ranks, winner) => {
    expect(candidates(...ranks).run(GRACE_MS + 3 * SECOND)).toEqual([winner]);
  });

  it('does not run rank while there is an owner, and compares fresh values after the owner has released the duty', () => {
    const { a, b, c, run } = candidates('9', '5', '1');
    expect(run(20 * SECOND)).toEqual(['a']);
    c.duty.election.receive(20 * SECOND, 'b', { duty: 'vip', round: 1, kind: 'request' });
    c.rank = '6';
    expect([run(5 * SECOND), a.runs, b.runs, c.runs]).toEqual([['a'], 1, 1, 1]);
    a.tags = { maint: 'on' };
    expect([run(5 * SECOND), a.runs]).toEqual([['c'], 1]);
    expect(c.duty.why).toBe('c has the highest rank (6)');
  });

  it('fills a duty with two owners with the two highest ranks', () => {
    const run = clusterOf(...['3', '1', '2'].map((rank) => new Candidate(`n${rank}`, rank, { count: 2 })));
    expect(run(GRACE_MS + 4 * SECOND)).toEqual(['n3', 'n2']);
  });

  it('waits for a slow candidate', () => {
    const { c, run } = candidates('1', '2', '3');
    c.rankMs = 9 * SECOND;
    expect(run(GRACE_MS + 12 * SECOND)).toEqual(['c']);
  });

  it('continues without a candidate that does not reply', () => {
    const { a, b, run } = candidates('2', undefined, '1');
    b.isDeaf = true;
    expect([run(GRACE_MS + 4 * SECOND), a.duty.why]).toEqual([[], 'waiting for the rank of b']);
    expect(run(4 * SECOND)).toEqual(['a']);
    expect(a.duty.why).toBe('a has the highest rank (2); b did not report a rank in time');
  });

  it('leaves the duty vacant while all candidates are unfit, and asks them again', () => {
    const { a, b, run } = candidates(undefined, undefined);
    expect([run(40 * SECOND), a.duties.tags.get('duties')]).toEqual([[], 'vip:0:ru']);
    expect(a.duty.why).toBe("a is not eligible: its 'rank' command declared it unfit (no data)");
    b.rank = '1';
    expect(run(6 * SECOND)).toEqual(['b']);
    run(30 * SECOND);
    expect(a.duties.tags.get('duties')).toBe('vip:1:r');
  });

  it('lets a manual move override the ranks, unless the new owner is unfit', () => {
    const { b, c, run } = candidates('9', '1', '2');
    run(10 * SECOND);
    expect(b.duties.take('vip')).toBeUndefined();
    expect(run(5 * SECOND)).toEqual(['b']);
    c.rank = undefined;
    expect(c.duties.take('vip')).toBeUndefined();
    expect(run(5 * SECOND)).toEqual(['a']);
  });

  it.each([
    ['a', '1', 'b'],
    ['b', '1', 'b'],
    ['b', undefined, 'a'],
  ])('yields one owner if only %s has a rank command, which prints %s', (ranked, rank, winner) => {
    const run = clusterOf(
      ...['a', 'b'].map((name) => new Candidate(name, rank, { hasRank: name === ranked })),
    );
    expect(run(30 * SECOND)).toEqual([winner]);
  });
});

it.each(['', '.', '-', '1e3', '0x10', '1 2', 'NaN', '9'.repeat(41)])('%j is not a valid rank', (value) => {
  expect(parseRank(value)).toBeUndefined();
  expect(
    decodeRankMessage(bytesOfText(JSON.stringify({ duty: 'vip', round: 1, kind: 'value', value }))),
  ).toBeUndefined();
});
