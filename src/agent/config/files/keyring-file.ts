import { decodeBase64, encodeBase64 } from '../../../base/base64.ts';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { type FileState, readFile, replaceFile } from '../../../system/files/files.ts';
import { textOfDataFile } from '../../../system/files/utf8.ts';
import { sha256Hex } from '../../../wire/digest.ts';
import { validateKey } from '../../../wire/keyring.ts';
import { fileErrorText } from '../read/file.ts';
import { type JsonNode, parseWholeJson } from '../read/json.ts';
import { maskedMessage } from '../read/masking.ts';
import { openToAll } from './secrets.ts';

/**
 * Reads a keyring file, primary key first (serf.md 12.1). The file must exist, contain at least one key, and be
 * accessible only to its owner and group.
 *
 * @throws CodedError `ERR_KEYRING_FILE` with Serf's message, which never contains a key
 */
export function readKeyringFile(path: string): readonly Uint8Array[] {
  const keys = texts(path, parse(path)).map((text) =>
    attempt('Failed to decode key from keyring', () => decodeBase64(text)),
  );
  if (keys.length === 0) throw failure('Keyring file contains no keys');
  for (const key of keys) attempt('Failed to restore keyring', () => validateKey(key));
  return keys;
}

/**
 * Writes the keys, primary first, as JSON with two-space indentation and no final newline. Only the owner can access
 * the file.
 *
 * @throws CodedError `ERR_KEYRING_FILE` with Serf's text
 */
export async function writeKeyringFile(
  path: string,
  keys: readonly Uint8Array[],
  signal?: AbortSignal,
): Promise<void> {
  try {
    await replaceFile(path, JSON.stringify(keys.map(encodeBase64), null, 2), 0o600, signal);
  } catch (error) {
    throw failure(`Failed to write keyring file: ${fileErrorText(path, error)}`, error);
  }
}

/** Identifies keys in files that must not contain them. */
export function keyDigests(keys: readonly Uint8Array[]): string[] {
  return keys.map(sha256Hex);
}

function parse(path: string): JsonNode {
  let file: FileState | undefined;
  try {
    file = readFile(path);
  } catch (error) {
    throw failure(`Failed to read keyring file: ${fileErrorText(path, error)}`, error);
  }
  if (file === undefined) throw failure(`stat ${path}: no such file or directory`);
  const { bytes, stats } = file;
  const problem = openToAll(path, stats);
  if (problem !== undefined) throw failure(`Keyring file ${problem}`);
  return attempt(`Failed to decode keyring file: ${path}`, () => parseWholeJson(textOfDataFile(bytes)));
}

function texts(path: string, root: JsonNode): readonly string[] {
  const wrong = failure(`Failed to decode keyring file: ${path}: not an array of base64 strings`);
  if (root.kind === 'null') return [];
  if (root.kind !== 'array') throw wrong;
  return root.items.map((item) => {
    if (item.kind !== 'string') throw wrong;
    return item.value;
  });
}

/** Runs `work`. If `work` throws, prefixes the error message with `what`. */
function attempt<T>(what: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw failure(`${what}: ${messageOf(error)}`, error);
  }
}

function failure(message: string, cause?: unknown): CodedError {
  return new CodedError('ERR_KEYRING_FILE', maskedMessage(message), { cause });
}
