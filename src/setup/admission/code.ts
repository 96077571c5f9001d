// An admission code is the fingerprint of a key pair that lasts for one wait. The handshake's pre-shared key also derives
// from the code, so the public key must never travel unencrypted.

import { createHash } from 'node:crypto';

/** Crockford's base 32, which omits the letters that resemble digits. */
const DIGITS = '0123456789abcdefghjkmnpqrstvwxyz';
/** 100 bits. A guess can be tested offline, so a shorter code would need another protocol. */
const LENGTH = 20;
/** Five digits that another digit follows. */
const INNER_GROUP = /.{5}(?=.)/g;

export function codeFor(publicKey: Buffer): string {
  const hash = createHash('sha256').update('reeve admit code').update(publicKey).digest();
  return [...hash.subarray(0, LENGTH)].map((byte) => DIGITS[byte % DIGITS.length]).join('');
}

export function sharedKeyOf(code: string): Buffer {
  return createHash('sha256').update('reeve admit key').update(code).digest();
}

/** Returns the form `n17ap-504xc-xz0we-ve6tn`. */
export function shownCode(code: string): string {
  return code.replace(INNER_GROUP, '$&-');
}

/** Accepts capitals, any grouping, and the letters that resemble 0 and 1. Returns undefined if the text is not a code. */
export function readCode(text: string): string | undefined {
  const code = text.toLowerCase().replace(/[\s-]/g, '').replaceAll('o', '0').replace(/[il]/g, '1');
  return code.length === LENGTH && [...code].every((digit) => DIGITS.includes(digit)) ? code : undefined;
}
