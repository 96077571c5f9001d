import { copyBytes, equalBytes } from '../../base/bytes.ts';
import type { Broadcast } from './queue.ts';

/** Datagrams remembered: a second of a fast stream. */
const DATAGRAMS = 16;
/** No peer packs more. */
const MAX_DATAGRAM_BYTES = 1_500;

/**
 * The last datagrams that held nothing but user events. In a stream each member passes a full one on as it came, so it comes
 * once along every ring. One that is found here need not be taken apart again.
 */
export class DatagramDedup {
  /** The newest first. */
  readonly #known: { readonly bytes: Uint8Array; readonly events: readonly Broadcast[] }[] = [];

  /** Our broadcasts of what this very datagram holds; undefined for one that is new, or long ago. */
  find(datagram: Uint8Array): readonly Broadcast[] | undefined {
    return this.#known.find(({ bytes }) => equalBytes(bytes, datagram))?.events;
  }

  /** Remembers a datagram, as it is after decryption, with all that it holds. */
  keep(datagram: Uint8Array, events: readonly Broadcast[]): void {
    if (datagram.length > MAX_DATAGRAM_BYTES) return;
    if (this.#known.unshift({ bytes: copyBytes(datagram), events }) > DATAGRAMS) this.#known.pop();
  }
}
