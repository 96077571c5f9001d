import { copyBytes, equalBytes } from '../../base/bytes.ts';
import type { Broadcast } from './queue.ts';

/** Datagrams remembered: a second of a fast stream. */
const DATAGRAMS = 16;
/** One message is read as soon as it is found, and no peer packs more bytes. */
const FEWEST_MESSAGES = 2;
const MOST_BYTES = 1_500;

/** A broadcast that counts how often it is heard again. */
export type Echoed = Pick<Broadcast, 'echoes'>;

/**
 * The last datagrams that held nothing but user events. In a stream each member passes a full one on as it came, so it comes
 * once along every ring. One that is found here need not be taken apart again.
 */
export class RepeatedDatagrams {
  /** The newest first. */
  readonly #known: { readonly bytes: Uint8Array; readonly messages: readonly Echoed[] }[] = [];

  /** Counts an echo for each message of a datagram that is known; false for another one. */
  echo(datagram: Uint8Array): boolean {
    const known = this.#known.find(({ bytes }) => equalBytes(bytes, datagram));
    if (known === undefined) return false;
    for (const message of known.messages) message.echoes += 1;
    return true;
  }

  /** Remembers a datagram, as it is after decryption, with all of its messages. */
  keep(datagram: Uint8Array, messages: readonly Echoed[]): void {
    if (messages.length < FEWEST_MESSAGES || datagram.length > MOST_BYTES) return;
    if (this.#known.unshift({ bytes: copyBytes(datagram), messages }) > DATAGRAMS) this.#known.pop();
  }
}
