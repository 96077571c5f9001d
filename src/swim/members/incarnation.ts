// Defines the order of incarnations. An incarnation is a 32-bit counter that starts at 1. A suspected member refutes
// the suspicion with the next number. With a plain comparison, a forged message with the maximum incarnation could
// never be refuted. The comparison therefore wraps around, so that the lowest values count as later than the highest
// values.

const MODULUS = 2 ** 32;
/** The size of the wraparound zone at each end of the 32-bit range. Normal increments never reach the upper zone. */
const EDGE = 2 ** 16;

export function isLater(a: number, b: number): boolean {
  if (a < EDGE && b >= MODULUS - EDGE) return true;
  if (b < EDGE && a >= MODULUS - EDGE) return false;
  return a > b;
}

export function laterOf(a: number, b: number): number {
  return isLater(a, b) ? a : b;
}

/**
 * A clock-based incarnation increases by one at this interval. That is more often than a member normally changes its
 * tags or refutes suspicions.
 */
const CLOCK_STEP_MS = 250;

/**
 * Derives an incarnation from the wall clock. A restarted agent then has a higher incarnation than any gossip about its
 * previous process. Old gossip therefore cannot replace the agent's tags. If the clock is wrong, the agent refutes the
 * old gossip as usual.
 */
export function incarnationAt(wallMs: number): number {
  return Math.floor(Math.max(wallMs, 0) / CLOCK_STEP_MS) % (MODULUS / 2);
}

/** Returns the next incarnation. Skips 0, because 0 means that no incarnation was declared. */
export function nextIncarnation(incarnation: number): number {
  return (incarnation + 1) % MODULUS || 1;
}
