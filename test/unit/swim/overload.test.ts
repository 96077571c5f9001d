import { describe, expect, it } from 'vitest';
import { World } from '../../../src/sim/world/world.ts';
import type { SwimConfig } from '../../../src/swim/config.ts';
import { encodeSuspect, MessageType } from '../../../src/swim/messages/messages.ts';
import { aliveOf, type LoneSwim, loneSwim, STILL } from '../../support/machines/lone-swim.ts';
import { addSerf } from '../../support/machines/serf-node.ts';

/** A node with four peers whose own announcements have all been sent. */
function settled(config: Partial<SwimConfig>): LoneSwim {
  const node = loneSwim({ ...STILL, ...config });
  node.meet('b', 'c', 'd', 'e');
  node.pass(20_000);
  node.takeSent();
  return node;
}

/** Lets time pass while every timer of the node fires `lateMs` late. */
function pass(node: LoneSwim, ms: number, lateMs: number, isDone = (): boolean => false): void {
  for (let passed = 0; passed < ms && !isDone(); passed += 100) {
    node.swim.lagged(node.now, lateMs);
    node.pass(100);
  }
}

describe('a mass join', () => {
  const announce = (node: LoneSwim, n: number): number => {
    const before = node.sent.length;
    node.receive(aliveOf(`new-${n}`, n + 10));
    return node.sent.length - before;
  };

  it('is spread only by periodic gossip, and eager push resumes afterwards', () => {
    const node = settled({ gossipIntervalMs: 200 });
    const pushed = Array.from({ length: 30 }, (_, n) => {
      node.pass(500);
      return announce(node, n);
    });
    expect(pushed[0]).toBeGreaterThan(0);
    expect(pushed.slice(12)).toEqual(new Array(18).fill(0));
    node.pass(10_000);
    expect(announce(node, 30)).toBeGreaterThan(0);
  });
});

describe('a starved node', () => {
  it('gossips less often', () => {
    const datagrams = (lateMs: number): number => {
      const node = settled({ gossipIntervalMs: 200, newsAtOnce: false });
      pass(node, 2_000, lateMs);
      const before = node.sent.length;
      node.outbox.push(...Array.from({ length: 500 }, () => Buffer.alloc(1_000)));
      node.swim.afterInput(node.now);
      pass(node, 5_000, lateMs);
      return node.sent.length - before;
    };
    expect(datagrams(200)).toBeLessThan(datagrams(5) / 3);
  });

  it('waits longer for an ack before it involves relays', () => {
    const relayed = (lateMs: number): boolean => {
      const node = loneSwim({ ...STILL, probeIntervalMs: 1_000, probeTimeoutMs: 500 });
      pass(node, 2_000, lateMs);
      node.meet('b', 'c', 'd');
      pass(node, 2_500, lateMs);
      return node.takeSent().some(({ message }) => message[0] === MessageType.indirectPing);
    };
    expect([relayed(5), relayed(200)]).toEqual([true, false]);
  });

  /** Returns how long a suspicion with all confirmations lasts if the node is starved for `starvedMs`. */
  const suspectedFor = (starvedMs: number): number => {
    const node = loneSwim({ ...STILL, probeIntervalMs: 1_000, probeTimeoutMs: 500 });
    pass(node, 2_000, starvedMs > 0 ? 200 : 0);
    node.meet('b', 'c', 'd', 'e');
    const since = node.now;
    for (const from of ['c', 'd', 'e']) node.receive(encodeSuspect({ node: 'b', incarnation: 1, from }));
    const isDead = (): boolean => node.swim.members.get('b')?.status === 'dead';
    pass(node, starvedMs, 200, isDead);
    pass(node, 60_000, 0, isDead);
    return node.now - since;
  };

  it('keeps a confirmed suspicion open until it has recovered, up to the maximum timeout', () => {
    expect(suspectedFor(0)).toBeLessThanOrEqual(4_100);
    expect(suspectedFor(8_000)).toBeGreaterThan(8_000);
    expect(suspectedFor(8_000)).toBeLessThan(15_000);
    expect(suspectedFor(60_000)).toBeGreaterThanOrEqual(23_000);
    expect(suspectedFor(60_000)).toBeLessThanOrEqual(24_100);
  });
});

it('logs a long stall, but not a short stall', () => {
  const node = addSerf(new World(1), 'a', 1);
  node.serf.lagged(0, 1_500);
  node.serf.lagged(0, 8_000);
  expect(node.texts().filter((text) => text.includes('stalled'))).toEqual([
    expect.stringContaining('stalled for 8.0s'),
  ]);
});
