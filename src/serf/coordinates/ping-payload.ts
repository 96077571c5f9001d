import { WireError } from '../../base/errors.ts';
import { arrayOf, decode, encode, f64, struct } from '../../wire/msgpack.ts';
import type { Coordinate } from './vivaldi/coordinate.ts';

/** The format version in the first byte of an ack's payload. No other version exists (serf.md 17.2). */
const PING_VERSION = 1;

const coordinate = struct<Coordinate>({
  vec: ['Vec', arrayOf(f64)],
  error: ['Error', f64],
  adjustment: ['Adjustment', f64],
  height: ['Height', f64],
});

/** The number of coordinate dimensions that all known agents use. Any other number needs the general codec. */
const DIMENSIONS = 8;

/** A template of the payload. Payloads differ only in their numbers. Each number takes eight bytes at a fixed offset. */
const template = encode(
  coordinate,
  { vec: new Array<number>(DIMENSIONS).fill(0), error: 0, adjustment: 0, height: 0 },
  PING_VERSION,
);
const work = new Uint8Array(template);
const workView = new DataView(work.buffer);
const NUMBER_BYTES = 8;
/** The offset of each number in the payload. Each offset points just past the number's type byte. */
const AT = {
  adjustment: 2 + '\xaaAdjustment\xcb'.length,
  error: 22 + '\xa5Error\xcb'.length,
  height: 37 + '\xa6Height\xcb'.length,
  vec: 53 + '\xa3Vec\x98\xcb'.length,
} as const;
const numberAt = (i: number): number => AT.vec + i * (NUMBER_BYTES + 1);

/** The offsets of all bytes that are not part of a number. */
const fixed = template.reduce<number[]>((places, _byte, at) => {
  const starts = [
    AT.adjustment,
    AT.error,
    AT.height,
    ...Array.from({ length: DIMENSIONS }, (_, i) => numberAt(i)),
  ];
  if (!starts.some((start) => at >= start && at < start + NUMBER_BYTES)) places.push(at);
  return places;
}, []);

/** Encodes an ack's payload. The result is valid only until the next call into this module. */
export function encodePingPayload(own: Coordinate): Uint8Array {
  if (own.vec.length !== DIMENSIONS) return encode(coordinate, own, PING_VERSION);
  workView.setFloat64(AT.adjustment, own.adjustment);
  workView.setFloat64(AT.error, own.error);
  workView.setFloat64(AT.height, own.height);
  for (let i = 0; i < DIMENSIONS; i += 1) workView.setFloat64(numberAt(i), own.vec[i] as number);
  return work;
}

/**
 * Decodes a non-empty payload. The coordinate may have any dimension and non-finite numbers. Throws WireError, with
 * code `ping-version` for an unknown format.
 */
export function decodePingPayload(payload: Uint8Array): Coordinate {
  if (isUsual(payload)) {
    work.set(payload);
    const vec: number[] = [];
    for (let i = 0; i < DIMENSIONS; i += 1) vec.push(workView.getFloat64(numberAt(i)));
    return {
      vec,
      error: workView.getFloat64(AT.error),
      adjustment: workView.getFloat64(AT.adjustment),
      height: workView.getFloat64(AT.height),
    };
  }
  const version = payload[0];
  if (version !== PING_VERSION) {
    throw new WireError('ping-version', `Unsupported ping version: ${version}`);
  }
  return decode(coordinate, payload, 1);
}

/** True if the payload matches `template`: an eight-dimensional coordinate, encoded as Serf encodes it. */
function isUsual(payload: Uint8Array): boolean {
  if (payload.length !== template.length) return false;
  for (let i = 0; i < fixed.length; i += 1) {
    const at = fixed[i] as number;
    if (payload[at] !== template[at]) return false;
  }
  return true;
}
