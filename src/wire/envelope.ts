// The optional layers around a message: label(encrypt(crc(compress(message)))) (memberlist.md 1.10).

import { crc32 } from 'node:zlib';
import { copyBytes, equalBytes } from '../base/bytes.ts';
import { WireError } from '../base/errors.ts';
import type { Random } from '../base/random.ts';
import {
  type AssociatedData,
  BLOCK_OVERHEAD,
  blockLength,
  cipherVersion,
  decryptBlock,
  encryptInto,
} from './cipher.ts';
import { compressMessage } from './compress.ts';
import type { Keyring } from './keyring.ts';
import { encodeLabelHeader, findLabel, labelOverhead } from './label.ts';
import { MessageType } from './message-type.ts';

/**
 * The options for wrapping outgoing messages and for validating incoming messages. The keyring is read again for every
 * message.
 */
export interface EnvelopeConfig {
  /** The cluster label, at most 255 bytes long. Empty if the cluster has no label. */
  readonly label: Uint8Array;
  /** True if a proxy in front of this node removes the label. A message that still has a label is then refused. */
  readonly skipInboundLabelCheck: boolean;
  readonly keyring: Keyring | undefined;
  /** True if incoming plaintext is rejected while a key is installed. */
  readonly verifyIncoming: boolean;
  /** True if outgoing messages are encrypted while a key is installed. */
  readonly verifyOutgoing: boolean;
  readonly compression: boolean;
  /** The memberlist protocol version, 1..5. The protocol version determines the cipher version. */
  readonly protocolVersion: number;
}

/** The header before an encrypted block on a stream: the type byte and the length. */
export const STREAM_HEADER_BYTES = 5;

const CRC_HEADER_BYTES = 5;

/** True while at least one key is installed. */
export function hasKeys(config: EnvelopeConfig): boolean {
  return config.keyring?.primary !== undefined;
}

/**
 * Returns the overhead of a datagram in bytes (memberlist.md 4.8). Mode `sealed` includes the encryption overhead only
 * if this node currently encrypts. Mode `any-key` includes the encryption overhead whenever a key is installed, as
 * memberlist's gossip does. Neither mode includes the checksum, because peers do not count the checksum either.
 */
export function packetOverhead(config: EnvelopeConfig, rule: 'sealed' | 'any-key'): number {
  const encrypted = hasKeys(config) && (rule === 'any-key' || config.verifyOutgoing);
  const cipher = encrypted ? BLOCK_OVERHEAD[cipherVersion(config.protocolVersion)] : 0;
  return labelOverhead(config.label) + cipher;
}

/**
 * Wraps a message for a datagram. The steps are: compress the message if compression makes the message smaller, add a
 * checksum if `crc` is set, encrypt if there are keys, and add the label. Returns a new buffer, unless the message is
 * `owned` and needs no wrapping.
 */
export function sealPacket(
  message: Uint8Array,
  config: EnvelopeConfig,
  options: { readonly crc: boolean; readonly owned?: boolean },
  random: Random,
): Uint8Array {
  const payload = (config.compression ? compressMessage(message, message.length) : undefined) ?? message;
  const inner = options.crc ? withChecksum(payload) : payload;
  const key = config.verifyOutgoing ? config.keyring?.primary : undefined;
  const label = encodeLabelHeader(config.label);
  if (key === undefined && label.length === 0) {
    return inner === message && options.owned !== true ? copyBytes(message) : inner;
  }
  const version = cipherVersion(config.protocolVersion);
  const length = key === undefined ? inner.length : blockLength(version, inner.length);
  const out = new Uint8Array(label.length + length);
  out.set(label);
  if (key === undefined) out.set(inner, label.length);
  else encryptInto(out, label.length, inner, { key, version, associated: [config.label], random });
  return out;
}

/**
 * Removes a datagram's label, encryption and checksum, and returns the message, type byte first. The caller must unpack
 * compressed and compound messages. The result may be a view of `bytes`. WireErrors: `packet-empty`, `label-truncated`,
 * `label-empty`, `label-mismatch`, `label-double`, `cipher-…`, `crc-mismatch`, `message-empty`.
 */
