// The signature format of `ssh-keygen -Y sign`, which OpenSSH specifies in PROTOCOL.sshsig.

import { createHash, createPublicKey, verify } from 'node:crypto';
import { decodeBase64 } from '../../../base/base64.ts';
import { asBuffer } from '../../../base/bytes.ts';
import {
  decodePublicKey,
  ED25519,
  encodeStrings,
  lastString,
  malformed,
  type PublicKey,
  rawEd25519Key,
  takeString,
} from './ssh-key.ts';

/** A request has one signature for each Ed25519 key in the operator's ssh-agent, up to this number. */
export const MAX_SIGNATURES = 16;
/** The maximum total length of a request's signatures. One Ed25519 signature has about 300 characters. */
const MAX_ARMORED_LENGTH = 8_192;

const ARMOR = /-----BEGIN SSH SIGNATURE-----\r?\n([^-]*)\n-----END SSH SIGNATURE-----/g;
const MAGIC = Buffer.from('SSHSIG');
const VERSION_1 = Buffer.from([0, 0, 0, 1]);
const HASH_ALGORITHMS: readonly string[] = ['sha256', 'sha512'];
const ED25519_SIGNATURE_BYTES = 64;

export interface Signature {
  readonly key: PublicKey;
  readonly namespace: string;
  readonly hashAlgorithm: string;
  /** The name of the signature algorithm and the signature itself, in SSH's binary format. */
  readonly blob: Buffer;
}

/**
 * Parses one or more concatenated signatures in the armored format.
 * @throws CodedError `ERR_SSH_FORMAT` or `ERR_BASE64`
 */
export function parseSignatures(armored: string): Signature[] {
  if (armored.length > MAX_ARMORED_LENGTH) {
    throw malformed(`the text is longer than ${MAX_ARMORED_LENGTH} characters`);
  }
  const bodies = [...armored.matchAll(ARMOR)].map(([, body = '']) => body);
  if (bodies.length === 0 || armored.replace(ARMOR, '').trim() !== '') {
    throw malformed("the text is not in the format of 'ssh-keygen -Y sign'");
  }
  if (bodies.length > MAX_SIGNATURES) throw malformed(`there are more than ${MAX_SIGNATURES} signatures`);
  return bodies.map((body) => decodeSignature(asBuffer(decodeBase64(body))));
}

function decodeSignature(bytes: Buffer): Signature {
  const header = Buffer.concat([MAGIC, VERSION_1]);
  if (!bytes.subarray(0, header.length).equals(header)) throw malformed('the data is not SSHSIG version 1');
  const [key, afterKey] = takeString(bytes.subarray(header.length));
  const [namespace, afterNamespace] = takeString(afterKey);
  // The specification tells verifiers to ignore the reserved field.
  const [, afterReserved] = takeString(afterNamespace);
  const [hash, afterHash] = takeString(afterReserved);
  const hashAlgorithm = hash.toString();
  if (!HASH_ALGORITHMS.includes(hashAlgorithm)) throw malformed('the hash is neither SHA-256 nor SHA-512');
  return {
    key: decodePublicKey(key),
    namespace: namespace.toString(),
    hashAlgorithm,
    blob: lastString(afterHash),
  };
}

/** True if the signature's key is an Ed25519 key that has signed `message` in `namespace`. */
export function isValidSignature(signature: Signature, namespace: string, message: Buffer): boolean {
  const { key, hashAlgorithm, blob } = signature;
  if (key.type !== ED25519 || signature.namespace !== namespace) return false;
  const bytes = blob.subarray(-ED25519_SIGNATURE_BYTES);
  if (!blob.equals(encodeStrings(ED25519, bytes))) return false;
  const digest = createHash(hashAlgorithm).update(message).digest();
  const signed = Buffer.concat([MAGIC, encodeStrings(namespace, '', hashAlgorithm, digest)]);
  const jwk = { kty: 'OKP', crv: 'Ed25519', x: rawEd25519Key(key).toString('base64url') };
  return verify(null, signed, createPublicKey({ key: jwk, format: 'jwk' }), bytes);
}
