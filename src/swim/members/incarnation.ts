/**
 * The order of incarnations. They count up from 1 in 32 bits, and whoever is accused answers with one more. By plain comparison
 * a single forged message with the last number there is would silence a member for good, since nothing comes after it. So the
 * first numbers come after the last ones, as on a clock.
 */

const MODULUS = 2 ** 32;
/** So many at either end of the count. No member comes near the last ones by counting. */
const EDGE = 2 ** 16;

/** Whether `a` was declared after `b`. */
export function isLater(a: number, b: number): boolean {
  if (a < EDGE && b >= MODULUS - EDGE) return true;
  if (b < EDGE && a >= MODULUS - EDGE) return false;
  return a > b;
}

export function laterOf(a: number, b: number): number {
  return isLater(a, b) ? a : b;
}

/** The one that follows; never 0, which means nothing was declared yet. */
export function nextIncarnation(incarnation: number): number {
  return (incarnation + 1) % MODULUS || 1;
}
