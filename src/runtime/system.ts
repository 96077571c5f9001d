// The real clock and source of randomness.

import { randomFillSync } from 'node:crypto';
import type { Millis } from '../base/machine.ts';
import type { Random } from '../base/random.ts';

export type Clock = () => Millis;

/** Returns monotonic milliseconds since the process started. Changes to the wall clock do not affect the value. */
export const systemClock: Clock = () => performance.now();

/** Random bytes are fetched in batches of this size, because a system call per 12-byte nonce would be slow. */
const POOL_BYTES = 4096;

/**
 * Creates the real source of randomness. `bytes` supplies nonces and is therefore cryptographically secure. `bytes`
 * throws if the system cannot provide random data (memberlist.md 8 #18). The other methods are used to pick members and
 * only need to be fast.
 */
export function systemRandom(): Random {
  const pool = Buffer.allocUnsafeSlow(POOL_BYTES);
  let used = POOL_BYTES;
  return {
    float: () => Math.random(),
    below: (bound) => Math.floor(Math.random() * bound),
    bytes: (length) => {
      const out = new Uint8Array(length);
      if (length > POOL_BYTES) return randomFillSync(out);
      if (used + length > POOL_BYTES) {
        randomFillSync(pool);
        used = 0;
      }
      out.set(pool.subarray(used, used + length));
      pool.fill(0, used, used + length);
      used += length;
      return out;
    },
  };
}
