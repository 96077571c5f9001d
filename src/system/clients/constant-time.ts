import { createHash, timingSafeEqual } from 'node:crypto';
import { bytesOfText } from '../../base/bytes.ts';

/** Compares a secret in constant time, so that timing does not reveal how much of a guess was correct. */
export function constantTimeEqual(a: string, b: string): boolean {
  const digest = (text: string): Buffer => createHash('sha256').update(bytesOfText(text)).digest();
  return timingSafeEqual(digest(a), digest(b));
}
