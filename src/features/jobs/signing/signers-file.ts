import { CodedError, messageOf } from '../../../base/errors.ts';
import { soundText } from '../../../base/text.ts';
import { systemText } from '../../../system/errors.ts';
import { readFile } from '../../../system/files/files.ts';
import { writableByOthers } from '../../../system/files/safe-path.ts';
import { verbatimText } from '../../../system/files/utf8.ts';
import { type AllowedSigners, parseAllowedSigners, restrictionOf } from './allowed-signers.ts';

const MAX_SIGNERS_FILE_BYTES = 1 << 20;

/**
 * Reads a job's `signers` file. A user who can change the file can run the job, so only root and the agent's user may
 * have write access.
 * @throws CodedError `ERR_SIGNERS_FILE`
 */
export function readSignersFile(path: string): AllowedSigners {
  try {
    const file = readFile(path, MAX_SIGNERS_FILE_BYTES);
    if (file === undefined) throw new Error('the file does not exist');
    const writer = writableByOthers(path);
    if (writer !== undefined) throw new Error(`${writer.who} can change '${writer.path}'; ${writer.remedy}`);
    // OpenSSH reads bytes, so a name or a comment in a legacy encoding does not invalidate the file.
    return parseAllowedSigners(soundText(verbatimText(file.bytes)));
  } catch (error) {
    const reason = error instanceof CodedError ? messageOf(error) : systemText(error);
    throw new CodedError('ERR_SIGNERS_FILE', `cannot use the signers file '${path}': ${reason}`, {
      cause: error,
    });
  }
}

/** Returns the reason why the file allows no signer at all. */
export function signersFileProblem(path: string, now: Date): string | undefined {
  try {
    const isUsable = readSignersFile(path).signers.some((signer) => restrictionOf(signer, now) === undefined);
    return isUsable ? undefined : `the signers file '${path}' has no usable Ed25519 key`;
  } catch (error) {
    return messageOf(error);
  }
}
