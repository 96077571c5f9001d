import type { Millis } from '../base/machine.ts';
import { seededRandom } from '../base/random.ts';

/**
 * This node's delay before the action called `name`, a fixed fraction of `splayMs`. Delays are spread evenly across
 * nodes, so that they do not all reload in the same second.
 */
export function splayOf(node: string, name: string, splayMs: Millis): Millis {
  if (splayMs <= 0) return 0;
  // Names contain no NUL, so different pairs produce different strings.
  return Math.floor(seededRandom(0, `${node}\0${name}`).float() * splayMs);
}
