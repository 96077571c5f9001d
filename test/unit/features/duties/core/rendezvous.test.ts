import { describe, expect, it } from 'vitest';
import { byRendezvous } from '../../../../../src/features/duties/core/rendezvous.ts';

const names = (count: number) => Array.from({ length: count }, (_, i) => `web${i + 1}`);
const equal = (count: number) => names(count).map((name) => ({ name, weight: 1 }));

/** How many of so many duties each of the candidates gets. */
function shares(candidates: Parameters<typeof byRendezvous>[1], duties: number): Map<string, number> {
  const counts = new Map(candidates.map(({ name }) => [name, 0]));
  for (let i = 0; i < duties; i += 1) {
    const [owner = ''] = byRendezvous(`duty-${i}`, candidates);
    counts.set(owner, (counts.get(owner) ?? 0) + 1);
  }
  return counts;
}

describe('rendezvous hashing', () => {
  it('shares many duties evenly, also between names that differ in one digit', () => {
    for (const count of shares(equal(10), 10_000).values()) expect(Math.abs(count - 1_000)).toBeLessThan(130);
  });

  it('distributes duties by weight', () => {
    const counts = shares([...equal(3), { name: 'large', weight: 3 }], 12_000);
    expect(Math.abs((counts.get('large') ?? 0) - 6_000)).toBeLessThan(300);
    expect(Math.abs((counts.get('web1') ?? 0) - 2_000)).toBeLessThan(250);
  });

  it('gives the same result on every node and in every release, so that mixed clusters agree', () => {
    expect(byRendezvous('nightly', equal(5))).toMatchInlineSnapshot(`
      [
        "web3",
        "web2",
        "web4",
        "web5",
        "web1",
      ]
    `);
    expect(byRendezvous('vip', [...equal(3), { name: 'bücher', weight: 7 }])).toMatchInlineSnapshot(`
      [
        "bücher",
        "web2",
        "web1",
        "web3",
      ]
    `);
  });
});
