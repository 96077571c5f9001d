import { describe, expect, it } from 'vitest';
import type { SwimConfig } from '../../../../src/swim/config.ts';
import { retransmitLimit } from '../../../../src/swim/scaling.ts';
import { aliveOf, loneSwim, STILL } from '../../../support/machines/lone-swim.ts';

/** Rounds are too far away to matter. */
const ONCE = { ...STILL, gossipIntervalMs: 1e9 } as const satisfies Partial<SwimConfig>;

describe('an eagerly pushed broadcast', () => {
  it('is sent while handling the input that brought it, to no more members than its transmit limit allows', () => {
    const node = loneSwim(ONCE);
    node.meet('b', 'c', 'd', 'e');
    node.takeSent();
    node.receive(aliveOf('f', 6));
    const told = node.takeSent().map(({ to }) => to.ip);
    expect(told.length).toBeGreaterThan(0);
    expect(new Set(told).size).toBe(told.length);
    expect(told.length).toBeLessThan(retransmitLimit(4, 6));
  });

  it('is not passed on a second time, nor sent back', () => {
    const node = loneSwim(ONCE);
    node.meet('b', 'c', 'd', 'e');
    node.takeSent();
    node.receive(aliveOf('f', 6), { ip: '10.0.0.3', port: 7946 });
    expect(node.takeSent().map(({ to }) => to.ip)).not.toContain('10.0.0.3');
    node.receive(aliveOf('f', 6));
    expect(node.takeSent()).toEqual([]);
  });

  it('is held back for batching after many sends', () => {
    const node = loneSwim(ONCE);
    node.meet('b', 'c', 'd', 'e', 'f', 'g', 'h', 'i');
    const datagrams = node.sent.length;
    for (let i = 20; i < 30; i += 1) node.receive(aliveOf(`m${i}`, i));
    expect(node.sent.length).toBe(datagrams);
  });
});
