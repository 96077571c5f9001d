// Encodes and parses the cluster label. The label is a plaintext prefix that separates the traffic of different
// clusters (memberlist.md 1.9).

import { assert } from '../base/assert.ts';
import { NO_BYTES } from '../base/bytes.ts';
import { WireError } from '../base/errors.ts';
import { MessageType } from './message-type.ts';

/** The label's length must fit in one byte. */
export const MAX_LABEL_BYTES = 255;
const HEADER_BYTES = 2;

/** The size of the header for `label`, or 0 if the label is empty. */
export function labelOverhead(label: Uint8Array): number {
  return label.length === 0 ? 0 : HEADER_BYTES + label.length;
}

/** Encodes the header that contains `label`. Returns no bytes if the label is empty. */
export function encodeLabelHeader(label: Uint8Array): Uint8Array {
  assert(label.length <= MAX_LABEL_BYTES, `label of ${label.length} bytes`);
  if (label.length === 0) return NO_BYTES;
  const out = new Uint8Array(HEADER_BYTES + label.length);
  out[0] = MessageType.label;
  out[1] = label.length;
  out.set(label, HEADER_BYTES);
  return out;
}

/**
 * A label that was found in received data. Holds a view of the label's bytes and the offset of the data that follows
 * the label.
 */
export interface FoundLabel {
  readonly label: Uint8Array;
  readonly end: number;
}

const NO_LABEL: FoundLabel = { label: NO_BYTES, end: 0 };

/**
 * Parses the label header, if the data starts with a label header. Returns undefined if more bytes are needed. Throws
 * WireError `label-empty` if the header holds an empty label.
 */
export function findLabel(bytes: Uint8Array): FoundLabel | undefined {
  if (bytes.length === 0) return undefined;
  if (bytes[0] !== MessageType.label) return NO_LABEL;
  const length = bytes[1];
  if (length === undefined) return undefined;
  if (length === 0) throw new WireError('label-empty', 'label header cannot be empty when present');
  const end = HEADER_BYTES + length;
  return bytes.length < end ? undefined : { label: bytes.subarray(HEADER_BYTES, end), end };
}
