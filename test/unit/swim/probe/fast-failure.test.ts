import { describe, expect, it } from 'vitest';
import type { Millis, StreamInput } from '../../../../src/base/machine.ts';
import {
  decodeIndirectPing,
  decodePing,
  encodeAck,
  encodeNack,
  MessageType,
} from '../../../../src/swim/messages/messages.ts';
import { loneSwim, STILL } from '../../../support/machines/lone-swim.ts';

const B = '10.0.0.2';

interface Setting {
  /** Members besides us and b; they answer whatever they are asked. */
  readonly others: readonly string[];
  /** What a relay answers about b, by how many were asked before it. */
  readonly relay: (asked: number) => 'nack' | 'ack' | 'nothing';
  /** What becomes of a connection to b; absent, nothing is heard of it. */
  readonly connection?: StreamInput;
}

/** How long b, silent from the start, is suspected until it is dead; undefined when it is not within ten seconds. */
function suspectedFor({ others, relay, connection }: Setting): Millis | undefined {
  const node = loneSwim({ ...STILL, probeIntervalMs: 1_000, probeTimeoutMs: 500 });
  node.meet('b', ...others);
  const connected = new Set<number>();
  let [suspectedAt, asked] = [Number.NaN, 0];
  while (node.now < 10_000) {
    node.pass(10);
    const { status } = node.swim.members.get('b') ?? {};
    if (status === 'dead') return node.now - suspectedAt;
    if (status === 'suspect' && Number.isNaN(suspectedAt)) suspectedAt = node.now;
    for (const { to, message } of node.takeSent()) {
      const body = message.subarray(1);
      if (message[0] === MessageType.ping && to.ip !== B)
        node.receive(encodeAck({ seqNo: decodePing(body).seqNo, payload: null }));
      if (message[0] !== MessageType.indirectPing) continue;
      const { seqNo } = decodeIndirectPing(body);
      const answer = relay(asked);
      // The prober's own relays never reach b, so that there is a suspicion at all.
      if (answer === 'nack' || Number.isNaN(suspectedAt)) node.receive(encodeNack({ seqNo }));
      else if (answer === 'ack') node.receive(encodeAck({ seqNo, payload: null }));
      asked += 1;
    }
    for (const { id, to } of node.streams.values()) {
      if (connection === undefined || to?.ip !== B || connected.has(id) || Number.isNaN(suspectedAt))
        continue;
      connected.add(id);
      node.swim.stream(node.now, id, connection);
    }
  }
  return undefined;
}

describe('an unresponsive suspect', () => {
  const others = ['c', 'd', 'e', 'f'];
  /** Half of the shortest suspicion of so few, which lasts 4 s. */
  const HALF_MS = 2_000;

  it.each([
    ['says nothing to a connection either', undefined],
    ['refuses connections', { type: 'failed', why: 'refused' }],
  ] as const)(
    'is declared dead after half of the minimum suspicion timeout when others cannot reach it either and %s',
    (_what, connection) => {
      const setting: Setting = { others, relay: () => 'nack' };
      const ms = suspectedFor(connection === undefined ? setting : { ...setting, connection });
      expect(ms).toBeGreaterThanOrEqual(HALF_MS - 20);
      expect(ms).toBeLessThanOrEqual(HALF_MS + 20);
    },
  );

  it.each<readonly [string, Setting]>([
    ['one other reaches it', { others, relay: (asked) => (asked === 12 ? 'ack' : 'nack') }],
    ['others do not answer: we may be the one that is cut off', { others, relay: () => 'nothing' }],
    ['its host accepts a connection', { others, relay: () => 'nack', connection: { type: 'opened' } }],
  ])('keeps the full suspicion timeout when %s', (_what, setting) => {
    expect(suspectedFor(setting)).toBeUndefined();
  });

  it('is not declared dead early when no other peer can confirm it', () => {
    expect(suspectedFor({ others: [], relay: () => 'nothing' })).toBeGreaterThanOrEqual(4_000 - 20);
  });
});
