// The messages with which candidates compare their ranks. See docs/protocol/duties.md.

import * as s from '../../../api/schema.ts';
import { bytesOfText, textOfBytes } from '../../../base/bytes.ts';
import { jsonIn } from '../../../base/text.ts';

/** The topic of these messages on the direct channel. */
export const RANK_TOPIC = 'duty-rank';

/** The maximum number of digits that a rank may have on each side of the decimal point. */
const MAX_DIGITS = 40;
const NUMBER = new RegExp(`^([+-]?)(?=\\.?\\d)(\\d{0,${MAX_DIGITS}})(?:\\.(\\d{0,${MAX_DIGITS}}))?$`);

/**
 * Converts a decimal number to a scaled integer, so that ranks can be compared exactly. Returns undefined if `text` is
 * not a number.
 */
export function parseRank(text: string): bigint | undefined {
  const [, sign, whole = '', fraction = ''] = NUMBER.exec(text) ?? [];
  return sign === undefined ? undefined : BigInt(`${sign}${whole}${fraction.padEnd(MAX_DIGITS, '0')}`);
}

const RANK_MESSAGE = s.object({
  duty: s.text,
  /** Identifies the requester's election. A reply carries the same `round` as the request. */
  round: s.count,
  /** The reply to a `request` is `value`, `wait` or `abstain`. `abstain` means that the member cannot own the duty. */
  kind: s.oneOf(['request', 'wait', 'value', 'abstain']),
  /** The number that `rank` printed. Present if `kind` is `value`. */
  value: s.optional(s.text),
});
export type RankMessage = s.Infer<typeof RANK_MESSAGE>;

export function encodeRankMessage(message: RankMessage): Uint8Array {
  return bytesOfText(JSON.stringify(message));
}

/** Returns undefined if the payload is malformed. */
export function decodeRankMessage(payload: Uint8Array): RankMessage | undefined {
  const message = s.parse(RANK_MESSAGE, jsonIn(textOfBytes(payload)));
  return message?.kind === 'value' && parseRank(message.value ?? '') === undefined ? undefined : message;
}
