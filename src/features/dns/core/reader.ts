import { textOfBytes } from '../../../base/bytes.ts';
import { WireError } from '../../../base/errors.ts';

/** Limits of DNS names (RFC 1035, 2.3.4). */
export const MAX_LABEL_BYTES = 63;
export const MAX_NAME_BYTES = 255;
/** The maximum number of compression pointers that the reader follows in one name. A normal name needs one pointer. */
const MAX_POINTERS = 16;
/** The two top bits that mark the first byte of a compression pointer (RFC 1035, 4.1.4). */
export const POINTER = 0xc0;
const MAX_ASCII = 0x7f;

/** Reads the fields of a DNS message in order. Throws WireError if the message is malformed. */
export class Reader {
  readonly #bytes: Uint8Array;
  at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  uint8(): number {
    const byte = this.#bytes[this.at];
    if (byte === undefined) fail('dns-truncated', 'a DNS message is truncated');
    this.at += 1;
    return byte;
  }

  uint16(): number {
    return (this.uint8() << 8) | this.uint8();
  }

  /** Consumes the next `length` bytes and returns them without copying. */
  take(length: number): Uint8Array {
    const start = this.at;
    this.at += length;
    if (this.at > this.#bytes.length) fail('dns-truncated', 'a DNS message is truncated');
    return this.#bytes.subarray(start, this.at);
  }

  name(): string {
    return this.labels().join('.');
  }

  /**
   * Reads the labels of a name that may end in a compression pointer. Each pointer must point to an earlier offset in the message.
   * This rule prevents loops.
   */
  labels(): readonly string[] {
    const labels: string[] = [];
    let size = 1;
    let pointers = 0;
    let resumeAt: number | undefined;
    let furthest = this.at;
    for (let head = this.uint8(); head !== 0; head = this.uint8()) {
      if (head >= POINTER) {
        const target = ((head & ~POINTER) << 8) | this.uint8();
        pointers += 1;
        if (target >= furthest || pointers > MAX_POINTERS)
          fail('dns-name', 'a DNS name has an invalid compression pointer');
        resumeAt ??= this.at;
        furthest = target;
        this.at = target;
        continue;
      }
      size += head + 1;
      if (head > MAX_LABEL_BYTES || size > MAX_NAME_BYTES) fail('dns-name', 'a DNS name is too long');
      labels.push(this.#label(head));
    }
    this.at = resumeAt ?? this.at;
    return labels;
  }

  /** Reads one label. ASCII labels are decoded manually, because the UTF-8 decoder is slower for short strings. */
  #label(length: number): string {
    const start = this.at;
    let label = '';
    while (label.length < length) {
      const byte = this.uint8();
      if (byte > MAX_ASCII) {
        this.at = start;
        return textOfBytes(this.take(length));
      }
      label += String.fromCharCode(byte);
    }
    return label;
  }
}

export function fail(code: string, message: string): never {
  throw new WireError(code, message);
}
