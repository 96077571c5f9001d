// SSH public keys, and the length-prefixed strings of SSH's binary formats (RFC 4251, section 5).

import { createHash } from 'node:crypto';
import { ownBuffer } from '../../../base/bytes.ts';
import { CodedError } from '../../../base/errors.ts';

export const ED25519 = 'ssh-ed25519';
const ED25519_KEY_BYTES = 32;
const LENGTH_BYTES = 4;

export interface PublicKey {
  /** The key's algorithm, such as `ssh-ed25519` or `ssh-rsa`. */
  readonly type: string;
  /** The complete key in SSH's binary format. */
  readonly blob: Buffer;
}

export function malformed(problem: string): CodedError {
  return new CodedError('ERR_SSH_FORMAT', problem);
}

export function encodeStrings(...values: readonly (string | Buffer)[]): Buffer {
  return Buffer.concat(
    values.flatMap((value) => {
      const bytes = Buffer.from(value);
      const length = Buffer.alloc(LENGTH_BYTES);
      length.writeUInt32BE(bytes.length);
      return [length, bytes];
    }),
  );
}

/**
 * Splits off the string at the start of `bytes`.
 * @throws CodedError `ERR_SSH_FORMAT`
 */
export function takeString(bytes: Buffer): readonly [value: Buffer, rest: Buffer] {
  const end = LENGTH_BYTES + (bytes.length < LENGTH_BYTES ? 0 : bytes.readUInt32BE());
  if (end > bytes.length) throw malformed('the data is truncated');
  return [bytes.subarray(LENGTH_BYTES, end), bytes.subarray(end)];
}

/**
 * Decodes a string that must extend to the end of `bytes`.
 * @throws CodedError `ERR_SSH_FORMAT`
 */
export function lastString(bytes: Buffer): Buffer {
  const [value, rest] = takeString(bytes);
  if (rest.length > 0) throw malformed('the data has trailing bytes');
  return value;
}

/**
 * Reads the type of a key. Only Ed25519 keys are validated further, because reeve uses no other keys.
 * @throws CodedError `ERR_SSH_FORMAT`
 */
export function decodePublicKey(blob: Buffer): PublicKey {
  const [name, rest] = takeString(blob);
  const type = name.toString('latin1');
  if (!/^[\w@.-]{1,64}$/.test(type)) throw malformed('the key type is invalid');
  if (type === ED25519 && lastString(rest).length !== ED25519_KEY_BYTES) {
    throw malformed('the Ed25519 key has the wrong length');
  }
  return { type, blob };
}

/** The 32 bytes of an Ed25519 key, without SSH's framing. */
export function rawEd25519Key({ blob }: PublicKey): Buffer {
  return ownBuffer(blob.subarray(-ED25519_KEY_BYTES));
}

/** The fingerprint that `ssh-keygen -l` and `ssh-add -l` print. */
export function fingerprint({ blob }: PublicKey): string {
  return `SHA256:${createHash('sha256').update(blob).digest('base64').replace(/=+$/, '')}`;
}
