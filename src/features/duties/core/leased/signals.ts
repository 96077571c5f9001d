// The messages that the candidates of a leased duty exchange. See docs/protocol/duties.md.

import { DUTY_PHASES, MAX_EPOCH_LENGTH } from '../../../../api/duties.ts';
import * as s from '../../../../api/schema.ts';
import { bytesOfText, textOfBytes } from '../../../../base/bytes.ts';
import { jsonIn } from '../../../../base/text.ts';

/** The topic of these messages on the direct channel. */
export const SIGNAL_TOPIC = 'duty';

/** The number of heartbeats per lease period. A false failover happens only if all of these heartbeats are lost. */
export const BEATS_PER_LEASE = 8;

/** The maximum time for which one heartbeat is valid. Without a limit, a faulty peer could block a duty indefinitely. */
export const MAX_VALID_MS = 600_000;

const SIGNAL = s.object({
  duty: s.text,
  /**
   * The type of the signal. `free` announces that the sender has released the duty. `request` asks the receiver to hand
   * the duty over to the sender. Any other value is a heartbeat that names the sender's phase.
   */
  kind: s.oneOf([...DUTY_PHASES, 'request']),
  /** The sender's epoch. In a `request`, this field holds the receiver's epoch instead. */
  epoch: s.count,
  /** In a heartbeat: how long the receiver must wait for the next heartbeat before taking over the duty. */
  validMs: s.optional(s.count),
  /** In a `free` signal: the member that gets the first turn to take over the duty. */
  successor: s.optional(s.text),
});
export type Signal = s.Infer<typeof SIGNAL>;

export function encodeSignal(signal: Signal): Uint8Array {
  return bytesOfText(JSON.stringify(signal));
}

/** Returns undefined if the payload is malformed. */
export function decodeSignal(payload: Uint8Array): Signal | undefined {
  const signal = s.parse(SIGNAL, jsonIn(textOfBytes(payload)));
  if (signal === undefined || signal.epoch > MAX_EPOCH_LENGTH) return undefined;
  return (signal.validMs ?? 0) <= MAX_VALID_MS ? signal : undefined;
}
