import { readFileSync } from 'node:fs';
import { type Random, seededRandom } from '../../../src/base/random.ts';

/** Each word of the generator is the sum of the words 607 and 273 positions earlier. */
const LAG = 607;
const SHORT_LAG = 273;
const HEX_PER_WORD = 16;

const RECORDED: {
  readonly words: readonly string[];
  readonly split: readonly number[];
  readonly drift: number;
} = JSON.parse(readFileSync(new URL('../../vectors/data/go-random.json', import.meta.url), 'utf8'));

/** The results of Serf's own client with this generator: the mean and maximum error, and the drift ratio. */
export const SERF_RESULTS = { split: RECORDED.split, drift: RECORDED.drift } as const;

/** Go's generator after `rand.Seed(1)`. It yields the random numbers of Serf's own coordinate tests. */
export function goRandom(): Random {
  const hex = RECORDED.words.join('');
  const words = Array.from({ length: LAG }, (_, i) =>
    BigInt(`0x${hex.slice(HEX_PER_WORD * i, HEX_PER_WORD * (i + 1))}`),
  );
  let drawn = 0;
  const word = (): bigint => {
    const at = drawn % LAG;
    if (drawn >= LAG) words[at] = BigInt.asUintN(64, words[at]! + words[(at + LAG - SHORT_LAG) % LAG]!);
    drawn += 1;
    return words[at]!;
  };
  return {
    ...seededRandom(1),
    // Draws 31 bits, and draws again if the value is in the last, incomplete multiple of the bound.
    below(bound) {
      const limit = 2 ** 31 - (2 ** 31 % bound);
      let value = limit;
      while (value >= limit) value = Number(BigInt.asUintN(31, word() >> 32n));
      return value % bound;
    },
    float() {
      let value = 1;
      while (value === 1) value = Number(BigInt.asUintN(63, word())) / 2 ** 63;
      return value;
    },
  };
}
