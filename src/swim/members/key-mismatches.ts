import { hostPort } from '../../base/address.ts';
import type { WireError } from '../../base/errors.ts';
import type { Address, Millis } from '../../base/machine.ts';
import { keepNewest } from '../../base/newest.ts';

const MAX_ADDRESSES = 256;
/** Covers several reconnect attempts, which may be the only traffic between two nodes with different keys. */
const MAX_AGE_MS = 300_000;

/** The gossip addresses whose latest traffic no installed key could decrypt. Used only to explain failures. */
export class KeyMismatches {
  readonly #seenAt = new Map<string, Millis>();

  dropped(now: Millis, from: Address, { code }: WireError): void {
    if (code === 'cipher-key') keepNewest(this.#seenAt, hostPort(from), now, MAX_ADDRESSES);
  }

  decrypted(from: Address): void {
    if (this.#seenAt.size > 0) this.#seenAt.delete(hostPort(from));
  }

  /** Returns the addresses as `IP:PORT`. */
  recent(now: Millis): string[] {
    return [...this.#seenAt].filter(([, at]) => now - at <= MAX_AGE_MS).map(([address]) => address);
  }
}
