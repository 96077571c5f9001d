import { describe, expect, it } from 'vitest';
import { bytesField, int64Field, uint64Field } from '../../../../../src/servers/rpc/wire/fields.ts';
import {
  AGENT_LIMITS,
  CLIENT_LIMITS,
  FrameReader,
  UNAUTHENTICATED_LIMITS,
} from '../../../../../src/servers/rpc/wire/framing.ts';

const MIB = 1_024 * 1_024;

describe.each([
  ['an unauthenticated client', UNAUTHENTICATED_LIMITS, 65_536, 1_024],
  ['a client', CLIENT_LIMITS, 8 * MIB, 131_072],
  ['an agent', AGENT_LIMITS, 128 * MIB, 8 * MIB],
])('a value from %s', (_sender, limits, bytes, items) => {
  const read = (start: Uint8Array) => () => {
    const reader = new FrameReader(limits);
    reader.push(start);
    return reader.next();
  };
  const header = (type: number, count: number) => {
    const start = Buffer.of(type, 0, 0, 0, 0);
    start.writeUInt32BE(count, 1);
    return start;
  };

  it.each([
    ['levels', 32, (count: number) => Buffer.alloc(count, 0x91)],
    ['bytes', bytes, (count: number) => header(0xdb, count - 5)],
    ['items', items, (count: number) => header(0xdd, count - 1)],
  ])('is refused as soon as it announces more %s than %i', (_unit, limit, start) => {
    expect(read(start(limit))).not.toThrow();
    expect(read(start(limit + 1))).toThrow('malformed frame');
  });
});

it.each([
  [2n ** 64n - 1n, 1n, uint64Field],
  [0n, -1n, uint64Field],
  [2n ** 63n - 1n, 1n, int64Field],
  [-(2n ** 63n), -1n, int64Field],
])('a 64-bit field accepts %s, and nothing beyond', (last, step, field) => {
  expect(field(new Map([['N', last]]), 'N')).toBe(last);
  expect(() => field(new Map([['N', last + step]]), 'N')).toThrow('N must be between');
});

it('a list of numbers is read as bytes only if each is below 256', () => {
  const read = (item: number) => () => [...(bytesField(new Map([['N', [item]]]), 'N') ?? [])];
  expect(read(255)()).toEqual([255]);
  expect(read(256)).toThrow('N must be');
});
