import { NO_BYTES } from '../base/bytes.ts';
import type { UserEvent } from './event.ts';

type Payload = Pick<UserEvent, 'payload'>;

/**
 * Of two events with the same name and Lamport time, the one with the greater payload counts as newer, so that all members
 * agree. The length is compared before the bytes, which makes `v10` newer than `v9`.
 */
export function winsTie(event: Payload, rival: Payload): boolean {
  const own = event.payload ?? NO_BYTES;
  const other = rival.payload ?? NO_BYTES;
  return (own.length - other.length || Buffer.compare(own, other)) > 0;
}
