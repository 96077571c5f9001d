import { log } from '../../../base/math.ts';
import { FNV_OFFSET, hashName } from '../../../base/name-hash.ts';
import { compareText } from '../../../base/text.ts';

/** A member that offers a duty, with its relative weight. */
export interface Candidate {
  readonly name: string;
  readonly weight: number;
}

/**
 * Ranks the candidates for a duty by weighted rendezvous hashing. Every node computes the same order, and adding or
 * removing a member does not reorder the others.
 */
export function byRendezvous(duty: string, candidates: readonly Candidate[]): readonly string[] {
  const seed = hashName(duty, FNV_OFFSET);
  return candidates
    .map(({ name, weight }) => ({ name, score: weight / -log(uniform(hashName(name, seed))) }))
    .sort((a, b) => b.score - a.score || compareText(a.name, b.name))
    .map(({ name }) => name);
}

/** Maps a hash to the open interval (0, 1). MurmurHash3 mixing spreads out names that differ in only one digit. */
function uniform(hash: number): number {
  const once = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2_ae35);
  return (((twice ^ (twice >>> 16)) >>> 0) + 0.5) / 2 ** 32;
}
