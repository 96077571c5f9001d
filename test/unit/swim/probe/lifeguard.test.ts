import { describe, expect, it } from 'vitest';
import { type LifeguardParts, SWIM_DEFAULTS } from '../../../../src/swim/config.ts';
import {
  decodeIndirectPing,
  decodePing,
  decodeSuspect,
  encodeAck,
  encodeSuspect,
  type MessageType as Kind,
  MessageType,
} from '../../../../src/swim/messages/messages.ts';
import { type LoneSwim, loneSwim, NO_FAST_FAILURE, STILL } from '../../../support/machines/lone-swim.ts';

const PROBING = { ...STILL, ...NO_FAST_FAILURE, probeIntervalMs: 1000, probeTimeoutMs: 200 };
const ALL = SWIM_DEFAULTS.lifeguard;

/** A machine of which the named parts of Lifeguard are off, with five peers. */
function without(parts: Partial<LifeguardParts>): LoneSwim {
  const node = loneSwim({ ...PROBING, lifeguard: { ...ALL, ...parts } });
  node.meet('b', 'c', 'd', 'e', 'f');
  node.takeSent();
  return node;
}

const suspectB = (from: string): Uint8Array => encodeSuspect({ incarnation: 1, node: 'b', from });
const statusOfB = (node: LoneSwim): string | undefined => node.swim.members.get('b')?.status;
const sentOf = (node: LoneSwim, type: (typeof Kind)[keyof typeof Kind]): Uint8Array[] =>
  node.takeSent().flatMap(({ message }) => (message[0] === type ? [message.subarray(1)] : []));

describe('local health', () => {
  it('is scored unless disabled, in which case unanswered probes leave it at 0', () => {
    const [whole, plain] = [without({}), without({ localHealth: false })];
    for (const node of [whole, plain]) node.pass(6_000);
    expect(whole.swim.healthScore).toBeGreaterThan(1);
    expect(plain.swim.healthScore).toBe(0);
  });

  it('requests nacks from relays only when enabled', () => {
    for (const localHealth of [true, false]) {
      const node = without({ localHealth });
      node.pass(2_000);
      const asked = sentOf(node, MessageType.indirectPing).map((body) => decodeIndirectPing(body).nack);
      expect(new Set(asked)).toEqual(new Set([localHealth]));
    }
  });
});

describe('dynamic suspicion', () => {
  it('when disabled, an unconfirmed suspicion ends after the minimum timeout', () => {
    const [whole, plain] = [without({}), without({ dynamicSuspicion: false })];
    for (const node of [whole, plain]) {
      node.receive(suspectB('c'));
      node.pass(3_990);
      expect(statusOfB(node)).toBe('suspect');
      node.pass(20);
    }
    expect([statusOfB(whole), statusOfB(plain)]).toEqual(['suspect', 'dead']);
  });

  it('when disabled, a confirmation is neither counted nor rebroadcast', () => {
    const told = [true, false].map((dynamicSuspicion) => {
      const lifeguard = { ...ALL, dynamicSuspicion };
      const node = loneSwim({ ...PROBING, gossipIntervalMs: 100, lifeguard });
      node.meet('b', 'c', 'd', 'e', 'f');
      node.receive(suspectB('c'));
      node.pass(10);
      node.receive(suspectB('d'));
      node.pass(900);
      return sentOf(node, MessageType.suspect).filter((body) => decodeSuspect(body).from === 'd').length;
    });
    expect(told[0]).toBeGreaterThan(0);
    expect(told[1]).toBe(0);
  });
});

describe('the buddy system', () => {
  /** Suspicions of b, in our own name, among what goes to b while every ping is answered. */
  function toldToB(buddySystem: boolean): number {
    const node = without({ buddySystem });
    node.receive(suspectB('c'));
    let told = 0;
    for (let passed = 0; passed < 8_000; passed += 100) {
      node.pass(100);
      for (const { to, message } of node.takeSent()) {
        const body = message.subarray(1);
        if (message[0] === MessageType.ping) {
          node.receive(encodeAck({ seqNo: decodePing(body).seqNo, payload: null }));
        }
        if (message[0] !== MessageType.suspect || to.ip !== '10.0.0.2') continue;
        if (decodeSuspect(body).from === 'a') told += 1;
      }
    }
    return told;
  }

  it('notifies a probed suspect of the suspicion, unless disabled', () => {
    expect(toldToB(true)).toBeGreaterThan(0);
    expect(toldToB(false)).toBe(0);
  });
});
