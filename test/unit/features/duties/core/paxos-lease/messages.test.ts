import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../../../src/base/random.ts';
import {
  decodeLeaseReply,
  decodeLeaseRequest,
  encodeLeaseReply,
  encodeLeaseRequest,
  type LeaseReply,
  type LeaseRequest,
  MAX_LEASE_NUMBER,
} from '../../../../../../src/features/duties/core/paxos-lease/messages.ts';

const SHARED = { duty: 'vip', claim: MAX_LEASE_NUMBER, sequence: 3, ballot: 4, epoch: 1_798_000_000_000 };
const REQUEST: LeaseRequest = { ...SHARED, type: 'propose', replaces: 0, leaseMs: 2_000 };
const REPLY: LeaseReply = {
  ...SHARED,
  vote: 'held',
  highestEpoch: 9,
  holder: 'lb1',
  remainingMs: 10_000,
  isReserved: true,
  cannotSave: true,
};

describe('lease messages', () => {
  it('decode to what was encoded', () => {
    expect(decodeLeaseRequest(encodeLeaseRequest(REQUEST))).toEqual(REQUEST);
    expect(decodeLeaseReply(encodeLeaseReply(REPLY))).toEqual(REPLY);
  });

  it.each([
    { type: 'seize' },
    { duty: '' },
    { duty: 'x'.repeat(513) },
    { claim: 0 },
    { ballot: -1 },
    { epoch: 0 },
    { epoch: MAX_LEASE_NUMBER + 1 },
    { leaseMs: 0 },
    { leaseMs: 10_001 },
  ])('are rejected if a field is out of range (case %#)', (change) => {
    expect(decodeLeaseRequest(encodeLeaseRequest({ ...REQUEST, ...change } as LeaseRequest))).toBeUndefined();
  });

  it('are rejected if they are truncated or of the other kind', () => {
    const bytes = encodeLeaseRequest(REQUEST);
    for (let length = 0; length < bytes.length; length += 1)
      expect(decodeLeaseRequest(bytes.subarray(0, length))).toBeUndefined();
    expect(decodeLeaseReply(bytes)).toBeUndefined();
    expect(decodeLeaseRequest(encodeLeaseReply(REPLY))).toBeUndefined();
  });

  it('never make the decoder throw when a byte is damaged', () => {
    const random = seededRandom(1);
    for (let i = 0; i < 500; i += 1) {
      const bytes = Uint8Array.from(i % 2 === 0 ? encodeLeaseRequest(REQUEST) : encodeLeaseReply(REPLY));
      bytes[random.below(bytes.length)] = random.below(256);
      expect(() => [decodeLeaseRequest(bytes), decodeLeaseReply(bytes)]).not.toThrow();
    }
  });
});