export function openPacket(bytes: Uint8Array, config: EnvelopeConfig): Uint8Array {
  if (bytes.length === 0) throw new WireError('packet-empty', 'packet too short');
  const found = findLabel(bytes);
  if (found === undefined) throw new WireError('label-truncated', 'packet has been truncated');
  checkLabel(found.label, config);
  const message = openChecksum(openCipher(found.end === 0 ? bytes : bytes.subarray(found.end), config));
  if (message.length === 0) throw new WireError('message-empty', 'missing message type byte');
  return message;
}

/** Throws WireError `label-mismatch` or `label-double` unless the received label is what `config` expects. */
export function checkLabel(label: Uint8Array, config: EnvelopeConfig): void {
  if (config.skipInboundLabelCheck) {
    if (label.length > 0) throw new WireError('label-double', 'unexpected double label');
  } else if (!equalBytes(label, config.label)) {
    throw new WireError('label-mismatch', 'discarding data with unacceptable label');
  }
}

function openCipher(block: Uint8Array, config: EnvelopeConfig): Uint8Array {
  if (config.keyring === undefined || !hasKeys(config)) return block;
  try {
    return decryptBlock(block, config.keyring.list(), [config.label]);
  } catch (error) {
    if (config.verifyIncoming || !(error instanceof WireError)) throw error;
    return block;
  }
}

function openChecksum(message: Uint8Array): Uint8Array {
  if (message[0] !== MessageType.crc || message.length < CRC_HEADER_BYTES) return message;
  const payload = message.subarray(CRC_HEADER_BYTES);
  if (readU32(message, 1) !== crc32(payload)) throw new WireError('crc-mismatch', 'invalid checksum');
  return payload;
}

function withChecksum(payload: Uint8Array): Uint8Array {
  const out = new Uint8Array(CRC_HEADER_BYTES + payload.length);
  out[0] = MessageType.crc;
  writeU32(out, 1, crc32(payload));
  out.set(payload, CRC_HEADER_BYTES);
  return out;
}

/**
 * Returns the label header that starts an outgoing stream. The result is empty if there is no label. The side that
 * accepts a stream sends no label header.
 */
export function labelHeader(config: EnvelopeConfig): Uint8Array {
  return encodeLabelHeader(config.label);
}

/** Wraps a message for a stream in a new buffer, with compression if enabled and encryption if there are keys. */
export function sealStream(message: Uint8Array, config: EnvelopeConfig, random: Random): Uint8Array {
  const payload = config.compression ? (compressMessage(message) ?? message) : message;
  const key = config.verifyOutgoing ? config.keyring?.primary : undefined;
  if (key === undefined) return payload === message ? copyBytes(message) : payload;
  const version = cipherVersion(config.protocolVersion);
  const length = blockLength(version, payload.length);
  const out = new Uint8Array(STREAM_HEADER_BYTES + length);
  out[0] = MessageType.encrypt;
  writeU32(out, 1, length);
  const associated: AssociatedData = [out.subarray(0, STREAM_HEADER_BYTES), config.label];
  encryptInto(out, STREAM_HEADER_BYTES, payload, { key, version, associated, random });
  return out;
}

/** Reads the length of the encrypted block from a stream's encryption header. */
export function streamBlockLength(header: Uint8Array): number {
  return readU32(header, 1);
}

/** Decrypts a stream's block. `framed` holds the header and the block. Throws the WireErrors of `decryptBlock`. */
export function openStreamBlock(framed: Uint8Array, keyring: Keyring, config: EnvelopeConfig): Uint8Array {
  const header = framed.subarray(0, STREAM_HEADER_BYTES);
  return decryptBlock(framed.subarray(STREAM_HEADER_BYTES), keyring.list(), [header, config.label]);
}

function writeU32(out: Uint8Array, at: number, value: number): void {
  out[at] = value >>> 24;
  out[at + 1] = value >>> 16;
  out[at + 2] = value >>> 8;
  out[at + 3] = value;
}

function readU32(bytes: Uint8Array, at: number): number {
  const high = ((bytes[at] as number) << 8) | (bytes[at + 1] as number);
  return high * 0x1_0000 + (((bytes[at + 2] as number) << 8) | (bytes[at + 3] as number));
}
