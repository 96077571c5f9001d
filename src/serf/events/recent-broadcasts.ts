import { keepNewest } from '../../base/newest.ts';
import type { Broadcast } from '../../swim/broadcasts/queue.ts';

/** Events remembered as they came: as many as an agent of Serf takes before it calls one old. */
const EVENTS = 512;

/**
 * The user events that we broadcast last, ours and those of others. Each comes several times, from different members, and
 * always byte for byte: one that is found here need not be read.
 */
export class RecentBroadcasts {
  /** By their bytes, the oldest first. */
  readonly #events = new Map<string, Broadcast>();

  /** The broadcast of this very event; undefined for one that is new, or long ago. */
  find(payload: Uint8Array): Broadcast | undefined {
    return this.#events.get(keyOf(payload));
  }

  /** Remembers an event; returns the oldest one where that has to make room. */
  keep(event: Broadcast): Broadcast | undefined {
    return keepNewest(this.#events, keyOf(event.bytes), event, EVENTS);
  }
}

/** As large as any datagram. To copy bytes here costs less than to make a Buffer of them. */
const scratch = Buffer.allocUnsafeSlow(65_536);

/** One character for each byte; empty for more than a datagram holds, which nobody broadcasts. */
function keyOf(payload: Uint8Array): string {
  if (payload.length > scratch.length) return '';
  scratch.set(payload);
  return scratch.toString('latin1', 0, payload.length);
}
