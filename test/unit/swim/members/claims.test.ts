import { describe, expect, it } from 'vitest';
import { PROFILES, SWIM_DEFAULTS } from '../../../../src/swim/config.ts';
import { factsOf, readAlive } from '../../../../src/swim/members/claims.ts';
import { decodeAlive, encodeAlive } from '../../../../src/swim/messages/messages.ts';

const CONFIG = { ...PROFILES.lan, ...SWIM_DEFAULTS, bindPort: 7946 };

function bodyOf(node: string, incarnation = 1, port = 7946): Uint8Array {
  const meta = Buffer.from('ff81a4726f6c65a3776562', 'hex');
  const vsn = Uint8Array.of(1, 5, 2, 2, 5, 5);
  return encodeAlive({ node, incarnation, addr: Uint8Array.of(10, 0, 0, 1), port, meta, vsn }).subarray(1);
}

describe('an alive message', () => {
  it('that was read before returns the cached claim', () => {
    expect(readAlive(bodyOf('again'), CONFIG)).toBe(readAlive(bodyOf('again'), CONFIG));
  });

  it("replaces the member's earlier message in the cache, but not that of a member at another port", () => {
    const [first, neighbour] = [7946, 7947].map((port) => readAlive(bodyOf('changing', 1, port), CONFIG));
    readAlive(bodyOf('changing', 300), CONFIG);
    expect(readAlive(bodyOf('changing', 1, 7947), CONFIG)).toBe(neighbour);
    expect(readAlive(bodyOf('changing'), CONFIG)).not.toBe(first);
  });

  it('that differs in any byte from an earlier message is decoded again', () => {
    const first = bodyOf('node-1.example');
    readAlive(first, CONFIG);
    let readable = 0;
    for (let at = 0; at < first.length; at += 1) {
      const other = Uint8Array.from(first);
      other[at] = (first[at] as number) ^ 1;
      try {
        const { node, incarnation, meta, addr } = decodeAlive(other);
        const { facts, incarnation: read } = readAlive(other, CONFIG);
        expect([facts.name, read, facts.meta, facts.addr]).toEqual([node, incarnation, meta, addr]);
        readable += 1;
      } catch {
        expect(() => readAlive(other, CONFIG)).toThrow();
      }
    }
    expect(readable).toBeGreaterThan(first.length / 3);
  });

  it('is cached as a copy, because its buffer is borrowed', () => {
    const body = bodyOf('borrowed');
    const claim = readAlive(body, CONFIG);
    body.fill(0);
    expect(readAlive(bodyOf('borrowed'), CONFIG)).toBe(claim);
  });

  it('shares its tag and version bytes with other members that have equal bytes', () => {
    const [a, b] = ['twin-a', 'twin-b'].map((name) => readAlive(bodyOf(name), CONFIG).facts);
    expect(a?.meta).toBe(b?.meta);
    expect(a?.vsn).toBe(b?.vsn);
  });

  it('without a port gets the port of the receiving node', () => {
    const ports = [7_946, 8_000].map((bindPort) => {
      return readAlive(bodyOf('portless', 1, 0), { ...CONFIG, bindPort }).facts.port;
    });
    expect(ports).toEqual([7_946, 8_000]);
  });

  it('gets the port of the receiving node under protocol 1, even if the message is cached', () => {
    const body = bodyOf('old-protocol', 1, 8_000);
    const ports = [2, 1].map((protocolVersion) => readAlive(body, { ...CONFIG, protocolVersion }).facts.port);
    expect(ports).toEqual([8_000, 7_946]);
  });

  it('is not cached if its name is oversized', () => {
    const body = bodyOf('x'.repeat(2_000));
    expect(readAlive(body, CONFIG).facts).not.toBe(readAlive(body, CONFIG).facts);
  });

  it.each(['meta', 'addr'] as const)('does not keep an oversized %s field in a cache', (field) => {
    const alive = decodeAlive(bodyOf('oversized'));
    const read = () => factsOf({ ...alive, [field]: new Uint8Array(2_000) }, alive.node, CONFIG)[field];
    expect(read()).not.toBe(read());
  });
});

it('evicts cached facts if peers keep sending new names', () => {
  const alive = decodeAlive(bodyOf('first'));
  const first = factsOf(alive, 'first', CONFIG);
  expect(factsOf(alive, 'first', CONFIG)).toBe(first);
  for (let i = 0; i < 100_000; i += 1) factsOf(alive, `n${i}`, CONFIG);
  expect(factsOf(alive, 'first', CONFIG)).not.toBe(first);
});

it("the cache of alive messages takes nothing from Buffer's pool, whose slabs it would keep alive", () => {
  const body = bodyOf('unpooled');
  // The two probes are neighbours in one slab, unless something has been allocated between them.
  const gapAround = (work: () => void): number => {
    const before = Buffer.allocUnsafe(8);
    work();
    const after = Buffer.allocUnsafe(8);
    return after.buffer === before.buffer ? after.byteOffset - before.byteOffset : gapAround(() => {});
  };
  expect(gapAround(() => readAlive(body, CONFIG))).toBe(gapAround(() => {}));
});
