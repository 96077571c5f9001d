import { fchmodSync, openSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { readText } from '../../system/read-text.ts';

const MAX_KEY_BYTES = 64 << 10;
/** How long to wait for a key from a pipe, as in `-key=<(command)`. */
const MAX_PIPE_WAIT_MS = 30_000;

const ARMOR = /(-----BEGIN OPENSSH PRIVATE KEY-----)([^-]*)(-----END OPENSSH PRIVATE KEY-----)/;

/**
 * Copies a key in the form that OpenSSH reads: no byte order mark, no indentation, and LF after every line. The copy
 * is unlinked before it is written, so the key does not outlive the process.
 * @param scratch an unused path in a private directory
 * @returns a file descriptor that the caller must close, or undefined if the file already has that form
 */
export function openTidyCopy(path: string, scratch: string): number | undefined {
  const stats = statSync(path);
  const tidy = tidied(readText(path, MAX_KEY_BYTES, MAX_PIPE_WAIT_MS));
  if (stats.isFile() && readFileSync(path, 'utf8') === tidy) return undefined;
  const copy = openSync(scratch, 'wx+', 0o600);
  rmSync(scratch);
  writeFileSync(copy, tidy);
  // OpenSSH refuses the user's own private key if other users can read it. The copy must not bypass that check.
  if (stats.isFile() && stats.uid === process.getuid?.()) fchmodSync(copy, stats.mode & 0o777);
  return copy;
}

function tidied(text: string): string {
  const [, begin, body, end] = ARMOR.exec(text) ?? [];
  if (body === undefined) return `${text.trim()}\n`;
  // A key that passed through a variable of a CI system may have spaces or `\n` in place of its line breaks.
  return [begin, ...(body.replace(/\s|\\[rn]/g, '').match(/.{1,70}/g) ?? []), end, ''].join('\n');
}
