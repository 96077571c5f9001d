import { hash } from 'node:crypto';

/**
 * Returns 16 bits of a SHA-256, so that a member cannot confirm its guess of a password in the data. A key would not
 * help, because the asker would choose it, and each new key would reveal more bits.
 */
export function checksum(data: string | Uint8Array): string {
  return hash('sha256', data).slice(0, 4);
}
