import { type Stats, statSync } from 'node:fs';
import type { KeyTable } from '../../../base/config-spec.ts';
import { CodedError } from '../../../base/errors.ts';
import { type Note, warning } from '../../../base/notes.ts';
import { readBytesAsync } from '../../../system/files/read-text.ts';
import { EncodingError, textOfDataFile } from '../../../system/files/utf8.ts';
import { fileErrorText } from '../read/file.ts';
import type { MergedConfig } from '../read/merge.ts';

/** Maximum size of a secret file. A secret is one line, so a larger file was probably passed by accident. */
const MAX_SECRET_BYTES = 4096;

/** Read or write permission for users outside owner and group. */
const OPEN_TO_ALL = 0o006;

/**
 * Reads a secret from a one-line file. The file must be accessible only to its owner and group; the mode of a pipe is
 * not checked.
 *
 * @param key the configuration key that names the file, for messages
 * @throws CodedError `ERR_SECRET_FILE`; the message never includes the content
 */
export async function readSecretFile(key: string, path: string): Promise<string> {
  const fail = (why: string, cause?: unknown): CodedError =>
    new CodedError('ERR_SECRET_FILE', `Invalid ${key}: ${why}`, { cause });
  let text: string;
  try {
    const stats = statSync(path);
    if (stats.size > MAX_SECRET_BYTES) throw fail(`${path} is larger than ${MAX_SECRET_BYTES} bytes`);
    const error = stats.isFile() ? openToAll(path, stats) : undefined;
    if (error !== undefined) throw fail(error);
    text = textOfDataFile(await readBytesAsync(path, MAX_SECRET_BYTES)).trim();
  } catch (error) {
    if (error instanceof CodedError && !(error instanceof EncodingError)) throw error;
    throw fail(fileErrorText(path, error), error);
  }
  if (text === '') throw fail(`${path} is empty`);
  if (/[\r\n]/.test(text)) throw fail(`${path} has more than one line; it must contain only the secret`);
  return text;
}

/**
 * Returns an error message if users other than the owner and group can read or write a secret file. Otherwise returns
 * undefined.
 */
export function openToAll(path: string, { mode }: Pick<Stats, 'mode'>): string | undefined {
  if ((mode & OPEN_TO_ALL) === 0) return undefined;
  const shown = (mode & 0o777).toString(8).padStart(4, '0');
  return `${path} is accessible to every user (mode ${shown}); run: chmod 600 ${path}`;
}

/**
 * Returns warnings about secrets in a world-readable configuration file. Such a file is not rejected, because Serf
 * accepts it.
 */
export function sharedSecretNotes(table: KeyTable, { origins }: MergedConfig<unknown>): readonly Note[] {
  return Object.entries(table).flatMap(([key, { masked }]) => {
    const path = origins.get(key)?.at(-1)?.place?.path;
    if (masked !== true || path === undefined || !isOpenToAll(path)) return [];
    return [
      warning(
        'readable-secret',
        `'${path}' contains the secret '${key}' and is readable by every user. Run chmod 600 on the file, or use '${key}_file'`,
      ),
    ];
  });
}

function isOpenToAll(path: string): boolean {
  try {
    const stats = statSync(path);
    return stats.isFile() && (stats.mode & OPEN_TO_ALL) !== 0;
  } catch {
    // The file was removed after it was read.
    return false;
  }
}
