import { log } from '../../base/math.ts';
import { FNV_OFFSET, hashName } from '../../base/name-hash.ts';
import { compareText } from '../../base/text.ts';

/** A member that could do something, and how much of the work it should get beside the others. */
export interface Candidate {
  readonly name: string;
  readonly weight: number;
}

/**
 * Members in the order in which a duty wants them (weighted rendezvous hashing). Every node comes to the same order. A member
 * that comes or goes changes nothing between the others.
 */
export function byRendezvous(duty: string, candidates: readonly Candidate[]): readonly string[] {
  const seed = hashName(duty, FNV_OFFSET);
  return candidates
    .map(({ name, weight }) => ({ name, score: weight / -log(uniform(hashName(name, seed))) }))
    .sort((a, b) => b.score - a.score || compareText(a.name, b.name))
    .map(({ name }) => name);
}

/** A hash as a number between 0 and 1, without either; first stirred well (MurmurHash3), for names often differ in one digit. */
function uniform(hash: number): number {
  const once = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2_ae35);
  return (((twice ^ (twice >>> 16)) >>> 0) + 0.5) / 2 ** 32;
}
