import { describe, expect, it } from 'vitest';
import { SWIM_DEFAULTS, type SwimConfig } from '../../../../src/swim/config.ts';
import { facts } from '../../../support/machines/serf-parts.ts';
import { membershipBench } from './node.ts';

const B = facts('b', 2);
const [MIN_MS, MAX_MS] = [4_000, 24_000];
const START = 1_000;
const claim = (from: string) => ({ name: 'b', incarnation: 1, from });

/** A node that learns at the time START that the given nodes suspect `b`. Three nodes shorten the timeout to MIN_MS. */
function setup(suspecting: readonly string[], config: Partial<SwimConfig> = {}) {
  const node = membershipBench({ suspicionMult: 4, suspicionMaxTimeoutMult: 6, ...config });
  node.alive(B, 1);
  node.add(3, 'alive');
  node.takeNotices();
  for (const from of suspecting) node.membership.suspect(START, claim(from));
  const death = () => {
    node.runUntil(60_000);
    return node.notices.flatMap((notice) => ('death' in notice ? notice.death : []))[0];
  };
  return { ...node, death };
}

describe('a suspicion', () => {
  it('reports each suspecting node once, and then the refutation', () => {
    const { findings, alive, death } = setup(['c', 'c', 'd', 'd']);
    for (const incarnation of [2, 3]) alive(B, incarnation);
    expect(findings).toEqual([
      { type: 'suspect', node: 'b', by: 'c' },
      { type: 'confirm', node: 'b', by: 'd' },
      { type: 'refute', node: 'b' },
    ]);
    expect(death()).toBeUndefined();
  });

  it('limits the number of reported confirmations', () => {
    const { findings } = setup(Array.from({ length: 100 }, (_, i) => `member-${i}`));
    expect(findings.length).toBeLessThan(100);
  });

  it.each([
    [['c'], 0, MAX_MS, [1]],
    [['c', 'd', 'e', 'f'], 3, MIN_MS, undefined],
  ])('by %j expires with %i confirmations after %i ms', (nodes, confirmations, tookMs, degraded) => {
    const { death, metrics, logs } = setup(nodes);
    expect(death()).toEqual({ proof: 'timeout', by: 'a', confirmations, tookMs });
    expect(metrics['memberlist.degraded.timeout']).toEqual(degraded);
    expect(logs).toMatchObject([{ fields: { node: 'b' } }]);
  });

  it('lasts the maximum timeout if the only required confirmation is missing', () => {
    expect(setup(['c'], { suspicionMult: 3 }).death()?.tookMs).toBe(6 * 3_000);
  });

  it('expires after the minimum timeout if dynamic suspicion is off', () => {
    const lifeguard = { ...SWIM_DEFAULTS.lifeguard, dynamicSuspicion: false };
    expect(setup(['c'], { lifeguard }).death()?.tookMs).toBe(MIN_MS);
  });

  it("adds its duration and confirmations to a peer's dead claim", () => {
    const { membership, death } = setup(['c', 'd']);
    membership.dead(START + 700, claim('e'));
    expect(death()).toEqual({ proof: 'told', by: 'e', confirmations: 1, tookMs: 700 });
  });

  it('lasts another minimum timeout if the member answers the final ping', () => {
    const { runUntil, answerPings, death } = setup(['c', 'd', 'e']);
    runUntil(START + 3_600);
    answerPings(START + 3_600);
    expect(death()?.tookMs).toBe(3_600 + MIN_MS);
  });

  it('expires even if there is no capacity for the final ping', () => {
    const { pings, death } = setup(['c']);
    pings.ask = () => false;
    expect(death()?.proof).toBe('timeout');
  });

  describe.each([
    ['refuted', true],
    ['joined', false],
  ] as const)('while many members have just %s', (sign, isPinged) => {
    function overloadUntil(end: number) {
      const node = setup(['c', 'd', 'e']);
      for (let now = 0; now <= end; now += 1_000) {
        node.runUntil(now);
        for (let i = 0; i < 10; i += 1) node.context.awareness[sign](now);
      }
      return node;
    }

    it(`lasts until the overload ends, ${isPinged ? 'with' : 'without'} pings to the member`, () => {
      const { take, death } = overloadUntil(8_000);
      expect(take('ping').length > 0).toBe(isPinged);
      expect(death()?.tookMs).toSatisfy((ms) => ms > 8_000 && ms < 16_000);
    });

    it('expires at the maximum timeout if the overload persists', () => {
      expect(overloadUntil(40_000).death()?.tookMs).toSatisfy((ms) => ms > MAX_MS - 1_000 && ms <= MAX_MS);
    });
  });
});

it.each([
  ['is accepted if the reported member is silent', false, { proof: 'silent', by: 'c' }],
  ['is dropped if the reported member answers', true, undefined],
])('a dead claim from a suspect %s', (_, answers, expected) => {
  const { set, membership, answerPings, death } = setup([]);
  set('c', 'suspect');
  membership.dead(0, claim('c'));
  if (answers) answerPings();
  expect(death()).toEqual(expected);
});

it.each([
  [['c'], true],
  [['c', 'd'], false],
])(
  'in a mass failure, a death after suspicions by %j is repeated to the successors: %s',
  (nodes, isRepeated) => {
    const { add, membership, runUntil, take } = setup(nodes);
    add(3, 'dead');
    membership.dead(START, claim('c'));
    runUntil(60_000);
    expect(take('suspect').length > 0).toBe(isRepeated);
  },
);
