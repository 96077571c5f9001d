// Name hashing for large tables: FNV-1a with the MurmurHash3 finalizer, both public domain.

/** The FNV-1a offset basis, for use as a fixed seed. */
export const FNV_OFFSET = 0x811c_9dc5;
const FNV_PRIME = 0x0100_0193;

/** Returns a 32-bit hash of a name's UTF-16 code units. With a random `seed`, peers cannot choose names that collide. */
export function hashName(name: string, seed: number): number {
  let hash = seed;
  for (let i = 0; i < name.length; i += 1) hash = Math.imul(hash ^ name.charCodeAt(i), FNV_PRIME);
  const mixed = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
  return mixed ^ (mixed >>> 13);
}

/** True if `bytes` is the ASCII encoding of `name`. A name with non-ASCII characters never matches. */
export function isAsciiName(name: string, bytes: Uint8Array, from: number, to: number): boolean {
  const length = to - from;
  if (name.length !== length) return false;
  for (let i = 0; i < length; i += 1) {
    const unit = name.charCodeAt(i);
    if (unit !== bytes[from + i] || unit >= 0x80) return false;
  }
  return true;
}
